import type { KvClient } from '../../client/client.js';
import { expected, KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { effectiveReplication } from '../../core/metadata/replication.js';
import { isLockName } from '../../core/metadata/restart-lease.js';
import { majority } from '../../core/metadata/voters.js';
import { byCentre } from '../../core/rebalance/fencing.js';
import { Placement } from '../../core/ring/placement.js';
import { ringOf } from '../../core/ring/ring-layout.js';
import type { NodeView } from '../../core/views/node-views.js';
import { CHOOSING_VOTERS, isChoosingVoters } from '../../core/views/voter-state.js';
import { countOf, namesText } from '../../stdx/wording.js';
import type { Warning } from '../output/envelope.js';
import { ringSnapshot } from '../ring/ring-snapshot.js';
import { downNodes, faultsOf } from './node-faults.js';
import { claimedNodes } from './restart-lock.js';
import { surveyThrough, type Survey } from './survey.js';

/** One reason why nodes cannot stop. */
export interface StopProblem {
  readonly kind: 'ranges' | 'voters';
  readonly namespaces?: readonly string[];
  /** Present for the quorum within one data centre. */
  readonly dc?: string | undefined;
  readonly ranges?: number;
  /** The quorum is lost even if all other nodes are up, so waiting does not help. */
  readonly permanent: boolean;
  /** The other nodes that the quorum lacks. */
  readonly unavailable: readonly { readonly node: string; readonly reason: string }[];
  readonly message: string;
}

/** The namespaces that have the same quorums, on the current or the planned ring. */
interface Quorums {
  readonly namespaces: string[];
  readonly placement: Placement;
  readonly isPlanned: boolean;
  /** Splits a range's replicas into the groups that each need a majority. */
  readonly groupsOf: (owners: readonly NodeId[]) => readonly Group[];
}

type Group = readonly [dc: string | undefined, nodeIds: readonly NodeId[]];

interface Outage {
  readonly stopping: ReadonlySet<NodeId>;
  readonly out: ReadonlyMap<NodeId, StopProblem['unavailable'][number]>;
}

export type StopCheck = (nodes: readonly NodeView[]) => readonly StopProblem[];

/** Returns a function that lists the quorums that would be lost if some nodes stopped now. */
export function stopCheck(survey: Survey, ownLock?: string): StopCheck {
  const { nodes } = survey.status;
  const faults = faultsOf(survey);
  const down = downNodes(survey);
  const quorums = quorumsOf(survey);
  const claimed = claimedNodes(survey, ownLock);
  const out = new Map<NodeId, StopProblem['unavailable'][number]>();
  for (const node of nodes) {
    const reason = faults.get(node.nodeId) ?? doubtOf(node, claimed);
    if (reason !== undefined) out.set(node.nodeId, { node: node.name, reason });
  }
  const voters = nodes.filter(({ voter }) => voter).map(({ nodeId }) => nodeId);
  const isChoosing = isChoosingVoters(survey.status);
  return (selected) => {
    // Stopping a node that is down takes nothing away.
    const stopping = new Set(selected.map(({ nodeId }) => nodeId).filter((id) => !down.has(id)));
    const problems = quorums.flatMap((one) => rangeProblems(one, { stopping, out }));
    const lost =
      voters.length === 1 ? 'the only voter would stop' : 'the voters would have no majority';
    // Any node may be a voter by the time it stops.
    if (isChoosing && stopping.size > 0)
      problems.push({
        kind: 'voters',
        permanent: false,
        unavailable: [],
        message: CHOOSING_VOTERS,
      });
    else
      for (const lacking of lackingIn(voters, { stopping, out }))
        problems.push({ kind: 'voters', ...explain(lost, lacking, out) });
    if (survey.isConfirmed) return problems;
    const unsure = `${survey.status.viewedFrom} cannot reach a majority of the voters`;
    return [...problems, { kind: 'voters', ...explain(unsure, voters, out) }];
  };
}

/**
 * Warns if `kv node safe-to-stop` would refuse these nodes. Commands that prepare a stop call this
 * after their change, which has taken effect whether or not the check can be made.
 */
export async function stopWarnings(
  client: Pick<KvClient, 'askAny'>,
  names: readonly string[],
): Promise<readonly Warning[]> {
  const survey = await surveyThrough(client).catch(expected);
  const why =
    survey instanceof KvError
      ? `the check failed: ${survey.message}`
      : problemsText(
          stopCheck(survey)(survey.status.nodes.filter(({ name }) => names.includes(name))),
        );
  const message = `not safe to stop ${namesText(names)} now: ${why}`;
  return why === '' ? [] : [{ code: 'KV_NOT_SAFE_TO_STOP', message }];
}

/** Sums up problems in one line. */
export function problemsText(problems: readonly StopProblem[]): string {
  const messages = problems.map(({ message }) => message);
  return namesText(messages, { max: 2, separator: '; ' });
}

/** Such a node is still a replica, but may stop at any moment, or is too busy to stand in for a peer. */
function doubtOf(node: NodeView, claimed: ReadonlySet<NodeId>): string | undefined {
  if (claimed.has(node.nodeId)) return 'is being restarted';
  if (node.maintenance) return 'is in maintenance';
  if (node.report?.warmingUp === true) return 'is warming up';
  return node.report?.drained === true ? 'is drained' : undefined;
}

function quorumsOf(survey: Survey): readonly Quorums[] {
  const { now, pending } = ringSnapshot(survey);
  const dcs = new Map(now.members.map(({ nodeId, dc }) => [nodeId, dc]));
  const dcOf = (nodeId: NodeId): string => dcs.get(nodeId) ?? '';
  const found = new Map<string, Quorums>();
  for (const layout of pending?.plan === undefined ? [now] : [now, pending.layout]) {
    const ring = ringOf(layout);
    const isPlanned = layout !== now;
    for (const [at, { name, mode, home: homeNow }] of survey.namespaces.namespaces.entries()) {
      if (isLockName(name)) continue;
      const change = isPlanned ? pending?.changes.find((one) => one.namespace === name) : undefined;
      const home = change?.home ?? homeNow;
      const replication = effectiveReplication(layout, layout.namespaces[at]!);
      const hasLocal = mode !== 'serial' && Object.values(replication).filter(Boolean).length > 1;
      const groupsOf: Quorums['groupsOf'] = (owners) => {
        if (home !== undefined) return [[home, owners.filter((id) => dcOf(id) === home)]];
        const local = hasLocal ? byCentre(owners, { dcOf }) : [];
        return [[undefined, owners], ...local.map((ids): Group => [dcOf(ids[0]!), ids])];
      };
      const key = JSON.stringify([isPlanned, replication, home, hasLocal]);
      const placement = Placement.of(ring, replication);
      const quorums: Quorums = found.getOrInsert(key, {
        namespaces: [],
        placement,
        isPlanned,
        groupsOf,
      });
      quorums.namespaces.push(name);
    }
  }
  return [...found.values()];
}

function rangeProblems(quorums: Quorums, outage: Outage): StopProblem[] {
  const { namespaces, placement, isPlanned, groupsOf } = quorums;
  const held = [...outage.stopping].flatMap((nodeId) => placement.rangesOf(nodeId));
  const losses = new Map<string, { dc?: string | undefined; size: number; lacks: NodeId[][] }>();
  for (const index of new Set(held.map((range) => range.index)))
    for (const [dc, nodeIds] of groupsOf(placement.replicaSetAt(index)))
      for (const lacking of lackingIn(nodeIds, outage)) {
        const key = `${dc ?? ''} ${lacking.length === 0}`;
        const loss = losses.getOrInsert(key, { dc, size: nodeIds.length, lacks: [] });
        loss.lacks.push(lacking);
      }
  return [...losses.values()].map(({ dc, size, lacks }) => {
    const ranges = countOf(lacks.length, isPlanned ? 'planned range' : 'range');
    const names = namesText(namespaces, { max: 3, separator: ', ' });
    const where = dc === undefined ? '' : ` in ${dc}`;
    const lost = `${ranges} of ${names} would have no quorum (${majority(size)} of ${countOf(size, 'replica')}${where})`;
    const facts = explain(lost, lacks.flat(), outage.out);
    return { kind: 'ranges', namespaces, dc, ranges: lacks.length, ...facts };
  });
}

/**
 * Returns the nodes to wait for, once for each problem of a group. An empty list stands for a
 * majority that is lost in any case. The other replicas must then still serve.
 */
function lackingIn(group: readonly NodeId[], { stopping, out }: Outage): NodeId[][] {
  const others = group.filter((nodeId) => !stopping.has(nodeId));
  if (others.length === group.length) return [];
  const spare = others.length - majority(group.length);
  const lacking = others.filter((nodeId) => out.has(nodeId));
  return [...(spare < 0 ? [[]] : []), ...(lacking.length > Math.max(0, spare) ? [lacking] : [])];
}

function explain(
  lost: string,
  lacking: readonly NodeId[],
  out: Outage['out'],
): Pick<StopProblem, 'permanent' | 'unavailable' | 'message'> {
  const unavailable = [...new Set(lacking)].flatMap((nodeId) => out.get(nodeId) ?? []);
  const causes = unavailable.map(({ node, reason }) => `${node} ${reason}`);
  const why = namesText(causes, { max: 3, separator: ', ' });
  const message = why === '' ? lost : `${lost}, because ${why}`;
  return { permanent: lacking.length === 0, unavailable, message };
}
