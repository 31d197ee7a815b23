import type { DataReply, RecordDigest } from '../../core/messages.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import { reconcile } from '../../core/version/reconcile.js';
import { decodeRecord, digestOf } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import { formatVersion } from '../../core/version/version.js';
import { assert } from '../../stdx/assert.js';
import { filled } from '../../stdx/filled.js';
import { unionOf, type SiblingView } from '../siblings/sibling-read.js';
import type { AttemptProgress, Replied } from './operation-context.js';
import { ReadQuorum, type ReadAnswer } from './read-quorum.js';
import type { Route } from './route.js';

/** The parameters of a read. */
export interface ReadQuestion {
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly level: string;
  /** False for `exists`, where matching digests are enough. */
  readonly wantsRecord: boolean;
  /** Replicas to skip because their records are known to be corrupt. */
  readonly exclude: readonly string[];
}

/** The record that enough replicas agree on. */
export interface Agreed {
  readonly digest: RecordDigest | undefined;
  /** Undefined if there is no record, or only the digest was requested. */
  readonly record: StoredRecord | undefined;
  /** Names of the replicas that read repair updated before the response. */
  readonly repaired: readonly string[];
}

/** The outcome of a read. */
export interface ReadResult extends Agreed {
  /** False if the key is missing, deleted or expired. */
  readonly found: boolean;
  /** Set in a `siblings` namespace. */
  readonly siblings?: SiblingView | undefined;
  readonly route: Route;
}

/** One attempt at a read, using one route. */
export interface ReadAttempt extends AttemptProgress {
  readonly route: Route;
  readonly key: Uint8Array;
  readonly dataKey: Uint8Array;
  readonly quorum: ReadQuorum;
  /** Candidate replicas, best first. */
  readonly order: readonly number[];
  readonly askedAtMs: (number | undefined)[];
  readonly replies: (Replied | undefined)[];
  /** The records received, indexed by plan position. */
  readonly records: (StoredRecord | undefined)[];
}

/** Creates the initial state of an attempt. */
export function beginReadAttempt(
  route: Route,
  order: readonly number[],
  { question, token }: { readonly question: ReadQuestion; readonly token: number },
): ReadAttempt {
  const { plan, alive, requirement, namespace } = route;
  const { key } = question;
  const merges = namespace.mode === 'siblings';
  // A digest does not tell which values of a set have expired.
  const wantsRecord = question.wantsRecord || merges;
  const replicas = plan.replicas.length;
  return {
    route,
    plan,
    alive,
    order,
    key,
    dataKey: encodeDataKey({ namespace: namespace.id, token, key }),
    quorum: new ReadQuorum({ requirement, order, wantsRecord, merges }, replicas),
    askedAtMs: filled(replicas, undefined),
    replies: filled(replicas, undefined),
    records: filled(replicas, undefined),
  };
}

/**
 * Builds the result of a read whose replies match. `from` is the replica that sent the record, if
 * any.
 */
export function agreementOf(
  { order, quorum, records }: ReadAttempt,
  from: number | undefined,
): Agreed {
  const answered = order.find((replica) => quorum.answerOf(replica) !== undefined);
  assert(answered !== undefined, 'an agreement has at least one reply');
  return {
    digest: quorum.answerOf(answered)?.digest,
    record: from === undefined ? undefined : records[from],
    repaired: [],
  };
}

/** Picks the winning record among the replicas that hold the newest version, or merges their sets. */
export function winnerOf(
  { records, route, dataKey }: ReadAttempt,
  newest: readonly number[],
): StoredRecord {
  if (route.namespace.mode === 'siblings')
    return unionOf(
      dataKey,
      newest.map((replica) => records[replica]),
    );
  let winner: StoredRecord | undefined;
  for (const replica of newest) winner = reconcile(winner, records[replica]);
  assert(winner !== undefined, 'a mismatch includes at least one record');
  return winner;
}

/** A reply after checksum verification, with its decoded record. */
export interface VerifiedReply {
  readonly reply: DataReply;
  readonly record: StoredRecord | undefined;
}

/**
 * Verifies the record again on the coordinator, so that corruption in transit never reaches a
 * client. A damaged record makes the reply `corrupt`. This also covers the record cache.
 */
export function verifyReply(dataKey: Uint8Array, reply: DataReply): VerifiedReply {
  if (reply.kind !== 'value' || reply.record === undefined) return { reply, record: undefined };
  const record = decodeRecord(dataKey, reply.record);
  if (record === 'corrupt') return { reply: { kind: 'corrupt' }, record: undefined };
  if (record === 'unknown-format') {
    const message = 'the record was written by a newer version of kv';
    return { reply: { kind: 'failed', code: 'KV_FORMAT_UNKNOWN', message }, record: undefined };
  }
  return { reply, record };
}

/** Extracts the read result from a verified reply; undefined if it has none. */
export function answerOf({ reply, record }: VerifiedReply): ReadAnswer | undefined {
  if (reply.kind === 'digest') return { digest: reply.digest, full: false };
  if (reply.kind !== 'value') return undefined;
  return { digest: record === undefined ? undefined : digestOf(record), full: true };
}

/** Summarises a verified reply for the trace. */
export function noteOfRead(verified: VerifiedReply): string {
  const { reply } = verified;
  const answer = answerOf(verified);
  if (answer !== undefined)
    return answer.digest === undefined ? 'missing' : formatVersion(answer.digest.version);
  return reply.kind === 'failed' ? `${reply.code}: ${reply.message}` : reply.kind;
}
