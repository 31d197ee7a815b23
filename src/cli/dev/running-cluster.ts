import { setTimeout as sleep } from 'node:timers/promises';
import { badUsage } from '../../core/errors.js';
import { callSupervisor } from './control-socket.js';
import type { DevPaths } from './dev-dir.js';
import type { DevState } from '../../host/dev-state.js';

const POLL_MS = 100;
/** Longer than any startup or shutdown. */
const SETTLE_MS = 60_000;

/**
 * Returns the local cluster that another process runs in this directory, if any. Waits for a
 * startup or shutdown in progress.
 */
export async function runningCluster(
  { socket }: DevPaths,
  signal: AbortSignal,
): Promise<DevState | undefined> {
  const deadlineMs = performance.now() + SETTLE_MS;
  for (;;) {
    const state = await callSupervisor(socket, { op: 'status' }, signal);
    const isSettled = state === undefined || !isChanging(state);
    if (isSettled || signal.aborted || performance.now() > deadlineMs) return state;
    await sleep(POLL_MS);
  }
}

/**
 * Whether the cluster is starting or stopping. A node is `stopped` only during shutdown; a failed
 * node is `exited` or `killed`.
 */
function isChanging({ nodes }: DevState): boolean {
  return nodes.every(({ state }) => state === 'starting' || state === 'stopped');
}

/** @throws KvError KV_USAGE if the running cluster has a router, which only a restart removes */
export function requireNoRouter({ dir, router }: DevState): void {
  if (router === undefined) return;
  throw badUsage(
    `the running local cluster in ${dir} has a router: stop the cluster, and start it again with --no-router`,
    { hints: ['kv help dev down'] },
  );
}
