import { LIMITS } from '../../core/limits.js';
import type { Member, NodeId } from '../../core/metadata/cluster-metadata.js';
import { clusterViewOf, type ClusterView } from '../../core/metadata/cluster-view.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { ringMembers } from '../../core/metadata/replication.js';
import { restartOf } from '../../core/metadata/restart-lease.js';
import { majority } from '../../core/metadata/voters.js';
import type { HealingView } from '../../core/rebalance/healing-view.js';
import { changeHealing, type HealingChange } from '../../core/rebalance/healing.js';
import { stagedText } from '../../core/rebalance/staged-refusal.js';
import { healingPlan, jobOf } from '../../core/rebalance/topology-plan.js';
import { hostsOf, machineOf } from '../../core/views/locations.js';
import type { NodeReport, PeerLivenessView } from '../../core/views/node-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { memoizePair } from '../../stdx/memoize-pair.js';
import { memoize } from '../../stdx/memoize.js';
import { each, Lazy, type Steps } from '../../stdx/steps.js';
import { namesText } from '../../stdx/wording.js';
import { claimantsIn } from '../metadata/name-claims.js';
import { checksOf, nodesThatSee } from './plan-checks.js';
import { countRanges, movesOf, type PlanInputs } from './plan-preview.js';

/** What the deciding node knows. All durations come from monotonic clocks. */
export interface HealFacts {
  readonly view: ClusterView;
  /** The owners that it sees as down. */
  readonly down: readonly Member[];
  /** The longest of their outages. */
  readonly downMs: number;
  /** For how long `down`, their maintenance marks and the setting have been the same. */
  readonly steadyMs: number;
  /** The wall time, used only to check the lease of a rolling restart. */
  readonly wallMs: number;
  /** Whether a node is up, with a working disk. */
  readonly works: (nodeId: NodeId) => boolean;
  /** Whether a node responds, but only to refuse the link. */
  readonly refuses: (nodeId: NodeId) => boolean;
  /** Fresh reports that list the nodes in `down`. No plan starts without them. */
  readonly reports?: PlanInputs['reports'] | undefined;
}

export interface HealDecision {
  /** Absent while healing is off. */
  readonly shown?: HealingView | undefined;
  readonly entry?: HealingChange | undefined;
}

type Obstacle = readonly [reason: string, text: string];

/** A node that has just started takes a dead peer for alive or suspect for at most this long. */
const STARTING_MS = 30_000;

/** Decides whether to remove a dead machine now, later or not at all. See ADR 0034. */
export function decideHealing(facts: HealFacts): HealDecision {
  const { view, down, reports } = facts;
  const { healing, members } = view.metadata;
  const plan = healingPlan(view.metadata);
  const showing = (state: string, nodes: readonly Member[], message: string) =>
    healing && { afterMs: healing.afterMs, state, nodes: nodes.map(({ name }) => name), message };
  if (plan !== undefined) {
    const going = members.filter(({ state }) => state === 'leaving');
    const nodeIds = going.map(({ nodeId }) => nodeId);
    const isBack = plan.step !== 'read-new' && !plan.paused && nodeIds.some(facts.works);
    return {
      shown: showing('healing', going, `plan ${jobOf(plan)} is removing ${namesOf(going)}`),
      entry: isBack ? { kind: 'end-healing', nodeIds } : undefined,
    };
  }
  const idle = showing('idle', down, 'no machine is down');
  const back = healing?.spared.filter(facts.works) ?? [];
  const entry = back.length > 0 ? ({ kind: 'end-healing', nodeIds: back } as const) : undefined;
  if (idle === undefined || down.length === 0) return { shown: idle, entry };
  const { afterMs } = idle;
  const obstacle = obstacleOf(facts).get();
  if (obstacle !== undefined) {
    const [reason, text] = obstacle;
    const message = `will not remove ${namesOf(down)}: ${text}`;
    const dueInMs = Math.max(0, afterMs - facts.downMs);
    return { shown: { ...idle, state: 'blocked', message, reason, dueInMs }, entry };
  }
  const downMs = reports === undefined ? facts.downMs : agreedDownMs(facts, reports);
  // Also wait until the set of down nodes has been steady. When a rack returns, its slowest machine
  // is briefly the only one that is down, and would be overdue for removal at once.
  const settleMs = Math.min(afterMs, LIMITS.healSettleMs) - facts.steadyMs;
  const dueInMs = Math.max(0, afterMs - downMs, settleMs);
  const when = dueInMs === 0 ? 'now' : `in ${formatDuration(Math.ceil(dueInMs / 1000) * 1000)}`;
  const message = `will remove host ${down[0]!.host} (${namesOf(down)}) ${when}`;
  return {
    shown: { ...idle, state: 'waiting', message, dueInMs },
    entry: dueInMs === 0 && reports !== undefined ? removalOf(down) : entry,
  };
}

