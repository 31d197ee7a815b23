import { formatSize } from '../stdx/size.js';
import { badUsage, KvError } from './errors.js';
import { keyRefusal } from './size-refusals.js';
import { TRANSACTION_KEYS_MAX, type Condition } from './transaction.js';
import type { Version } from './version/version.js';

/** What one key holds at the instant of a snapshot. */
export interface KeyState {
  readonly found: boolean;
  /** Absent if not found, or if only keys were requested. */
  readonly value: Uint8Array | undefined;
  /** The version of the value or tombstone. A tombstone that may be purged has none. */
  readonly version: Version | undefined;
  /** Absent if not found, or if the value never expires. It is later than the snapshot's time. */
  readonly expiresAtMs: number | undefined;
}

/** Several keys at one instant. */
export interface PartitionSnapshot {
  /** The time by which the cluster judged expiry, in Unix ms. */
  readonly nowMs: number;
  /** The namespace's time to live for a put without one. */
  readonly defaultTtlMs: number | undefined;
  /** A key without a version may have had a value until this time. */
  readonly purgedUntilMs?: number | undefined;
  /** In the order of the request's keys. */
  readonly entries: readonly KeyState[];
}

/** The most bytes of values in a snapshot. It fits one frame, and one ballot can read it again. */
const VALUE_BYTES_MAX = 8 * 1024 * 1024;

/** Returns the condition that nothing has written or expired a key since a snapshot. */
export function unchangedSince(
  key: Uint8Array,
  { found, version }: Pick<KeyState, 'found' | 'version'>,
): Condition {
  return found && version !== undefined
    ? { kind: 'version', key, version }
    : { kind: 'absent', key, tombstone: version ?? 'none' };
}

/** Returns the error for keys that cannot be read in one snapshot. */
export function snapshotRefusal(keys: readonly Uint8Array[]): KvError | undefined {
  if (keys.length === 0 || keys.length > TRANSACTION_KEYS_MAX)
    return badUsage(
      `a snapshot must have 1 to ${TRANSACTION_KEYS_MAX} keys; this one has ${keys.length}`,
    );
  for (const key of keys) {
    const refusal = keyRefusal(key);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

/** Counts the bytes of a snapshot's values. */
export function snapshotBytes({ entries }: PartitionSnapshot): number {
  return entries.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
}

/** Returns the error for a snapshot whose values are too large to send. */
export function valuesRefusal(bytes: number): KvError | undefined {
  if (bytes <= VALUE_BYTES_MAX) return undefined;
  return new KvError(
    'KV_VALUE_TOO_LARGE',
    `a snapshot can have at most ${formatSize(VALUE_BYTES_MAX)} of values, but its keys hold ${bytes} bytes; read fewer keys`,
  );
}
