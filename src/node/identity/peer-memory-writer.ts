import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { count, JsonReader, optional, text } from '../../core/metadata/json-reader.js';
import { isId } from '../../core/metadata/member-rules.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { BatchOperation, Storage } from '../../env/storage.js';
import { fromHex, utf8Encode } from '../../stdx/bytes.js';
import { putSealed, unsealed } from '../metadata/sealed-record.js';
import { PeerMemory, type MemoryChange, type SeenStart } from './peer-memory.js';

/** The peer boot records stored in `meta/`. */
export interface StoredPeers {
  readonly seen: ReadonlyMap<NodeId, SeenStart>;
  /** Peers whose record is corrupt and was ignored. */
  readonly damaged: readonly NodeId[];
}

/**
 * Loads the stored peer boot records. A corrupt record is treated as missing, because other nodes
 * hold the same evidence.
 * @throws KvError KV_FORMAT_UNKNOWN for a record written by a newer release
 */
export async function loadPeers(storage: Storage): Promise<StoredPeers> {
  const seen = new Map<NodeId, SeenStart>();
  const damaged: NodeId[] = [];
  for await (const { key, value } of storage.iterate(PEER_KEYS)) {
    const content = unsealed(key, value);
    if (content === undefined) damaged.push(peerOf(key));
    else seen.set(peerOf(key), decodeSeen(content));
  }
  return { seen, damaged };
}

export interface PeerMemoryWriterOptions {
  /** The `meta/` database. The caller closes it after `close`. */
  readonly storage: Storage;
  readonly stored: StoredPeers;
  readonly clock: Clock;
  /**
   * Called when a write fails. The storage accepts no more writes, and the Paxos promises in it can
   * no longer be trusted.
   */
  readonly onFailed: (error: KvError) => void;
}

/**
 * Persists `PeerMemory` lazily, in small and infrequent batches. A new boot is durable within a
 * second, and a higher sequence within several. Other nodes still hold any updates lost in a crash.
 */
export class PeerMemoryWriter {
  readonly memory: PeerMemory;
  readonly #options: PeerMemoryWriterOptions;
  /** Peers waiting to be written, in order of change so that none is starved. */
  readonly #started = new Set<NodeId>();
  readonly #moved = new Set<NodeId>();
  #timer: { readonly dueMs: number; readonly timer: Timer } | undefined;
  #writing: Promise<void> | undefined;
  #failed = false;
  #closed = false;

  constructor(options: PeerMemoryWriterOptions) {
    this.#options = options;
    this.memory = new PeerMemory({
      stored: options.stored.seen,
      onChanged: (nodeId, change) => {
        this.#note(nodeId, change);
      },
    });
    for (const nodeId of options.stored.damaged) this.#note(nodeId, 'sequence');
  }

  /** Flushes pending changes and stops writing. Rejects only on a bug. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.timer.cancel();
    await this.#writing;
    while (this.#waiting > 0 && !this.#failed) await this.#write();
  }

  get #waiting(): number {
    return this.#started.size + this.#moved.size;
  }

  #note(nodeId: NodeId, change: MemoryChange): void {
    if (this.#failed) return;
    if (change === 'start') {
      this.#moved.delete(nodeId);
      this.#started.add(nodeId);
    } else if (!this.#started.has(nodeId)) this.#moved.add(nodeId);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#closed || this.#writing !== undefined || this.#waiting === 0) return;
    const { clock } = this.#options;
    const soon = this.#started.size > 0;
    const delayMs = soon ? LIMITS.peerMemorySoonMs : LIMITS.peerMemoryLaterMs;
    const dueMs = clock.monotonicMs() + delayMs;
    if (this.#timer !== undefined && this.#timer.dueMs <= dueMs) return;
    this.#timer?.timer.cancel();
    const timer = clock.after(delayMs, () => {
      this.#timer = undefined;
      void this.#writeAndReschedule();
    });
    this.#timer = { dueMs, timer };
  }

  async #writeAndReschedule(): Promise<void> {
    this.#writing = this.#write();
    await this.#writing;
    this.#writing = undefined;
    if (!this.#failed) this.#schedule();
  }

  async #write(): Promise<void> {
    const batch = this.#takeBatch();
    if (batch.length === 0) return;
    try {
      await this.#options.storage.write(batch, { sync: true });
    } catch (cause) {
      if (!(cause instanceof KvError)) throw cause;
      this.#failed = true;
      const message = `cannot write the peer boot records: ${cause.message}`;
      this.#options.onFailed(new KvError('KV_STORE_FAILED', message, { cause }));
    }
  }

  #takeBatch(): readonly BatchOperation[] {
    const batch: BatchOperation[] = [];
    for (const waiting of [this.#started, this.#moved])
      for (const nodeId of waiting) {
        if (batch.length >= LIMITS.peerMemoryBatch) return batch;
        waiting.delete(nodeId);
        const operation = this.#operationFor(nodeId);
        if (operation !== undefined) batch.push(operation);
      }
    return batch;
  }

  /**
   * Builds the write for a peer's current state, which may be newer than the queued change, or a
   * delete if the peer was evicted.
   */
  #operationFor(nodeId: NodeId): BatchOperation | undefined {
    const key = peerKey(nodeId);
    if (key === undefined) return undefined;
    const seen = this.memory.seen(nodeId);
    if (seen === undefined) return { type: 'del', key };
    const content = encodeSeen(seen);
    return content === undefined ? undefined : putSealed(key, content);
  }
}

/** Key prefix in `meta/`; see docs/internals/storage-format.md. */
const PEER = 0x70;
const FORMAT = 1;

/** The key range of all peer boot records. */
export const PEER_KEYS = { gte: Uint8Array.of(PEER), lt: Uint8Array.of(PEER + 1) } as const;

/** Returns the key of a peer's boot record, or undefined if the id is not valid in this release. */
export function peerKey(nodeId: NodeId): Uint8Array | undefined {
  const id = isId(nodeId) ? fromHex(nodeId) : undefined;
  return id === undefined ? undefined : Uint8Array.of(PEER, ...id);
}

/** The inverse of `peerKey`. */
function peerOf(key: Uint8Array): NodeId {
  return key.subarray(1).toHex();
}

/** Encodes a boot record, or returns undefined if its values are not valid in this release. */
function encodeSeen(seen: SeenStart): Uint8Array | undefined {
  const isPlain = [seen.boot, seen.sequence].every(Number.isSafeInteger) && isId(seen.nonce);
  // Release 0.3.0 requires `clonedBoot`.
  const record = { format: FORMAT, seen: { clonedBoot: 0, ...seen } };
  return isPlain ? utf8Encode(canonicalJson(record)) : undefined;
}

/** Decodes a boot record. @throws KvError KV_FORMAT_UNKNOWN */
function decodeSeen(bytes: Uint8Array): SeenStart {
  const reader = JsonReader.parse(bytes, 'peer boot record');
  const format = reader.field('format').count();
  if (format !== FORMAT)
    throw new KvError(
      'KV_FORMAT_UNKNOWN',
      `a peer boot record has format ${format}, but this version of kv supports ${FORMAT}`,
    );
  return reader
    .field('seen')
    .pick({ boot: count, nonce: text, sequence: count, epoch: optional(count) });
}