/** The costly part of `decideHealing`, which its caller can run in steps first. */
export const obstacleOf = memoize((facts: HealFacts) => new Lazy(findObstacle(facts)));

function* findObstacle(facts: HealFacts): Steps<Obstacle | undefined> {
  const { reports } = facts;
  const plain = outageObstacle(facts) ?? operatorObstacle(facts);
  if (plain !== undefined || reports === undefined) return plain;
  return (yield* peerObstacle(facts, reports)) ?? (yield* planObstacle(facts, reports));
}

/** Returns for how long a peer has been down without a single heartbeat. */
export function downMsOf(peer: PeerLivenessView | undefined): number {
  return peer?.liveness === 'down' ? Math.min(peer.forMs, peer.heartbeatAgeMs) : 0;
}

/**
 * Returns for how long the nodes agree that the machine has been down. A majority of the reporting
 * machines must have seen an outage that long, and no node may have seen the machine alive since. A
 * node that started during the outage has seen only a part of it, which does not count as having
 * seen the machine alive.
 */
function agreedDownMs({ view, down }: HealFacts, reports: PlanInputs['reports']): number {
  const seen = [...reports].map(([reporter, { sightings, uptimeMs }]) => {
    const all = down.map(({ nodeId }) => downMsOf(sightings.find((one) => one.nodeId === nodeId)));
    return { ms: Math.min(...all), uptimeMs, member: memberOf(view.metadata, reporter) };
  });
  const longest = new Map<string | undefined, number>();
  for (const { member, ms } of seen.toSorted((a, b) => a.ms - b.ms))
    longest.set(member && machineOf(member), ms);
  const witnessedMs = [...longest.values()].sort((a, b) => b - a)[majority(longest.size) - 1] ?? 0;
  const sawItAlive = seen.filter(({ ms, uptimeMs }) => uptimeMs - ms > STARTING_MS);
  return Math.min(witnessedMs, ...sawItAlive.map(({ ms }) => ms));
}

/** Finds why the outage is something other than the death of one machine. */
function outageObstacle({ view: { metadata }, down, refuses }: HealFacts): Obstacle | undefined {
  const { voters, maintenance = [] } = metadata;
  const ids = new Set(down.map(({ nodeId }) => nodeId));
  const left = ringMembers(metadata).filter(({ nodeId }) => !ids.has(nodeId));
  const marked = down.filter(({ nodeId }) => maintenance.includes(nodeId));
  const machines = hostsOf(down).length;
  if (hostsOf(marked).length === machines)
    return ['maintenance', `maintenance mode is on for ${namesOf(marked)}`];
  const lostDc = down.find(({ dc }) => left.every((one) => one.dc !== dc));
  if (lostDc !== undefined) return ['site', `all of data centre ${lostDc.dc} is unreachable`];
  if (left.length <= down.length)
    return ['minority', `only ${left.length} of ${left.length + down.length} nodes are in reach`];
  if (voters.filter((id) => !ids.has(id)).length < majority(voters.length))
    return ['minority', 'no majority of the voters is in reach'];
  const { dc, rack, host } = down[0]!;
  const near = left.filter((one) => one.dc === dc);
  if (machines > 1)
    return near.some((one) => one.rack === rack)
      ? ['several', `${machines} machines have nodes down at once`]
      : ['rack', `all of rack ${rack} is unreachable, and ${machines} machines are down`];
  const running = near.filter((one) => one.host === host);
  if (running.length > 0) return ['alive', `host ${host} still runs ${namesOf(running)}`];
  if (hostsOf(left).length === 1)
    return [
      'minority',
      'only one other machine is in reach, and it may be the one that is cut off',
    ];
  return [...ids].some(refuses)
    ? ['alive', `host ${host} still runs, but its connections are refused`]
    : undefined;
}

