import { LIMITS } from '../../core/limits.js';
import { RetryBudget } from '../../core/retry/retry-budget.js';
import type { Clock } from '../../env/clock.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { formatDuration } from '../../stdx/duration.js';
import type { RequestKind } from './replica-monitor.js';
import type { ReplicaPlan } from './replica-plan.js';
import type { ReplicaRouter } from './replica-router.js';
import type { TraceRecorder } from './trace-recorder.js';

/** When each replica of a plan was asked, in monotonic time. */
interface SendTimes {
  readonly plan: ReplicaPlan;
  readonly sentAtMs: readonly (number | undefined)[];
}

/** The step of an operation that waits for replies. Replicas are identified by plan position. */
export interface Waiter {
  readonly requestKind: RequestKind;
  /** Set by a step that turns to another replica, whose reply would not explain the wait. */
  readonly key?: Uint8Array | undefined;
  /** Set by buggify: every replica is late at once. */
  readonly hedgesAtOnce?: boolean;
  /** Whether the replica's reply is pending, and the step still relies on it. */
  isAwaited(replica: number): boolean;
  /** Whether the step would send more requests if it stopped relying on a replica. */
  hasSpare(): boolean;
}

/** What a waiter does when its timer fires. */
export interface Lateness {
  /** The replicas to stop relying on. */
  readonly late: readonly number[];
  /** Whether giving up on the late replicas cost a token of the hedge budget. */
  readonly isHedge: boolean;
  /** When to evaluate the other replicas, in monotonic time. */
  readonly nextMs: number;
}

/** Decides when an operation stops waiting for a replica, and limits the extra load of that. */
export class Hedging {
  readonly #clock: Clock;
  readonly #router: ReplicaRouter;
  readonly #budget = new RetryBudget(LIMITS.replicaHedgeTokens);
  readonly #counters: Readonly<Record<'sent' | 'won' | 'denied', Counter>>;

  constructor(clock: Clock, router: ReplicaRouter, metrics: Metrics) {
    this.#clock = clock;
    this.#router = router;
    this.#counters = registerMetrics(metrics, router);
  }

  /** Returns the monotonic time at which the first awaited replica becomes late, or Infinity. */
  lateAtMs({ plan, sentAtMs }: SendTimes, waiter: Waiter): number {
    let atMs = Infinity;
    if (plan.replicas.length === 1) return atMs;
    for (let replica = 0; replica < sentAtMs.length; replica++) {
      const sentMs = sentAtMs[replica];
      if (sentMs !== undefined && waiter.isAwaited(replica))
        atMs = Math.min(atMs, sentMs + this.#delayMs(plan, replica, waiter));
    }
    return atMs;
  }

  /**
   * Marks the replicas that are late, and decides whether to stop relying on them. That costs a
   * token, so that hedges cannot multiply an overload. It is free if a late replica is silent while
   * its peers are quick, which is no overload.
   */
  evaluate(
    { plan, sentAtMs }: SendTimes,
    waiter: Waiter,
    traces: readonly TraceRecorder[],
  ): Lateness {
    const { monitor } = this.#router;
    const nowMs = this.#clock.monotonicMs();
    const late: number[] = [];
    let nextMs = Infinity;
    let againMs = Infinity;
    for (const [replica, { nodeId }] of plan.replicas.entries()) {
      const sentMs = sentAtMs[replica];
      if (sentMs === undefined || !waiter.isAwaited(replica)) continue;
      const lateAtMs = sentMs + this.#delayMs(plan, replica, waiter);
      if (lateAtMs > nowMs) {
        nextMs = Math.min(nextMs, lateAtMs);
        continue;
      }
      late.push(replica);
      monitor.markLate(nodeId, waiter.requestKind);
      if (waiter.key !== undefined)
        monitor.waits.note(waiter.key, {
          kind: 'no-reply',
          node: nodeId,
          startMs: sentMs,
          endMs: nowMs,
        });
      const doubledMs = sentMs + Math.max(LIMITS.silentReplicaMs, 2 * (nowMs - sentMs));
      const isQuick = lateAtMs <= sentMs + LIMITS.silentReplicaMs;
      againMs = Math.min(againMs, doubledMs, isQuick ? monitor.silentAtMs(nodeId) : Infinity);
    }
    const needsToken = late.length > 0 && againMs > nowMs && waiter.hasSpare();
    const isHedge = needsToken && this.take();
    const isDenied = needsToken && !isHedge;
    for (const trace of traces)
      for (const replica of late) {
        const waited = `no reply in ${formatDuration(nowMs - sentAtMs[replica]!)}`;
        const action = isHedge ? '; hedging' : isDenied ? '; the hedge budget is spent' : '';
        trace.note(this.#router.nameOf(plan.replicas[replica]!.nodeId), 'LATE', waited + action);
      }
    if (isDenied) return { late: [], isHedge, nextMs: Math.min(nextMs, againMs) };
    return { late, isHedge, nextMs };
  }

  /** Pays for one hedge, or returns false if the budget is spent. */
  take(): boolean {
    const hasBudget = this.#budget.take(this.#clock.monotonicMs());
    (hasBudget ? this.#counters.sent : this.#counters.denied).inc();
    return hasBudget;
  }

  /** Credits the budget for a successful operation. */
  refill(): void {
    this.#budget.refill();
  }

  /** Counts a hedge that let its operation continue before the late replica replied. */
  countWin(): void {
    this.#counters.won.inc();
  }

  #delayMs(plan: ReplicaPlan, replica: number, { requestKind, hedgesAtOnce }: Waiter): number {
    if (hedgesAtOnce === true) return 0;
    return this.#router.monitor.delayMs(plan.replicas[replica]!.nodeId, requestKind);
  }
}

function registerMetrics(
  metrics: Metrics,
  router: ReplicaRouter,
): Readonly<Record<'sent' | 'won' | 'denied', Counter>> {
  const { monitor } = router;
  const counter = (name: string, help: string): Counter => metrics.counter({ name, help });
  metrics.gaugeFrom(
    {
      name: 'kv_coordinator_late_replicas',
      help: 'Replicas that this node asks last, because they are late, silent or failing.',
    },
    () => monitor.lateReplicas().size,
  );
  metrics.gaugesFrom(
    {
      name: 'kv_coordinator_replica_late_seconds',
      help: 'How long each replica that this node asks last has been late.',
      label: 'replica',
    },
    () => new Map([...monitor.lateReplicas()].map(([id, ms]) => [router.nameOf(id), ms / 1000])),
  );
  metrics.gaugesFrom(
    {
      name: 'kv_coordinator_hedge_delay_seconds',
      help: 'The time after which a replica in each data centre is late with a read.',
      label: 'dc',
    },
    () => new Map([...monitor.readDelaysMs()].map(([dc, ms]) => [dc, ms / 1000])),
  );
  return {
    sent: counter(
      'kv_coordinator_hedges_total',
      'Times that the hedge budget let an operation turn to another replica because one was late.',
    ),
    won: counter(
      'kv_coordinator_hedges_won_total',
      'Hedges that let their operation continue before the late replica replied.',
    ),
    denied: counter(
      'kv_coordinator_hedges_denied_total',
      'Hedges that were not sent because the hedge budget was spent.',
    ),
  };
}
