import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { loweredRate, raisedRate } from '../../core/rate-steps.js';
import type { RepairQuestion, RepairReply } from '../../core/repair/repair-messages.js';
import type { Clock } from '../../env/clock.js';
import { REPAIR_LIMITS } from './repair-limits.js';
import type { RepairPartner } from './repair-partner.js';

/** How fast a node is given records, and what it was slowed down by; empty when it takes all that it may get. */
export interface PaceOfNode {
  readonly nodeId: NodeId;
  readonly bytesPerSecond: number;
  readonly why: string;
}

/** `n1 keeps clients waiting`; empty when nobody takes less than it may get. */
export function slownessOf(
  pace: PaceOfNode | undefined,
  nameOf: (nodeId: NodeId) => string,
): string {
  return pace === undefined || pace.why === '' ? '' : `${nameOf(pace.nodeId)} ${pace.why}`;
}

/** The rate of repairs to one node, by its answers. */
interface Tracked {
  bytesPerSecond: number;
  why: string;
  /** What it usually takes to apply records; undefined before the first time. */
  usualMs: number | undefined;
  loweredMs: number;
  changedMs: number;
  /** When it was last heard of, and when it last served clients. */
  heardMs: number;
  servedMs: number;
  servesClients: boolean;
}

const BOUNDS = {
  least: REPAIR_LIMITS.leastBytesPerSecond,
  most: REPAIR_LIMITS.bytesPerSecond,
};
const FRESH: Tracked = {
  ...{ bytesPerSecond: BOUNDS.most, why: '', usualMs: undefined },
  ...{ loweredMs: -Infinity, changedMs: -Infinity, heardMs: -Infinity },
  ...{ servedMs: -Infinity, servesClients: false },
};
type MovedReply = Extract<RepairReply, { readonly kind: 'applied' | 'scanned' }>;
type AppliedReply = Extract<RepairReply, { readonly kind: 'applied' }>;

/** What is known of a node is old after so long without an answer. */
const KNOWN_MS = 60_000;
/** An answer is slow when it takes so many times as long as usual. */
const SLOW_TIMES = 4;
/** Shares of a new time in the usual one: what is slow for long does not soon become usual. */
const DOWN_SHARE = 1 / 4;
const UP_SHARE = 1 / 64;

/**
 * How fast repairs that this node drives may move records to each node, itself included: halved when the node refuses, or keeps clients waiting, and, while
 * it serves any, when it is slow or has much to write; doubled again where nobody is served, and else raised in small steps from a low rate; never below a
 * least, so that repairs come to an end.
 */
export class RepairPace {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #nodes = new Map<NodeId, Tracked>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** The node that takes least of these. */
  slowest(nodeIds: Iterable<NodeId>): PaceOfNode | undefined {
    let slowest: PaceOfNode | undefined;
    for (const nodeId of nodeIds) {
      const { bytesPerSecond, why } = this.#of(nodeId);
      if (slowest === undefined || bytesPerSecond < slowest.bytesPerSecond)
        slowest = { nodeId, bytesPerSecond, why };
    }
    return slowest;
  }

