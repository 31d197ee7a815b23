import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { PACE, slowdown } from '../../core/pace-limits.js';
import { loweredRate, raisedRate } from '../../core/rate-steps.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairRequestBody, RepairReply } from '../../core/repair/repair-messages.js';
import type { Clock } from '../../env/clock.js';
import type { RepairPartner } from './repair-partner.js';

/**
 * A node's repair rate limit. `why` gives the reason for throttling, and is empty at the full rate.
 */
export interface PaceOfNode {
  readonly nodeId: NodeId;
  readonly bytesPerSecond: number;
  readonly why: string;
}

/** Describes the throttling, such as `n1 keeps clients waiting`. Empty if no node is throttled. */
export function slownessOf(
  pace: PaceOfNode | undefined,
  nameOf: (nodeId: NodeId) => string,
): string {
  return pace === undefined || pace.why === '' ? '' : `${nameOf(pace.nodeId)} ${pace.why}`;
}

/** The rate-limit state of one node, derived from its replies. */
interface NodeThrottle {
  bytesPerSecond: number;
  why: string;
  /** Moving average of the time to apply a batch; undefined before the first batch. */
  typicalMs: number | undefined;
  loweredMs: number;
  changedMs: number;
  /** When the node last replied, and when clients last put it under pressure. */
  lastReplyMs: number;
  pressedMs: number;
  /** The highest pressure that the rate has allowed for. */
  peakPressure: number;
  isBusy?: boolean;
}

const BOUNDS = PACE.repair;
const FRESH: NodeThrottle = {
  bytesPerSecond: BOUNDS.max,
  why: '',
  typicalMs: undefined,
  loweredMs: -Infinity,
  changedMs: -Infinity,
  lastReplyMs: -Infinity,
  pressedMs: -Infinity,
  peakPressure: 0,
};
type MovedReply = Extract<RepairReply, { readonly kind: 'applied' | 'scanned' }>;
type AppliedReply = Extract<RepairReply, { readonly kind: 'applied' }>;

/** A node's state expires after this long without a reply. */
const KNOWN_MS = 60_000;
/** A reply is slow if it takes more than this multiple of the average. */
const SLOW_TIMES = 4;
/**
 * Weights of a new sample in the average. It rises slowly, so that sustained slowness does not
 * quickly become the baseline.
 */
const DOWN_SHARE = 1 / 4;
const UP_SHARE = 1 / 64;

/**
 * Adapts the rate at which this node's repairs send records to each node, including itself.
 *
 * The rate halves when a node rejects a request or delays its clients. While the node serves
 * clients, slow writes or a long write queue also halve it. The busier the node is with clients,
 * the lower the rate starts, the further their delay can lower it, and the more slowly it rises. On
 * an almost idle node it doubles. A minimum rate ensures that repairs finish.
 */
export class RepairPace {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #nodes = new Map<NodeId, NodeThrottle>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Returns the node with the lowest rate limit among `nodeIds`. */
  slowest(nodeIds: Iterable<NodeId>): PaceOfNode | undefined {
    let slowest: PaceOfNode | undefined;
    for (const nodeId of nodeIds) {
      const { bytesPerSecond, why } = this.#of(nodeId);
      if (slowest === undefined || bytesPerSecond < slowest.bytesPerSecond)
        slowest = { nodeId, bytesPerSecond, why };
    }
    return slowest;
  }

