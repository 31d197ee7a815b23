import { setTimeout as sleep } from 'node:timers/promises';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { linkWarning } from '../../core/rebalance/link-need.js';
import { undecidedAsWarnings } from '../../core/rebalance/plan-blockers.js';
import { COMMIT_OR_DISCARD } from '../../core/rebalance/staged-refusal.js';
import { changesText, joinCommand } from '../../wording/plan-text.js';
import { replaceAdvice } from '../../wording/replace-advice.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlannedChangeView } from '../../core/rebalance/topology-views.js';
import type { KvNode } from '../node.js';

/** Options for a node that is waiting to join a cluster that holds data. */
export interface WaitingOptions {
  /** Start the join plan immediately if only joins are staged. */
  readonly commit: boolean;
  readonly print: (text: string) => void;
}

type WaitingNode = Pick<KvNode, 'name' | 'admin' | 'readiness'>;

/**
 * A node that has just started does not yet know which peers are up, so a rejection may be
 * transient.
 */
const TRIES = 10;
const RETRY_MS = 1_000;

/**
 * If the node is waiting for a join plan, reports that and prints the commands to run next. In a
 * cluster without data, which it joins at once, it warns if a default level needs the link.
 */
export async function reportWaiting(
  node: WaitingNode,
  listen: string,
  { commit, print }: WaitingOptions,
): Promise<void> {
  // A node bound to all interfaces is reachable on loopback.
  const at = `-e ${listen.replace(/^(?:0\.0\.0\.0|\[::\]):/, '127.0.0.1:')}`;
  const view = await node.admin.topology.view();
  const { opened, nodes } = node.admin.describe();
  const dc = nodes.findLast(({ name }) => name === node.name)?.dc ?? '';
  if (!view.staged.some((change) => isJoinOf(change, node.name))) {
    const [warning] = userNamespaces(node.admin.namespaces.view().namespaces).flatMap(
      (one) => linkWarning(one) ?? [],
    );
    if (!opened && warning !== undefined)
      print(
        `${warning}\ntry: kv dc list ${at}\n     kv dc add ${dc} --decide copy-local --dry-run ${at}`,
      );
    return;
  }
  const begun = (job: string): void => {
    print(`the plan to add ${node.name} has started\ntry: kv job watch ${job} ${at}`);
  };
  const refusal = commit ? await begin(node, begun, print) : '';
  if (refusal === undefined) return;
  const why = refusal === '' ? '' : `; no plan was started: ${refusal}`;
  const isNewDc = nodes.every((one) => one.dc !== dc || one.tokens.length === 0);
  // A node that has just started has not yet declared any peer down, so go by who has not reported.
  const silent = view.preview?.nodes.filter((one) => one.loadBytes === undefined) ?? [];
  const seen = nodes.map((one) =>
    one.liveness !== 'up' && silent.some(({ node: name }) => name === one.name)
      ? { ...one, liveness: 'down' as const }
      : one,
  );
  const start = isNewDc
    ? `kv dc add ${dc} --dry-run`
    : (replaceAdvice(seen, view.staged)?.command ??
      joinCommand(view.staged) ??
      'kv cluster commit');
  print(
    `${node.name} is waiting to join ${view.cluster}: it owns no data until a plan adds it${why}\ntry: ${start} ${at}\n     kv cluster plan ${at}`,
  );
}

/**
 * Starts a plan for all staged joins. Returns the reason on failure, or undefined once a plan
 * includes this node.
 */
async function begin(
  node: WaitingNode,
  begun: (job: string) => void,
  print: WaitingOptions['print'],
): Promise<string | undefined> {
  const { name, admin, readiness } = node;
  for (let tries = 1; ; tries++) {
    const { plan, staged, preview } = await admin.topology.view();
    // Another joining node may have started a plan that covers both.
    if (plan?.changes.some((change) => isJoinOf(change, name)) === true) {
      begun(jobOf(plan));
      return undefined;
    }
    // The plan has already finished.
    if (!staged.some((change) => isJoinOf(change, name))) return undefined;
    const others = staged.filter(({ kind }) => kind !== 'join');
    if (others.length > 0)
      return `other changes are also staged (${changesText(others)}): ${COMMIT_OR_DISCARD}`;
    const request = { change: { action: 'commit' }, checks: 'strict', commit: true } as const;
    try {
      await admin.topology.change({ ...request, dryRun: false }, LIMITS.clientTotalMs);
      for (const { code, message } of undecidedAsWarnings(preview?.checks ?? []))
        if (code !== undefined) print(`warning: ${message}`);
      continue;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (readiness.notReady() !== undefined) return error.message;
      // Wait for a running plan without limit, because it will finish. Other obstacles may be
      // transient and get a few retries.
      if (plan !== undefined) tries = 0;
      if (tries >= TRIES) return error.message;
      await sleep(RETRY_MS);
    }
  }
}

function isJoinOf({ kind, node }: PlannedChangeView, name: string): boolean {
  return kind === 'join' && node === name;
}
