import { formatDuration } from '../stdx/duration.js';
import { formatSize } from '../stdx/size.js';
import { badUsage, KvError } from './errors.js';
import type { NodeId } from './metadata/cluster-metadata.js';
import type { RoutedCaller } from './security/routed-caller.js';
import type { Moment } from './serial/snapshot-messages.js';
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
  /** Only if the request allows failures: why this key could not be read. */
  readonly error?: KvError | undefined;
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

/** Opens, renews or closes a snapshot of a whole namespace. */
export interface LeaseRequest {
  readonly action: 'open' | 'renew' | 'close';
  readonly namespace: string;
  /** Empty for `open`. */
  readonly token: string;
  /** Only for `open`. */
  readonly leaseMs?: number | undefined;
  /** Set only by a router: the client for whom it sends the request. */
  readonly caller?: RoutedCaller | undefined;
}

/** An open snapshot of a whole namespace. */
export interface SnapshotLease extends Omit<Moment, 'absent'> {
  readonly token: string;
  /** The id that `kv job` takes. */
  readonly id: string;
  readonly clusterId: string;
}

export const LEASE_MS = { min: 1_000, usual: 300_000, max: 86_400_000 } as const;

/** Why a replica no longer holds a snapshot. */
export const SNAPSHOT_ENDS = {
  closed: 'its reader closed it',
  lease: 'it was not read or renewed within its lease',
  cancelled: 'an operator ended it',
  space: 'the records replaced since it opened reached its bound on space',
  memory: 'the records replaced during the read took too much memory',
  disk: 'the disk is nearly full',
  ring: 'the ring has changed',
  dropped: 'its namespace was dropped',
  restore: 'a restore into its namespace began',
  corrupt: 'a record that it needs was corrupt',
  unknown: 'its replicas have restarted, or it ended long ago',
} as const;

export type SnapshotEnd = keyof typeof SNAPSHOT_ENDS;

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

/** Returns the error for a lease that is too short or too long. */
export function leaseRefusal({ leaseMs = LEASE_MS.usual }: LeaseRequest): KvError | undefined {
  const { min, max } = LEASE_MS;
  if (leaseMs >= min && leaseMs <= max) return undefined;
  return badUsage(
    `a snapshot's lease must be from ${formatDuration(min)} to ${formatDuration(max)}`,
  );
}

export function snapshotEnded(reason: SnapshotEnd): KvError {
  return new KvError('KV_SNAPSHOT_ENDED', `the snapshot has ended: ${SNAPSHOT_ENDS[reason]}`);
}

/** Returns the best explanation among the replicas' errors, if one says that the snapshot has ended. */
export function endOf(errors: Iterable<KvError>): KvError | undefined {
  const ends = [...errors].filter(({ code }) => code === 'KV_SNAPSHOT_ENDED');
  const { message } = ends.length > 1 ? snapshotEnded('unknown') : { message: '' };
  return ends.find((one) => one.message !== message) ?? ends[0];
}

/** Returns an error for each node that takes no part in a snapshot. */
export function absentErrors({ absent }: Pick<Moment, 'absent'>): Map<NodeId, KvError> {
  return new Map(absent.map((nodeId) => [nodeId, ABSENT]));
}

const ABSENT = new KvError('KV_UNAVAILABLE', 'absent when the snapshot opened');

/** Whether a replica with this error will never serve the snapshot. */
export function isLasting(error: KvError): boolean {
  return error === ABSENT || error.code === 'KV_SNAPSHOT_ENDED';
}

export function failedState(error: KvError): KeyState {
  return { found: false, value: undefined, version: undefined, expiresAtMs: undefined, error };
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