  /** Whether clients had any of these nodes under pressure at its last reply. */
  isAnyBusy(nodeIds: readonly NodeId[]): boolean {
    return nodeIds.some((nodeId) => this.#of(nodeId).isBusy === true);
  }

  /** Returns the node with the lowest rate limit among all tracked nodes. */
  slowestOfAll(): PaceOfNode | undefined {
    return this.slowest(this.#nodes.keys());
  }

  /**
   * Wraps a partner so that its replies adjust its rate limit.
   *
   * Requests rejected as overloaded are retried a few times with backoff. Every request is safe to
   * repeat except `complete`, which carries the time elapsed since the repair started.
   * @param wait rejects if the repair is aborted
   */
  watch(
    nodeId: NodeId,
    partner: RepairPartner,
    wait: (delayMs: number) => Promise<void>,
  ): RepairPartner {
    const call = async (request: RepairRequestBody): Promise<RepairReply> => {
      for (let delayMs: number = REPAIR_LIMITS.refusedMs; ; delayMs *= 2) {
        const startMs = this.#clock.monotonicMs();
        try {
          const reply = await partner.call(request);
          if (reply.kind === 'applied' || reply.kind === 'scanned')
            this.#recordReply(nodeId, reply, this.#clock.monotonicMs() - startMs);
          return reply;
        } catch (error) {
          if (!(error instanceof KvError)) throw error;
          const isRefused = error.code === 'KV_OVERLOADED';
          if (isRefused) this.#slowDown(nodeId, 'is overloaded');
          else if (error.code === 'KV_READ_TIMEOUT') this.#slowDown(nodeId, 'is timing out');
          const isLast = delayMs > REPAIR_LIMITS.refusedMaxMs || request.kind === 'complete';
          if (!isRefused || isLast) throw error;
          await wait(delayMs);
        }
      }
    };
    return { ...partner, call };
  }

  #recordReply(nodeId: NodeId, reply: MovedReply, tookMs: number): void {
    const tracked = this.#of(nodeId);
    const nowMs = this.#clock.monotonicMs();
    tracked.lastReplyMs = nowMs;
    const { state, pressure } = reply.clients;
    tracked.isBusy = pressure > 0;
    if (tracked.isBusy) this.#startSlowly(tracked, pressure);
    const slowness = reply.kind === 'applied' ? this.#slownessOf(tracked, reply, tookMs) : '';
    // Without clients, the disk is busy only with this repair, and waiting for replies is enough
    // backpressure.
    const why = state === 'none' ? '' : slowness;
    const min = rateUnder(pressure, BOUNDS.min);
    const delaysClients = state === 'late' && pressure > 0 && tracked.bytesPerSecond >= min;
    if (why !== '') this.#slowDown(nodeId, why);
    else if (delaysClients) this.#slowDown(nodeId, 'keeps clients waiting', min);
    else this.#speedUp(tracked, pressure);
  }

  /** Lowers the rate as pressure rises, because finding the limit from above would delay clients. */
  #startSlowly(tracked: NodeThrottle, pressure: number): void {
    const nowMs = this.#clock.monotonicMs();
    // Intermittent clients must not reset the rate each time they return.
    const peak = nowMs - tracked.pressedMs > KNOWN_MS ? 0 : tracked.peakPressure;
    tracked.pressedMs = nowMs;
    tracked.peakPressure = Math.max(peak, pressure);
    const careful = rateUnder(pressure, BOUNDS.first);
    if (pressure <= peak || tracked.bytesPerSecond <= careful) return;
    const share = careful / rateUnder(peak, BOUNDS.first);
    tracked.bytesPerSecond = Math.max(careful, Math.floor(tracked.bytesPerSecond * share));
    tracked.changedMs = nowMs;
    tracked.why = 'serves clients';
  }

  #slownessOf(tracked: NodeThrottle, { queuedBytes }: AppliedReply, tookMs: number): string {
    const typicalMs = tracked.typicalMs ?? tookMs;
    tracked.typicalMs =
      typicalMs + (tookMs - typicalMs) * (tookMs < typicalMs ? DOWN_SHARE : UP_SHARE);
    const slowMs = Math.max(REPAIR_LIMITS.slowMs, typicalMs * SLOW_TIMES);
    if (queuedBytes > REPAIR_LIMITS.busyBytes) return 'has a long write queue';
    const isSlow = tookMs > Math.min(slowMs, REPAIR_LIMITS.slowestMs);
    return isSlow ? 'writes more slowly than usual' : '';
  }

  #speedUp(tracked: NodeThrottle, pressure: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - tracked.changedMs < REPAIR_LIMITS.paceMs) return;
    tracked.changedMs = nowMs;
    const { bytesPerSecond } = tracked;
    const step = Math.ceil(bytesPerSecond / slowdown(pressure, BOUNDS.rise));
    tracked.bytesPerSecond = raisedRate(bytesPerSecond, { ...BOUNDS, step });
    if (tracked.bytesPerSecond === BOUNDS.max) tracked.why = '';
  }

  #slowDown(nodeId: NodeId, why: string, min: number = BOUNDS.min): void {
    const tracked = this.#of(nodeId);
    const nowMs = this.#clock.monotonicMs();
    tracked.lastReplyMs = nowMs;
    // Lower at most once per interval: a change takes time to show, and concurrent repairs see the
    // same symptoms.
    if (nowMs - tracked.loweredMs < REPAIR_LIMITS.paceMs) return;
    tracked.loweredMs = nowMs;
    tracked.changedMs = nowMs;
    tracked.bytesPerSecond = loweredRate(tracked.bytesPerSecond, { ...BOUNDS, min });
    tracked.why = why;
  }

  #of(nodeId: NodeId): NodeThrottle {
    const known = this.#nodes.get(nodeId);
    const isKnown = this.#clock.monotonicMs() - (known?.lastReplyMs ?? -Infinity) <= KNOWN_MS;
    if (known !== undefined && isKnown) return known;
    // Reset stale state, so that a node that is no longer contacted does not throttle the others.
    const tracked = { ...FRESH, typicalMs: known?.typicalMs };
    this.#nodes.set(nodeId, tracked);
    return tracked;
  }
}

/** Returns a rate between the maximum, without pressure, and `busyRate`, under full pressure. */
function rateUnder(pressure: number, busyRate: number): number {
  return Math.floor(BOUNDS.max / slowdown(pressure, BOUNDS.max / busyRate));
}
