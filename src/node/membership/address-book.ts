import { KvError } from '../../core/errors.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { count, JsonReader, text } from '../../core/metadata/json-reader.js';
import type { BatchOperation, Storage } from '../../env/storage.js';
import type { PeerAddress } from '../../env/transport.js';
import { concatBytes, utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import { putSealed, unsealed } from '../metadata/sealed-record.js';

/** The peer addresses at which each node has been, latest first. */
export type KnownAddresses = ReadonlyMap<NodeId, readonly PeerAddress[]>;

export interface AddressStore {
  /** The `meta/` database. The caller closes it after `idle`. */
  readonly storage: Storage;
  readonly stored: KnownAddresses;
  /** Called when a write fails. The storage accepts no more writes. */
  readonly onFailed: (error: KvError) => void;
}

/** Maximum number of addresses kept per node. */
const ADDRESSES_MAX = 8;
/** Key prefix in `meta/`; see docs/internals/storage-format.md. */
const PREFIX = 0x6e;

/**
 * Keeps the latest addresses of every member, this node included, across restarts. The metadata log
 * is not enough: it learns a new address only once a majority of voters has found each other.
 */
export class AddressBook {
  readonly #store: AddressStore | undefined;
  readonly #known: Map<NodeId, readonly PeerAddress[]>;
  readonly #changed = new Set<NodeId>();
  #writing: Promise<void> | undefined;
  #failed = false;

  /** Without a store, the addresses last until the node stops. */
  constructor(store?: AddressStore) {
    this.#store = store;
    this.#known = new Map(store?.stored);
  }

  /** Returns a node's addresses, latest first. */
  of(nodeId: NodeId): readonly PeerAddress[] {
    return this.#known.get(nodeId) ?? [];
  }

  /** Records that a node is at this address now. */
  learn(nodeId: NodeId, { host, port }: PeerAddress): void {
    const before = this.of(nodeId);
    const address = { host, port };
    if (before[0] !== undefined && isSame(before[0], address)) return;
    const earlier = before.filter((one) => !isSame(one, address));
    this.#known.set(nodeId, [address, ...earlier].slice(0, ADDRESSES_MAX));
    // The first address of a node comes from the metadata log, which stores it.
    if (before.length > 0) this.#save(nodeId);
  }

  /** Records an address that may be out of date. It counts as the latest only if it is new. */
  include(nodeId: NodeId, address: PeerAddress): void {
    if (!this.of(nodeId).some((one) => isSame(one, address))) this.learn(nodeId, address);
  }

  keepOnly(isMember: (nodeId: NodeId) => boolean): void {
    for (const [nodeId, addresses] of this.#known) {
      if (isMember(nodeId)) continue;
      this.#known.delete(nodeId);
      if (addresses.length > 1) this.#save(nodeId);
    }
  }

  /** Resolves once all changes are durable, or cannot be written. */
  async idle(): Promise<void> {
    await this.#writing;
  }

  #save(nodeId: NodeId): void {
    if (this.#store === undefined || this.#failed) return;
    this.#changed.add(nodeId);
    this.#writing ??= this.#write(this.#store);
  }

  /**
   * Writes the changed records without delay, because an operator often restarts a node again as
   * soon as the cluster is healthy.
   */
  async #write({ storage, onFailed }: AddressStore): Promise<void> {
    try {
      while (this.#changed.size > 0) {
        const batch = [...this.#changed].map((nodeId) => this.#operationFor(nodeId));
        this.#changed.clear();
        await storage.write(batch, { sync: true });
      }
    } catch (cause) {
      if (!(cause instanceof KvError)) throw cause;
      this.#failed = true;
      const message = `cannot write the peer addresses: ${cause.message}`;
      onFailed(new KvError('KV_STORE_FAILED', message, { cause }));
    } finally {
      this.#writing = undefined;
    }
  }

  #operationFor(nodeId: NodeId): BatchOperation {
    const key = concatBytes(Uint8Array.of(PREFIX), utf8Encode(nodeId));
    const addresses = this.#known.get(nodeId);
    if (addresses === undefined) return { type: 'del', key };
    return putSealed(key, utf8Encode(canonicalJson({ addresses })));
  }
}

/** Loads the stored addresses. Skips a damaged record, because gossip supplies it again. */
export async function loadAddresses(storage: Storage): Promise<KnownAddresses> {
  const known = new Map<NodeId, readonly PeerAddress[]>();
  const range = { gte: Uint8Array.of(PREFIX), lt: Uint8Array.of(PREFIX + 1) };
  for await (const { key, value } of storage.iterate(range)) {
    const content = unsealed(key, value);
    if (content === undefined) continue;
    const addresses = JsonReader.parse(content, 'peer address record')
      .field('addresses')
      .list((item) => item.pick({ host: text, port: count }));
    known.set(utf8Decode(key.subarray(1)), addresses);
  }
  return known;
}

function isSame(a: PeerAddress, b: PeerAddress): boolean {
  return a.host === b.host && a.port === b.port;
}
