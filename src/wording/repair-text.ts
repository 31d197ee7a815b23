import { PACE } from '../core/pace-limits.js';
import { formatDuration } from '../stdx/duration.js';
import { formatSize } from '../stdx/size.js';
import type { RepairJobView } from '../core/repair/repair-views.js';

/**
 * Repair texts shared by the CLI and the dashboard. Names are untrusted, so callers must strip
 * control characters before display.
 */

/** A repair without progress for this long is reported as stuck. */
const STUCK_MS = 60_000;

/** Returns the display state: `resumed` for a job that is running after a restart of its driver. */
export function repairState({
  state,
  restarts,
}: Pick<RepairJobView, 'state' | 'restarts'>): RepairJobView['state'] | 'resumed' {
  return state === 'running' && restarts > 0 ? 'resumed' : state;
}

/** Describes the current step and position. */
export function repairStep({ step, at }: Pick<RepairJobView, 'step' | 'at'>): string {
  return `${STEPS[step] ?? step}${at === '' ? '' : `: ${at}`}`;
}

const STEPS: Readonly<Record<string, string>> = {
  members: 'waiting for other nodes after a restart',
  grace: 'waiting up to a minute for the shorter tombstone grace to apply',
  begin: 'contacting owners',
  settle: 'purging tombstones',
  hash: 'comparing hashes',
  wait: 'waiting to recheck differences',
  retry: 'waiting to retry',
  sync: 'syncing records',
  complete: 'notifying owners',
};

/** Describes why a repair is stuck or failed. Undefined if there is no problem. */
export function repairProblem({
  state,
  idleMs,
  problem,
  at,
  step,
}: RepairJobView): string | undefined {
  if (problem !== '') return problem;
  if (state !== 'running' || idleMs < STUCK_MS) return undefined;
  const what = step === 'sync' ? 'syncing records' : `at ${step || 'the start'}`;
  const where = at === '' ? '' : ` (${at})`;
  return `no progress for ${formatDuration(idleMs)}: stuck ${what}${where}`;
}

/** Describes why a repair is throttled. Undefined at full rate. */
export function repairSlowness({ bytesPerSecond, slowedBy }: RepairJobView): string | undefined {
  if (slowedBy === '') return undefined;
  if (bytesPerSecond >= PACE.repair.max) return `throttled: ${slowedBy}`;
  return `throttled to ${formatSize(bytesPerSecond)}/s: ${slowedBy}`;
}

/**
 * Describes a job's restarts, or returns undefined if it had none. `at` is the time of the last one
 * (` at 2026-11-23 12:00 UTC`), or empty.
 */
export function repairRestarts(
  { node, restarts }: Pick<RepairJobView, 'node' | 'restarts'>,
  at: string,
): string | undefined {
  if (restarts === 0) return undefined;
  const restartsText = restarts === 1 ? '' : ` (${restarts} restarts)`;
  return `resumed after a restart of ${node}${at}${restartsText}`;
}

/** Says why a node slows background work down, after the node's name. */
export function yieldText(clients: 'served' | 'late', share: number): string {
  const why = clients === 'late' ? 'keeps clients waiting' : 'serves clients';
  return `${why}, and gives this work ${Math.round(100 * share)}% of its time`;
}
