import { KvError } from '../../core/errors.js';
import type { Health, StatusView } from '../../core/views/status-views.js';
import { CHOOSING_VOTERS, isChoosingVoters } from '../../core/views/voter-state.js';
import { pollOnce, waitFor } from '../poll.js';

const RANK: Readonly<Record<Health, number>> = { UNKNOWN: 0, CRITICAL: 1, DEGRADED: 2, HEALTHY: 3 };

export type HealthName = 'healthy' | 'degraded' | 'critical';

/** Whether health is at or above the named state. */
export function isAtLeast(health: Health, name: HealthName): boolean {
  return RANK[health] >= rankOf(name);
}

/** Whether health is at or below the named state. */
export function isAtMost(health: Health, name: HealthName): boolean {
  return RANK[health] <= rankOf(name);
}

function rankOf(name: HealthName): number {
  return { healthy: RANK.HEALTHY, degraded: RANK.DEGRADED, critical: RANK.CRITICAL }[name];
}

/**
 * Returns what the cluster lacks to have `wanted` nodes and their voters, or undefined if nothing.
 * A node that is still joining does not count, because it owns no data.
 */
export function lackOfNodes(view: StatusView, wanted = 0): string | undefined {
  const owners = view.nodes.filter(({ membership }) => membership === 'normal');
  const serving = owners.filter(({ report }) => report?.ready === true).length;
  if (serving < wanted) return `${serving} of ${wanted} nodes are up and have joined`;
  return isChoosingVoters(view) ? CHOOSING_VOTERS : undefined;
}

export interface StatusWatch {
  readonly fetch: () => Promise<StatusView>;
  readonly intervalMs: number;
  /** Stop when health reaches this state. Undefined watches indefinitely. */
  readonly until: HealthName | undefined;
  /** The nodes that `until` also waits for. */
  readonly nodes?: number | undefined;
  /** How long to wait for `until`. */
  readonly timeoutMs: number;
  readonly seen: (view: StatusView) => Promise<void>;
  /** Called once for each outage, and again if its message changes. */
  readonly lost: (error: KvError) => Promise<void>;
}

/** Why a watch stopped: it reached the state or timed out. */
export type WatchEnd =
  | { readonly kind: 'reached'; readonly view: StatusView }
  | { readonly kind: 'timeout'; readonly last: StatusView | KvError | undefined };

/**
 * Polls until the cluster reaches the requested health or the timeout expires.
 * @throws KvError if an error is not retryable, or if the first poll fails and `until` is not set
 */
export async function watchStatus(watch: StatusWatch, signal: AbortSignal): Promise<WatchEnd> {
  const { until, intervalMs } = watch;
  const deadlineMs = until === undefined ? Infinity : performance.now() + watch.timeoutMs;
  let last: StatusView | KvError | undefined;
  for (;;) {
    const startedMs = performance.now();
    const first = last === undefined;
    const outage = last instanceof KvError ? last.message : undefined;
    last = await pollOnce(watch.fetch, signal);
    if (last instanceof KvError) {
      if (!last.row.retryable || (first && until === undefined)) throw last;
      if (last.message !== outage) await watch.lost(last);
    } else {
      await watch.seen(last);
      const hasNodes = lackOfNodes(last, watch.nodes) === undefined;
      if (until !== undefined && isAtLeast(last.health, until) && hasNodes)
        return { kind: 'reached', view: last };
    }
    if (performance.now() >= deadlineMs) return { kind: 'timeout', last };
    // Poll one last time at the deadline, regardless of the interval.
    const nextMs = Math.min(startedMs + intervalMs, deadlineMs);
    await waitFor(nextMs - performance.now(), signal);
  }
}
