import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { shortCentres } from '../../core/metadata/replication.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { linkWarning } from '../../core/rebalance/link-need.js';
import { COMMIT_OR_DISCARD } from '../../core/rebalance/staged-refusal.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlannedChangeView, TopologyView } from '../../core/rebalance/topology-views.js';
import { changesText, joinCommand } from '../../wording/plan-text.js';
import { replaceAdvice } from '../../wording/replace-advice.js';
import { joinedView } from '../joined-view.js';
import type { KvNode } from '../node.js';

/** Options for a node that is waiting to join a cluster that holds data. */
export interface WaitingOptions {
  /** Start the join plan if only joins are staged, even if no key lacks a replica. */
  readonly commit: boolean;
  readonly print: (text: string) => void;
}

type WaitingNode = Pick<KvNode, 'name' | 'admin' | 'metadata' | 'tasks'>;

/**
 * A node that has just started does not yet know which peers are up, so a refusal may be
 * transient. It is reported after this many tries.
 */
const TRIES = 10;
const RETRY_MS = 1_000;
/** The pause between later tries, while keys lack replicas. */
const LATER_MS = 10_000;

/**
 * Starts the plan that adds this node, if keys lack replicas without it or `commit` asks for that.
 * Otherwise prints the commands that admit it. In a cluster without data, which it joins at once, it
 * warns if a default level needs the link.
 */
export async function reportWaiting(
  node: WaitingNode,
  listen: string,
  { commit, print }: WaitingOptions,
): Promise<void> {
  // A node bound to all interfaces is reachable on loopback.
  const at = `-e ${listen.replace(/^(?:0\.0\.0\.0|\[::\]):/, '127.0.0.1:')}`;
  let view = await node.admin.topology.view();
  if (!isJoinIn(view.staged, node)) {
    warnOfLink(node, at, print);
    return;
  }
  for (let tries = 1; isJoinIn(view.staged, node); tries++) {
    const isNeeded = addsMissingReplicas(node);
    const isWanted = commit || (isNeeded && replacementFor(node, view) === undefined);
    const refusal = isWanted ? await begin(node, view) : '';
    // A running plan will finish, so waiting for it counts as no try.
    if (isWanted && view.plan !== undefined && tries <= TRIES) tries = 0;
    if (!isWanted && tries < TRIES) tries = TRIES;
    if (refusal !== undefined) {
      if (tries === TRIES) print(waitingText(node, view, { at, refusal }));
      if (tries >= TRIES && !isNeeded) return;
      await node.tasks.pause(tries < TRIES ? RETRY_MS : LATER_MS);
    }
    if (node.tasks.isStopping()) return;
    view = await node.admin.topology.view();
  }
  // Another joining node may have started a plan that covers both.
  if (view.plan !== undefined && isJoinIn(view.plan.changes, node))
    print(`the plan to add ${node.name} has started\ntry: kv job watch ${jobOf(view.plan)} ${at}`);
}

/** Whether all waiting nodes are in data centres that store data, but on too few nodes. */
function addsMissingReplicas(node: WaitingNode): boolean {
  const { metadata } = joinedView(node.metadata);
  const short = shortCentres(metadata);
  return metadata.members.every(({ state, dc }) => state !== 'joining' || short.has(dc));
}

/** Starts a plan for all staged joins. Returns the reason if that fails. */
async function begin({ admin }: WaitingNode, view: TopologyView): Promise<string | undefined> {
  const others = view.staged.filter(({ kind }) => kind !== 'join');
  if (others.length > 0)
    return `other changes are also staged (${changesText(others)}): ${COMMIT_OR_DISCARD}`;
  const expected = view.staged.map(({ text }) => text);
  const request = { change: { action: 'commit' }, checks: 'strict', commit: true } as const;
  try {
    await admin.topology.change({ expected, dryRun: false, ...request }, LIMITS.clientTotalMs);
    return undefined;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    return error.message;
  }
}

/** Returns the command with which the waiting nodes would replace owners that are down. */
function replacementFor({ admin }: WaitingNode, view: TopologyView): string | undefined {
  // A node that has just started has not yet declared any peer down, so go by who has not reported.
  const silent = view.preview?.nodes.filter((one) => one.loadBytes === undefined) ?? [];
  const seen = admin
    .describe()
    .nodes.map((one) =>
      one.liveness !== 'up' && silent.some(({ node: name }) => name === one.name)
        ? { ...one, liveness: 'down' as const }
        : one,
    );
  return replaceAdvice(seen, view.staged)?.command;
}

function waitingText(
  node: WaitingNode,
  view: TopologyView,
  { at, refusal }: { readonly at: string; readonly refusal: string },
): string {
  const dc = dcOf(node);
  const isNewDc = node.admin
    .describe()
    .nodes.every((one) => one.dc !== dc || one.tokens.length === 0);
  const start = isNewDc
    ? `kv dc add ${dc} --dry-run`
    : (replacementFor(node, view) ?? joinCommand(view.staged) ?? 'kv cluster commit');
  const why = refusal === '' ? '' : `; no plan was started: ${refusal}`;
  return `${node.name} is waiting to join ${view.cluster}: it owns no data until a plan adds it${why}\ntry: ${start} ${at}\n     kv cluster plan ${at}`;
}

function warnOfLink(node: WaitingNode, at: string, print: WaitingOptions['print']): void {
  const [warning] = userNamespaces(node.admin.namespaces.view().namespaces).flatMap(
    (one) => linkWarning(one) ?? [],
  );
  if (node.admin.describe().opened || warning === undefined) return;
  print(
    `${warning}\ntry: kv dc list ${at}\n     kv dc add ${dcOf(node)} --decide copy-local --dry-run ${at}`,
  );
}

function dcOf({ admin, name }: WaitingNode): string {
  return admin.describe().nodes.findLast((one) => one.name === name)?.dc ?? '';
}

function isJoinIn(changes: readonly PlannedChangeView[], { name }: WaitingNode): boolean {
  return changes.some(({ kind, node }) => kind === 'join' && node === name);
}