  /** The node that takes least of all that were asked. */
  slowestOfAll(): PaceOfNode | undefined {
    return this.slowest(this.#nodes.keys());
  }

  /**
   * A partner whose answers set the rate of its node. What it refuses because it has too much to do is asked again a few times,
   * after a while: all questions of a repair may be asked twice, but for the last one, which says how long ago it began.
   * @param wait rejects when the repair is to end
   */
  watch(
    nodeId: NodeId,
    partner: RepairPartner,
    wait: (delayMs: number) => Promise<void>,
  ): RepairPartner {
    const ask = async (question: RepairQuestion): Promise<RepairReply> => {
      for (let delayMs: number = REPAIR_LIMITS.refusedMs; ; delayMs *= 2) {
        const startMs = this.#clock.monotonicMs();
        try {
          const reply = await partner.ask(question);
          if (reply.kind === 'applied' || reply.kind === 'scanned')
            this.#heed(nodeId, reply, this.#clock.monotonicMs() - startMs);
          return reply;
        } catch (error) {
          if (!(error instanceof KvError)) throw error;
          const isRefused = error.code === 'KV_OVERLOADED';
          if (isRefused) this.#slow(nodeId, 'refuses: it has too much to do');
          else if (error.code === 'KV_READ_TIMEOUT') this.#slow(nodeId, 'does not answer in time');
          const isLast = delayMs > REPAIR_LIMITS.refusedMostMs || question.kind === 'complete';
          if (!isRefused || isLast) throw error;
          await wait(delayMs);
        }
      }
    };
    return { name: partner.name, scans: partner.scans, ask };
  }

  #heed(nodeId: NodeId, reply: MovedReply, tookMs: number): void {
    const tracked = this.#of(nodeId);
    const nowMs = this.#clock.monotonicMs();
    tracked.heardMs = nowMs;
    tracked.servesClients = reply.clients !== 'none';
    if (tracked.servesClients) {
      // Those that come now and then do not begin it anew each time.
      if (nowMs - tracked.servedMs > KNOWN_MS) this.#beginCarefully(tracked);
      tracked.servedMs = nowMs;
    }
    const slowness = reply.kind === 'applied' ? this.#slownessOf(tracked, reply, tookMs) : '';
    // Where nobody else waits, a disk that is busy is busy with what it is given here: its answers are pace enough.
    const why = tracked.servesClients ? slowness : '';
    if (reply.clients === 'late') this.#slow(nodeId, 'keeps clients waiting');
    else if (why !== '') this.#slow(nodeId, why);
    else this.#hasten(tracked);
  }

  /** Before it is known how much is too much, somebody would wait for it. */
  #beginCarefully(tracked: Tracked): void {
    if (tracked.bytesPerSecond <= REPAIR_LIMITS.carefulBytesPerSecond) return;
    tracked.bytesPerSecond = REPAIR_LIMITS.carefulBytesPerSecond;
    tracked.changedMs = this.#clock.monotonicMs();
    tracked.why = 'serves clients';
  }

  #slownessOf(tracked: Tracked, { queuedBytes }: AppliedReply, tookMs: number): string {
    const usualMs = tracked.usualMs ?? tookMs;
    tracked.usualMs = usualMs + (tookMs - usualMs) * (tookMs < usualMs ? DOWN_SHARE : UP_SHARE);
    const slowMs = Math.max(REPAIR_LIMITS.slowMs, usualMs * SLOW_TIMES);
    if (queuedBytes > REPAIR_LIMITS.busyBytes) return 'has much to write already';
    const isSlow = tookMs > Math.min(slowMs, REPAIR_LIMITS.slowestMs);
    return isSlow ? 'writes more slowly than usual' : '';
  }

  #hasten(tracked: Tracked): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - tracked.changedMs < REPAIR_LIMITS.paceMs) return;
    tracked.changedMs = nowMs;
    const { bytesPerSecond, servesClients } = tracked;
    const step = servesClients
      ? Math.ceil(bytesPerSecond / REPAIR_LIMITS.carefulStep)
      : bytesPerSecond;
    tracked.bytesPerSecond = raisedRate(bytesPerSecond, { ...BOUNDS, step });
    if (tracked.bytesPerSecond === BOUNDS.most) tracked.why = '';
  }

  #slow(nodeId: NodeId, why: string): void {
    const tracked = this.#of(nodeId);
    const nowMs = this.#clock.monotonicMs();
    tracked.heardMs = nowMs;
    // It takes a while to show in the answers, and repairs of several ranges see the same ones.
    if (nowMs - tracked.loweredMs < REPAIR_LIMITS.paceMs) return;
    tracked.loweredMs = nowMs;
    tracked.changedMs = nowMs;
    tracked.bytesPerSecond = loweredRate(tracked.bytesPerSecond, BOUNDS);
    tracked.why = why;
  }

  #of(nodeId: NodeId): Tracked {
    const known = this.#nodes.get(nodeId);
    const isKnown = this.#clock.monotonicMs() - (known?.heardMs ?? -Infinity) <= KNOWN_MS;
    if (known !== undefined && isKnown) return known;
    // Nobody who is not asked any more may hold the others down.
    const tracked = { ...FRESH, usualMs: known?.usualMs };
    this.#nodes.set(nodeId, tracked);
    return tracked;
  }
}
