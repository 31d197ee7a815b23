import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { DataReply, DataRequest, WriteRequest } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { memberOf } from '../../core/metadata/member-of.js';
import type { Owners } from '../../core/rebalance/owners.js';
import type { WriteFanout, WriteFanouts } from '../routing/write-fanout.js';
import type { LivenessService, MetadataService } from '../services.js';
import type { StoredHint } from './hint-store.js';

/** A corrupt record that prevented a replica from applying a hint. */
export interface CorruptTarget {
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly nodeId: NodeId;
}

export interface DeliveryParts {
  readonly metadata: MetadataService;
  readonly fanouts: () => WriteFanouts;
  readonly reportCorrupt: (copy: CorruptTarget) => void;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  readonly isLeaving?: (() => boolean) | undefined;
}

/**
 * The outcome of sending a hint.
 *
 * - `delivered`: every recipient durably holds the record or a newer one.
 * - `moot`: its namespace was dropped, or a restore has discarded it.
 * - `refused`: a recipient was overloaded or timed out.
 * - `gone`: the target cannot accept any hints now.
 * - `full`: the target has no disk space for this hint.
 * - `later`: a recipient cannot accept this hint now.
 */
export type Delivery = 'delivered' | 'moot' | 'refused' | 'gone' | 'full' | 'later';

/**
 * Delivers hints to the current owners of their tokens.
 *
 * A hint goes to its target if the target remains an owner. Otherwise it goes to all owners, which
 * include the target's successor. A write delivered only to a departing owner would be lost with
 * it.
 */
export class HintDelivery {
  readonly #parts: DeliveryParts;

  constructor(parts: DeliveryParts) {
    this.#parts = parts;
  }

  /** Sends one hint, unless it is corrupt. Resolves within one request timeout. */
  async deliver(
    { id, hint }: StoredHint,
    fanout: WriteFanout = this.#parts.fanouts().direct,
  ): Promise<Delivery> {
    const view = this.#parts.metadata.current();
    if (view === undefined || hint === undefined) return 'later';
    const namespace = view.metadata.namespaces.find((one) => one.id === id.namespace);
    if (namespace === undefined) return 'moot';
    // A restore by node drops the original's serial hints, which may hold half of a transaction that
    // it cut off. An index rebuild can bring them back.
    if (namespace.mode === 'serial' && !memberOf(view.metadata, id.target)) return 'moot';
    const recipients = this.#recipientsOf(id.target, view.ownersOf(namespace, id.token));
    if (recipients.length === 0) return 'later';
    const request: WriteRequest = {
      kind: 'write',
      epoch: view.metadata.epoch,
      namespace: id.namespace,
      key: hint.key,
      record: hint.record,
      repair: false,
      background: true,
      reportsNew: undefined,
    };
    const ends = await Promise.all(
      recipients.map(async (nodeId) => {
        const reply = await send(fanout, nodeId, request);
        if (reply.kind === 'corrupt')
          this.#parts.reportCorrupt({ namespace: namespace.name, key: hint.key, nodeId });
        if (reply.kind === 'fenced') this.#catchUp(reply.epoch);
        const end = endOf(reply);
        // Another owner receives only some of the hints, so its failure should not block the rest
        // of the queue.
        return (end === 'gone' || end === 'full') && nodeId !== id.target ? 'later' : end;
      }),
    );
    return worstOf(ends);
  }

  /** Sends hints like `deliver`. Those that share a record cross to a data centre once. */
  deliverAll(hints: readonly StoredHint[]): Promise<readonly Delivery[]> {
    const fanout = this.#parts.fanouts().begin();
    const ends = hints.map((one) => this.deliver(one, fanout));
    fanout.flush();
    return Promise.all(ends);
  }

  /**
   * Returns the other owners that may have a hint for the same write. Returns none if the target is
   * no longer an owner, because its hint then goes to all owners anyway.
   */
  peersOf({ id }: StoredHint): readonly NodeId[] {
    const view = this.#parts.metadata.current();
    const namespace = view?.metadata.namespaces.find((one) => one.id === id.namespace);
    const next = namespace === undefined ? undefined : view?.ownersOf(namespace, id.token).next;
    return next?.includes(id.target) === true ? next.filter((one) => one !== id.target) : [];
  }

  /**
   * Returns the recipients of a hint.
   *
   * A leaving node cannot wait for a target that is down, or for a dead old owner when the target
   * is also leaving. It sends the hint to the other new owners that are up. The write then survives
   * even if the hint was its only copy, and repair delivers it to the rest.
   */
  #recipientsOf(target: NodeId, { next, write }: Owners): readonly NodeId[] {
    const { liveness, isLeaving } = this.#parts;
    const stays = next.includes(target);
    if (isLeaving?.() === true && !(stays && liveness.stateOf(target) !== 'down'))
      return next.filter((nodeId) => nodeId !== target && liveness.stateOf(nodeId) === 'up');
    return stays ? [target] : write;
  }

  /**
   * Whether the hint's namespace was dropped. An id above the local epoch belongs to a namespace
   * this node does not know yet.
   */
  isObsolete({ id }: StoredHint): boolean {
    const metadata = this.#parts.metadata.current()?.metadata;
    if (metadata === undefined || id.namespace > metadata.epoch) return false;
    return metadata.namespaces.every((one) => one.id !== id.namespace);
  }

  /** Whether the target is still a cluster member. */
  isMember(target: NodeId): boolean {
    const members = this.#parts.metadata.current()?.metadata.members ?? [];
    return members.some(({ nodeId, state }) => nodeId === target && state !== 'removed');
  }

  #catchUp(epoch: number): void {
    const caught: Promise<ClusterView> = this.#parts.metadata.catchUp(epoch, LIMITS.requestMs);
    // Failure is harmless: the hint is retried later, which requests the epoch again if needed.
    caught.catch((error: unknown) => {
      if (!(error instanceof KvError)) throw error;
    });
  }
}

function send(fanout: WriteFanout, nodeId: NodeId, request: DataRequest): Promise<DataReply> {
  return new Promise((resolve) => {
    fanout.send(nodeId, { request, remainingMs: LIMITS.requestMs }, resolve);
  });
}

function endOf(reply: DataReply): Delivery {
  if (reply.kind === 'written' || reply.kind === 'superseded') return 'delivered';
  if (reply.kind !== 'failed') return 'later';
  if (reply.code === 'KV_OVERLOADED' || reply.code === 'timeout') return 'refused';
  if (reply.code === 'KV_DISK_FULL') return 'full';
  return TAKES_NONE.has(reply.code) ? 'gone' : 'later';
}

/** Codes from a replica that is unreachable or cannot accept any hints. */
const TAKES_NONE: ReadonlySet<string> = new Set([
  'KV_UNREACHABLE',
  'KV_NOT_READY',
  'KV_STORE_FAILED',
]);

function worstOf(ends: readonly Delivery[]): Delivery {
  return (
    (['gone', 'full', 'refused', 'later'] as const).find((end) => ends.includes(end)) ?? 'delivered'
  );
}
