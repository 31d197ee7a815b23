import { partitionOf } from '../../core/ring/token.js';
import { byteText } from '../../stdx/byte-text.js';
import { equalBytes } from '../../stdx/bytes.js';
import { ChurnMap } from '../../stdx/churn-map.js';
import { DATA_LIMITS } from './data-limits.js';

/** Names a queue among those of one identity and namespace. Jobs share a queue so that they share batches. */
export type QueueName =
  /** The id is the partition of the first key, unless `PartitionUses` chooses a busier one. */
  | { readonly kind: 'one-partition' | 'cross-partition'; readonly id: string }
  /** The id is the most keys that its jobs have. */
  | { readonly kind: 'large'; readonly id: number }
  /** A script without declared keys may go on to use any. The id is that of its connection. */
  | { readonly kind: 'keyless'; readonly id: number };

export function queueNameOf(keys: readonly Uint8Array[], connection: number): QueueName {
  if (keys.length === 0) return { kind: 'keyless', id: connection };
  if (keys.length > DATA_LIMITS.keys) return { kind: 'large', id: DATA_LIMITS.keys };
  const first = partitionOf(keys[0]!);
  if (keys.length === 1 || keys.every((key) => equalBytes(partitionOf(key), first)))
    return { kind: 'one-partition', id: byteText(first) };
  if (keys.length <= DATA_LIMITS.batchKeys) return { kind: 'cross-partition', id: byteText(first) };
  const powerOfTwo = 1 << (32 - Math.clz32(keys.length - 1));
  return { kind: 'large', id: Math.min(powerOfTwo, DATA_LIMITS.keys) };
}

export function isSameName(a: QueueName, b: QueueName): boolean {
  return a.kind === b.kind && a.id === b.id;
}

/** A map whose keys are the names of queues. */
export class ByQueueName<T> {
  readonly #maps: Partial<Record<QueueName['kind'], ChurnMap<QueueName['id'], T>>> = {};

  get({ kind, id }: QueueName): T | undefined {
    return this.#maps[kind]?.get(id);
  }

  set({ kind, id }: QueueName, value: T): void {
    (this.#maps[kind] ??= new ChurnMap()).set(id, value);
  }

  delete({ kind, id }: QueueName): void {
    this.#maps[kind]?.delete(id);
  }
}
