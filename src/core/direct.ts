import { utf8Encode } from '../stdx/bytes.js';
import { murmur3_x86_32 } from '../stdx/murmur3.js';
import type { Version } from './version/version.js';

/**
 * The messages of direct quorums, in which a client asks a key's replicas itself (ADR 0046).
 *
 * The client knows only the case in which the replicas agree. A replica declines whatever needs
 * more, and the client then sends the operation to a coordinator, with the same version.
 */

/** Why an operation went to a coordinator. The wire has the position, so add new ones at the end. */
export const INDIRECT_REASONS = [
  'client',
  'mode',
  'request',
  'level',
  'limit',
  'audit',
  'remote',
  'down',
  'ring',
  'moving',
  'hot',
  'expiry',
  'differ',
  'late',
  'refused',
] as const;

export type IndirectReason = (typeof INDIRECT_REASONS)[number];

/**
 * What a replica does with its part of an operation.
 *
 * - `counted`: serves it, and counts the operation. Each operation has one such part.
 * - `plain`: only serves it.
 * - `hint`: stores its own record of the key as a hint. The request's kind is `exists`.
 */
export const DIRECT_ROLES = ['counted', 'plain', 'hint'] as const;

/** Marks a request as one replica's part of a direct operation. The replica checks every field. */
export interface DirectPart {
  readonly role: (typeof DIRECT_ROLES)[number];
  readonly epoch: number;
  /** The `fingerprintOf` the key's replicas. */
  readonly replicas: number;
  /** The number of replies that the client will wait for. */
  readonly needed: number;
  /**
   * `counted` only: how long the slowest replica in the quorum of a recent operation took. No
   * replica sees that, so this one records it in place of its own time.
   */
  readonly waitedMs: number | undefined;
  /** For a put: the nodes' time at its arrival, by the client's estimate. A TTL counts from it. 0 if unknown. */
  readonly nowMs: number;
  /** `hint` only: the id of the replica that missed a write. */
  readonly missed: string | undefined;
}

/** A replica's answer to a part. */
export interface DirectReply {
  /** Set if the replica did not serve the part. A declined write was not applied there. */
  readonly declined: IndirectReason | undefined;
  /** The checksum of the record that a read found. Two records may share a version. */
  readonly checksum: number;
  /** With `level`: the replies that the level needs, or 0 if it is never direct. */
  readonly needed: number;
  /** The time from which the replica would count a TTL. 0 unless the part was counted or `expiry`. */
  readonly nowMs: number;
  /** A stall of the node through which the part may have waited before its `tookMs` began, or 0. */
  readonly stalledMs?: number;
  /** In serial mode: the version of the replica's last vote in the key's partition, if it has one. */
  readonly vote?: Version | undefined;
}

/** Tells a coordinator why it gets an operation from a client that uses direct quorums. */
export interface Fallback {
  readonly reason: IndirectReason;
  /** The time that the replicas of a direct attempt have already taken. */
  readonly lostMs: number;
  /** A replica has already counted the operation. */
  readonly isCounted: boolean;
}

/** By how much a direct put may outlive its TTL, so that all its replicas store one expiry. */
export function ttlToleranceMs(ttlMs: number): number {
  return Math.min(100, ttlMs / 100);
}

/** Identifies a set of replicas, in any order. */
export function fingerprintOf(replicas: readonly { readonly nodeId: string }[]): number {
  const ids = replicas.map(({ nodeId }) => nodeId).sort();
  return murmur3_x86_32(utf8Encode(ids.join(' ')), 0) >>> 0;
}

const LEVELS: ReadonlySet<string> = new Set([
  'quorum',
  'local-quorum',
  'each-quorum',
  'two',
  'three',
]);

/**
 * Whether a level can be direct. With one reply, a coordinator that is a replica costs no hop. Level
 * `all` also checks and heals the replicas' disks.
 */
export function isDirectLevel(level: string): boolean {
  return LEVELS.has(level);
}

/** Whether a mode has direct quorums for this kind of request. In serial mode, only reads do. */
export function isDirectMode(
  mode: string | undefined,
  { kind }: { readonly kind: string },
): boolean {
  return mode === 'lww' || (mode === 'serial' && (kind === 'get' || kind === 'exists'));
}
