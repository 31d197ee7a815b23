import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { BUDGET, PACE } from '../../core/pace-limits.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type {
  ClientLoad,
  RepairRequestBody,
  RepairReply,
} from '../../core/repair/repair-messages.js';
import type { Clock } from '../../env/clock.js';
import { yieldText } from '../../wording/repair-text.js';
import type { RepairPartner } from './repair-partner.js';

/** How far a node slows repairs down. `why` is empty at full speed. */
export interface PaceOfNode {
  readonly nodeId: NodeId;
  readonly bytesPerSecond: number;
  /** The share of its time that the node gives to the work. */
  readonly share: number;
  readonly why: string;
  readonly atMs: number;
}

/** A node's last reply counts for this long. */
const KNOWN_MS = 60_000;

/** The rate that a share of a node's time pays for, if a page's transport costs as much as its turn. */
function rateAt(share: number): number {
  const turnsPerSecond = (1000 * share) / (2 * BUDGET.turnMs + BUDGET.overheadMs);
  return Math.min(PACE.repair.max, Math.max(1, Math.floor(turnsPerSecond)) * PACE.pages.turnBytes);
}

/**
 * Remembers what each node, including this one, has said about its clients. A busy node slows a
 * repair by answering later, so the driver only chooses smaller pages and reports the reason.
 */
export class RepairPace {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #nodes = new Map<NodeId, PaceOfNode>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Returns the node with the lowest share, or undefined if all work at full speed. */
  slowest(nodeIds: Iterable<NodeId> = this.#nodes.keys()): PaceOfNode | undefined {
    const sinceMs = this.#clock.monotonicMs() - KNOWN_MS;
    return [...nodeIds]
      .flatMap((id) => this.#nodes.get(id) ?? [])
      .filter(({ atMs, why }) => atMs >= sinceMs && why !== '')
      .sort((a, b) => a.share - b.share)[0];
  }

  /** Describes the throttling, such as `n1 keeps clients waiting`. Empty if no node is throttled. */
  slowness(peers: { nameOf(nodeId: NodeId): string }, nodeIds?: Iterable<NodeId>): string {
    const { nodeId = '', share = 1, why = '' } = this.slowest(nodeIds) ?? {};
    return share < BUDGET.throttledBelow ? `${peers.nameOf(nodeId)} ${why}` : '';
  }

  /**
   * Wraps a partner so that its replies are noted.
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
        try {
          const reply = await partner.call(request);
          if (reply.kind === 'applied' || reply.kind === 'scanned')
            this.#noteLoad(nodeId, reply.clients);
          return reply;
        } catch (error) {
          if (!(error instanceof KvError)) throw error;
          const isRefused = error.code === 'KV_OVERLOADED';
          const why = isRefused ? 'is overloaded' : 'is timing out';
          if (isRefused || error.code === 'KV_READ_TIMEOUT') this.#note(nodeId, { share: 0, why });
          const isLast = delayMs > REPAIR_LIMITS.refusedMaxMs || request.kind === 'complete';
          if (!isRefused || isLast) throw error;
          await wait(delayMs);
        }
      }
    };
    return { ...partner, call };
  }

  #noteLoad(nodeId: NodeId, { state, share = 1 }: ClientLoad): void {
    this.#note(nodeId, { share, why: state === 'none' ? '' : yieldText(state, share) });
  }

  #note(nodeId: NodeId, { share, why }: Pick<PaceOfNode, 'share' | 'why'>): void {
    const atMs = this.#clock.monotonicMs();
    this.#nodes.set(nodeId, { nodeId, atMs, bytesPerSecond: rateAt(share), share, why });
  }
}
