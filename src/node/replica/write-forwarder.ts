import { KvError, type ErrorCode } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  forwardedBytes,
  type DataReply,
  type DataRequest,
  type ForwardTarget,
} from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { refuseRetired } from '../../core/metadata/member-changes.js';
import { memberOf } from '../../core/metadata/member-of.js';
import type { RepairRequest } from '../../core/repair/repair-messages.js';
import { repairRequestBytes } from '../../core/repair/repair-size.js';
import type { Counter } from '../../env/metrics.js';
import type { DataCall, PeerLink } from '../../env/transport.js';
import { ByteBudget, REQUEST_OVERHEAD_BYTES } from '../admission/byte-budget.js';
import type { ContextParts } from '../services.js';

export type WriteForwarderParts = ContextParts<
  'ownId' | 'metrics' | 'metadata' | 'liveness' | 'peers'
>;

/**
 * Passes writes from another data centre on to the replicas in this one, and returns their replies.
 *
 * It stores nothing and never retries. The replica checks the epoch, its budget and the deadline, and
 * the coordinator finds another way after a failure.
 */
export class WriteForwarder {
  readonly #parts: WriteForwarderParts;
  /**
   * Bounds the forwarded writes. It is separate from the node's budget, so that a silent replica
   * cannot overload this node.
   */
  readonly #budget = new ByteBudget(LIMITS.forwardQueueBytes);
  readonly #budgets = new WeakMap<PeerLink, ByteBudget>();
  readonly #forwarded: Counter;
  readonly #refused: Counter;

  constructor(parts: WriteForwarderParts) {
    const { metrics } = parts;
    this.#parts = parts;
    this.#forwarded = metrics.counter({
      name: 'kv_forwarder_writes_total',
      help: 'Writes from other data centres that this node passed on, counted for each replica.',
    });
    this.#refused = metrics.counter({
      name: 'kv_forwarder_refused_total',
      help: 'Writes that this node did not pass on, because the replica was down or its queue was full.',
    });
    metrics.gaugeFrom(
      {
        name: 'kv_forwarder_queue_bytes',
        help: 'Bytes of the writes that this node passed on and that have no reply yet.',
      },
      () => this.#budget.usedBytes,
    );
  }

  /** Calls `done` exactly once, by the deadline. */
  forward(target: ForwardTarget, call: DataCall, done: (reply: DataReply) => void): void {
    const { request, remainingMs } = call;
    const link = this.#linkTo(target.nodeId);
    const sizeBytes = sizeOf(request);
    if (link === undefined || sizeBytes === undefined) {
      const why = link === undefined ? 'it is no live member of its data centre' : 'it is no write';
      this.#refused.inc();
      done(this.#failure('KV_NOT_READY', target, why));
      return;
    }
    const budget = this.#budgetOf(link);
    if (!budget.admit(sizeBytes)) {
      this.#refused.inc();
      done(this.#failure('KV_OVERLOADED', target, 'the queue is full'));
      return;
    }
    this.#forwarded.inc();
    link.data(request, remainingMs, (reply) => {
      budget.release(sizeBytes);
      // Pass on no reply from a boot that the coordinator does not know. It has not checked that
      // boot for a rolled-back disk, and would credit the store sequence to the boot that it knows.
      const isKnown = reply.kind === 'failed' || link.remote()?.boot === target.boot;
      done(isKnown ? reply : this.#failure('KV_UNREACHABLE', target, 'it has restarted'));
    });
  }

  /** Forwards the records of a repair or a transfer. Returns the nodes that have applied them. */
  async forwardCopies(
    { epoch, namespace, body }: RepairRequest & { readonly body: { readonly kind: 'apply' } },
    remainingMs: number,
  ): Promise<readonly NodeId[]> {
    const { copies, restores, forwardTo = [] } = body;
    const request = {
      epoch,
      namespace,
      body: { kind: 'apply', copies, drops: [], restores },
    } as const;
    const sizeBytes = REQUEST_OVERHEAD_BYTES + repairRequestBytes(request);
    const applied: NodeId[] = [];
    const send = async (nodeId: NodeId): Promise<void> => {
      const link = this.#linkTo(nodeId);
      if (link === undefined || !this.#budgetOf(link).admit(sizeBytes)) {
        this.#refused.inc(copies.length);
        return;
      }
      this.#forwarded.inc(copies.length);
      try {
        // The reply must reach the driver in time, even if one node is silent.
        const { kind } = await link.repair(request, remainingMs / 2);
        if (kind === 'applied') applied.push(nodeId);
      } catch (error) {
        // The driver sends to this node directly, and gets the error then.
        if (!(error instanceof KvError)) throw error;
      } finally {
        this.#budgetOf(link).release(sizeBytes);
      }
    };
    await Promise.all([...new Set(forwardTo)].map(send));
    return applied;
  }

  /** Returns the link to a node that this one may forward to: a live member of its data centre. */
  #linkTo(nodeId: NodeId): PeerLink | undefined {
    const { ownId, metadata, liveness, peers } = this.#parts;
    const state = metadata.current()?.metadata;
    const member = state && memberOf(state, nodeId);
    if (state === undefined || member === undefined || nodeId === ownId) return undefined;
    if (member.dc !== memberOf(state, ownId)?.dc) return undefined;
    if (refuseRetired(state, member) !== undefined) return undefined;
    return liveness.stateOf(nodeId) === 'down' ? undefined : peers.linkTo(nodeId);
  }

  #budgetOf(link: PeerLink): ByteBudget {
    return this.#budgets.getOrInsertComputed(link, () =>
      this.#budget.child(LIMITS.forwardReplicaBytes),
    );
  }

  #failure(code: ErrorCode, { nodeId }: ForwardTarget, why: string): DataReply {
    const { ownId, peers } = this.#parts;
    const message = `${peers.nameOf(ownId)} cannot forward to ${peers.nameOf(nodeId)}: ${why}`;
    return { kind: 'failed', code, message };
  }
}

function sizeOf(request: DataRequest): number | undefined {
  const bytes = forwardedBytes(request);
  return bytes === undefined ? undefined : REQUEST_OVERHEAD_BYTES + bytes;
}