/** Finds an operator's action that takes precedence: a restart, a plan or a cancelled removal. */
function operatorObstacle({ view, down, wallMs }: HealFacts): Obstacle | undefined {
  const { plan, staged, healing } = view.metadata;
  if (down.some((one) => restartOf(view.metadata, one, wallMs) !== undefined))
    return ['restart', 'it is part of a rolling restart'];
  if (plan !== undefined) return ['plan', `plan ${jobOf(plan)} must end first`];
  if (staged !== undefined)
    return [
      'staged',
      `changes are staged (${stagedText(view.metadata, staged)}); commit or discard them`,
    ];
  if (!down.some(({ nodeId }) => healing?.spared.includes(nodeId) === true)) return undefined;
  return ['cancelled', 'an operator cancelled the removal; set healing again to allow it'];
}

/** Finds a node that disagrees, or that may lack data which the dead machine has. */
function* peerObstacle(
  { view, down }: HealFacts,
  reports: PlanInputs['reports'],
): Steps<Obstacle | undefined> {
  const { metadata } = view;
  const seenBy = new Set(down.flatMap(({ nodeId }) => nodesThatSee(nodeId, reports)));
  if (seenBy.size > 0) return ['alive', `not down according to ${namesText([...seenBy])}`];
  const waiting = claimantsIn(metadata, reports.values());
  if (waiting.length > 0) return ['alive', `a new node waits to replace ${namesOf(waiting)}`];
  const left = ringMembers(metadata).filter((one) => !down.includes(one));
  const silent = left.filter(({ nodeId }) => reports.get(nodeId)?.ready !== true);
  if (silent.length > 0) return ['up', `${namesOf(silent)} must respond and be ready first`];
  yield;
  const owners = new Set<NodeId>();
  for (const { pieces } of yield* movesOf(viewWithout(view, down[0]!)))
    yield* each(pieces, ({ old }) => old.forEach((nodeId) => owners.add(nodeId)));
  const damaged = [...reports.values()].filter((one) => owners.has(one.nodeId) && lacksData(one));
  if (damaged.length === 0) return undefined;
  return ['recovering', `it may have the last copy of data that ${namesOf(damaged)} lost`];
}

function lacksData({ recovery, damage }: NodeReport): boolean {
  return recovery !== undefined || damage.unhealed + damage.unreadable > 0;
}

/**
 * Returns the view in which a member's machine is being removed. Placing a large ring is costly, so
 * the result is cached for the epoch.
 */
const viewWithout = memoizePair((view: ClusterView, { dc, host }: Member) => {
  const nodes = ringMembers(view.metadata).filter((one) => one.dc === dc && one.host === host);
  return clusterViewOf(changeHealing(view.metadata, removalOf(nodes)), view);
});

/**
 * Runs the checks that an operator's removal would get. Even a warning blocks healing, because
 * nobody is there to read it. Only the release check is ignored, because an upgrade cannot finish
 * while the machine is down.
 */
function* planObstacle(
  facts: HealFacts,
  reports: PlanInputs['reports'],
): Steps<Obstacle | undefined> {
  const first = facts.down[0]!;
  const view = viewWithout(facts.view, first);
  const { members, plan } = view.metadata;
  const checks = yield* checksOf(
    { view, changes: plan?.changes ?? [], running: undefined },
    { reports, stateOf: (nodeId) => (reports.has(nodeId) ? 'up' : 'down') },
  );
  const failed = checks.find(({ name, passed }) => !passed && name !== 'release');
  if (failed?.name === 'quorum')
    return ['quorum', 'it may have the only copy of some data, as with one replica'];
  if (failed !== undefined) return [failed.name, failed.message];
  const racks = new Map(members.map(({ nodeId, dc, rack }) => [nodeId, `${dc}/${rack}`]));
  const spread = (ids: readonly NodeId[]): number => new Set(ids.map((id) => racks.get(id))).size;
  const moves = yield* movesOf(view);
  if ((yield* countRanges(moves, ({ old, next }) => spread(next) < spread(old))) === 0)
    return undefined;
  return ['rack', `it is all of rack ${first.rack}, and the replicas would span fewer racks`];
}

function removalOf(nodes: readonly Member[]): HealingChange {
  return { kind: 'begin-healing', nodeIds: nodes.map(({ nodeId }) => nodeId) };
}

function namesOf(nodes: readonly { readonly name: string }[]): string {
  return namesText(nodes.map(({ name }) => name));
}
