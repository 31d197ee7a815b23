import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { isPurgeable, type CutOffs } from '../../core/repair/cut-offs.js';
import {
  ballotAt,
  EXPIRY_WRITER,
  higherOf,
  isAbove,
  isAheadOfVotes,
  isDecidedExpiry,
  type QuorumState,
} from '../../core/serial/paxos-rules.js';
import type {
  KeyValue,
  PartitionRange,
  PartitionState,
  Receipt,
} from '../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { KeyState, PartitionSnapshot } from '../../core/snapshot.js';
import {
  conditionsRefusal,
  sumOf,
  type Transaction,
  type TransactionWrite,
} from '../../core/transaction.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import { effectiveView, type ExpiryTimes } from '../../core/version/expiry.js';
import { highestOf, unconfirmedClock } from '../../core/version/hlc.js';
import { originOf, withOrigin } from '../../core/version/origin.js';
import { decodeRecord, makeRecord } from '../../core/version/record-codec.js';
import type { RecordContent, StoredRecord } from '../../core/version/record.js';
import { expiryOf } from '../../core/version/time-to-live.js';
import type { Version } from '../../core/version/version.js';
import { byteText } from '../../stdx/byte-text.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { formatDuration } from '../../stdx/duration.js';
import type { Hash64 } from '../../stdx/hash64.js';
import { transientBytes } from '../../stdx/transient-bytes.js';
import { encodeResult, isUserId, resultOf } from './receipts.js';
import { SERIAL_LIMITS } from './serial-limits.js';
import { snapshotOf, type Snapshot } from './snapshot.js';

/** A transaction and the identity that makes its retries safe. */
export interface Write extends Transaction {
  readonly kind: 'write';
  readonly id: Uint8Array;
  readonly hash: Hash64;
  /** The version of the call's first attempt. Its retries share it; a repeat has another. */
  readonly call: Version;
  /** Another attempt may still be running, so even a refusal must be stored under the id. */
  readonly isRetry: boolean;
}

/** The work that can be queued for a partition. */
export type Command =
  | Write
  | { readonly kind: 'read'; readonly key: Uint8Array }
  | { readonly kind: 'snapshot'; readonly keys: readonly Uint8Array[]; readonly keysOnly: boolean }
  | { readonly kind: 'scan'; readonly range: PartitionRange }
  /** Decides a proposal, so that every earlier one is committed on a quorum or can never apply. */
  | { readonly kind: 'settle'; readonly fallback?: Fallback | undefined };

/**
 * A ballot for a partition without an intact quorum. Both ask every surviving voter. `unanimous`
 * admits replicas with lost or corrupt state. `carry` decides nothing: it only gives the highest
 * vote to the next owners.
 */
export type Fallback = 'unanimous' | 'carry';

export type Effect =
  | { readonly kind: 'read'; readonly record: StoredRecord | undefined; readonly found: boolean }
  | {
      readonly kind: 'written';
      readonly version: Version;
      readonly sums: readonly bigint[];
      readonly untilMs: number;
      readonly isRepeat: boolean;
    }
  | { readonly kind: 'snapshot'; readonly snapshot: PartitionSnapshot }
  | { readonly kind: 'scanned'; readonly snapshot: Snapshot | undefined }
  | { readonly kind: 'settled' }
  | { readonly kind: 'refused'; readonly error: KvError };

/** The replies of a quorum whose newest proposal is decided. */
export interface DraftBasis {
  readonly address: PartitionAddress;
  readonly defaultTtlMs: number | undefined;
  /** What some replica may have purged. */
  readonly purged: CutOffs;
  readonly keys: readonly Uint8Array[];
  readonly range?: PartitionRange | undefined;
  readonly states: readonly (PartitionState | undefined)[];
  readonly quorumState: QuorumState;
  /** The highest hybrid clock among the replies and the coordinator. It may be seconds ahead. */
  readonly nowMs: number;
  readonly expiry: ExpiryTimes;
}

const NO_VALUE = new Uint8Array(0);

/** Returns the keys whose records a command needs. A plain put or delete needs none. */
export function keysReadBy(command: Command): readonly Uint8Array[] {
  if (command.kind === 'snapshot') return command.keys;
  if (command.kind !== 'write') return command.kind === 'read' ? [command.key] : [];
  const keys = command.conditions.map(({ key }) => key);
  for (const { kind, key } of command.writes) if (kind === 'add') keys.push(key);
  return keys;
}

/**
 * Whether a transaction only adds to one counter, and so keeps that counter's origin. With a second
 * write it cannot, because its caller gets one version for both.
 */
export function isAddition({ writes }: Transaction): boolean {
  return writes.length === 1 && writes[0]!.kind === 'add';
}

/** Runs commands in order against a partition's decided state, and collects what they write. */
export class Draft {
  /** The receipts to propose. */
  readonly receipts: Receipt[] = [];
  readonly #basis: DraftBasis;
  readonly #records = new Map<string, StoredRecord>();
  readonly #written = new Map<string, KeyValue>();
  readonly #receipts = new Map<string, Receipt>();
  /** The keys whose values have expired, and still need a decided tombstone. */
  readonly #expired: { readonly key: Uint8Array; readonly expiresAtMs: number }[] = [];
  readonly #snapshot: Snapshot | undefined;
  /** Set while the clock is unconfirmed: the keys whose values have expired by it. */
  readonly #doubtful: Set<string> | undefined;
  #newest: Version;
  #needsDecision: boolean;
  /** The clock is read once, so that the values of one transaction expire together. */
  #passedMs: number | undefined;
  #fromMs: number | undefined;

  /** @throws KvError KV_CORRUPT if a record was damaged in transit */
  constructor(basis: DraftBasis) {
    const { keys, states, quorumState } = basis;
    this.#basis = basis;
    this.#doubtful = basis.expiry.isUnconfirmed?.() === true ? new Set() : undefined;
    this.#newest = quorumState.version ?? ballotAt(0);
    this.#needsDecision = !quorumState.isAgreed;
    for (const state of states) if (state !== undefined) this.#learn(state.receipts);
    if (quorumState.proposal !== undefined) this.#learn(quorumState.proposal.receipts);
    this.#snapshot = basis.range && snapshotOf(basis, basis.range);
    for (const { record } of this.#snapshot?.copies ?? []) this.#requireDecisionOf(record.version);
    if (keys.length === 0) return;
    const open = new Map(
      quorumState.proposal?.records.map(({ key, value }) => [byteText(key), value]),
    );
    for (const [at, key] of keys.entries()) {
      const copies = states.map((state) => state?.copies[at]);
      copies.push(open.get(byteText(key)));
      this.#chooseRecord(key, copies);
    }
  }

  /**
   * The version that the ballot's versions must exceed, so that its writes win over every record
   * that the draft has seen.
   */
  get newest(): Version {
    return this.#newest;
  }

  /** Whether the effects hold only once a proposal is decided, even an empty one. */
  get needsDecision(): boolean {
    return this.#needsDecision;
  }

  /** Whether the draft has compared an expiry with the clock. */
  get usesClock(): boolean {
    return this.#passedMs !== undefined;
  }

  /** The records to propose. */
  records(): readonly KeyValue[] {
    return [...this.#written.values()];
  }

  recordOf(key: Uint8Array): StoredRecord | undefined {
    return this.#records.get(byteText(key));
  }

  /**
   * Replaces the expired values that the commands read with tombstones just below `first`, the
   * lowest version of the ballot. Call it before `run`.
   */
  expire(first: Version): void {
    const version = { ...first, ...EXPIRY_WRITER };
    for (const { key, expiresAtMs } of this.#expired)
      this.#put(key, { version, tombstone: true, expiresAtMs, value: NO_VALUE });
  }

  /** Runs a command. A write gives `version` to its records. */
  run(command: Command, version: Version): Effect {
    if (command.kind === 'write') return this.#write(command, version);
    const refusal = this.#refuseUnconfirmed(command);
    if (refusal !== undefined) return refusal;
    if (command.kind === 'scan') return { kind: 'scanned', snapshot: this.#snapshot };
    if (command.kind === 'snapshot') {
      const entries = command.keys.map((key) => this.#stateOf(key, command.keysOnly));
      const { defaultTtlMs, quorumState } = this.#basis;
      const nowMs = this.#nowMs();
      // After the clocks were set back, the watermark is ahead of them, and would fail every WATCH.
      const purgedUntilMs = Math.max(
        0,
        Math.min(quorumState.watermarkMs, nowMs - LIMITS.clientTotalMs),
      );
      return {
        kind: 'snapshot',
        snapshot: { nowMs, defaultTtlMs, purgedUntilMs, entries },
      };
    }
    if (command.kind === 'read')
      return {
        kind: 'read',
        record: this.recordOf(command.key),
        found: this.#liveOf(command.key) !== undefined,
      };
    this.#needsDecision = true;
    return { kind: 'settled' };
  }

  /** Refuses a command that would start or end a lifetime by an unconfirmed clock. */
  #refuseUnconfirmed(command: Command): Effect | undefined {
    const doubtful = this.#doubtful;
    if (doubtful === undefined) return undefined;
    const refused = (what: string): Effect => ({ kind: 'refused', error: unconfirmedClock(what) });
    if (keysReadBy(command).some((key) => doubtful.has(byteText(key))))
      return refused('cannot tell whether a value has expired');
    if (command.kind !== 'write') return undefined;
    if (isUserId(command.id)) return refused('cannot tell how long to keep the id');
    const isTimed = (write: TransactionWrite): boolean =>
      write.kind !== 'delete' && (this.#hasPassed(write) || this.#ttlOf(write) !== undefined);
    return command.writes.some(isTimed) ? refused('cannot set an expiry') : undefined;
  }

  #learn(receipts: readonly Receipt[]): void {
    for (const receipt of receipts) {
      const name = byteText(receipt.id);
      if (isAbove(receipt.version, this.#receipts.get(name)?.version))
        this.#receipts.set(name, receipt);
    }
  }

  /**
   * Keeps the newest copy of a key. If a replica sent only the version of a newer one, the draft
   * lacks that value and cannot answer without a ballot.
   */
  #chooseRecord(key: Uint8Array, copies: PartitionState['copies']): void {
    const dataKey = this.#dataKey(key);
    let winner: StoredRecord | undefined;
    let digest: Version | undefined;
    for (const copy of copies) {
      if (copy instanceof Uint8Array) {
        const record = decodeRecord(dataKey, copy);
        if (typeof record === 'string')
          throw new KvError('KV_CORRUPT', 'a received record failed its checksum');
        if (isAbove(record.version, winner?.version)) winner = record;
      } else if (copy !== undefined) digest = higherOf(copy, digest);
    }
    if (digest !== undefined && isAbove(digest, winner?.version)) this.#needsDecision = true;
    if (winner === undefined) return;
    this.#records.set(byteText(key), winner);
    // Repair can deliver a record ahead of the rest of its decision, and a read must not show half
    // of a transaction.
    this.#requireDecisionOf(winner.version);
    this.#noteExpiry(key, winner);
  }

  /**
   * Notes an expired value, which needs a decided tombstone before it is reported as missing.
   * Otherwise a proposal in flight or a slower clock could see the value again.
   */
  #noteExpiry(key: Uint8Array, record: StoredRecord): void {
    const { expiresAtMs, version } = record;
    if (expiresAtMs === undefined || expiresAtMs <= this.#passedEverywhereMs()) return;
    if (isDecidedExpiry(record) || effectiveView(record, this.#nowMs()) === 'found') return;
    if (this.#doubtful !== undefined && !record.tombstone) {
      this.#doubtful.add(byteText(key));
      return;
    }
    this.#expired.push({ key, expiresAtMs });
    this.#needsDecision = true;
    // The tombstone has the lowest writer, so it needs a later timestamp than the value.
    const highest = { ...highestOf(version.ms), logical: version.logical };
    this.#newest = higherOf(highest, this.#newest);
  }

  /** Requires a decision at or above `version`, unless the partition already has one. */
  #requireDecisionOf(version: Version): void {
    if (!isAheadOfVotes(version, this.#basis.quorumState)) return;
    this.#needsDecision = true;
    this.#newest = higherOf(version, this.#newest);
  }

  #liveOf(key: Uint8Array): StoredRecord | undefined {
    const record = this.recordOf(key);
    const atMs = record?.expiresAtMs === undefined ? 0 : this.#passedEverywhereMs();
    return record && effectiveView(record, atMs) === 'found' ? record : undefined;
  }

  /** A time that every clock has passed: the purge watermark, less the lead of the hybrid clock. */
  #passedEverywhereMs(): number {
    const { quorumState, nowMs } = this.#basis;
    return quorumState.watermarkMs - Math.max(0, nowMs - this.#nowMs());
  }

  #nowMs(): number {
    const { expiry } = this.#basis;
    return (this.#passedMs ??= this.#doubtful ? expiry.latestMs() : expiry.earliestMs());
  }

  #stateOf(key: Uint8Array, keysOnly: boolean): KeyState {
    const live = this.#liveOf(key);
    return {
      found: live !== undefined,
      value: keysOnly ? undefined : live?.value,
      version: live?.version ?? this.#tombstoneOf(key),
      expiresAtMs: live?.expiresAtMs,
    };
  }

  /** Replicas purge at different times, so a tombstone that one may have purged counts as purged. */
  #tombstoneOf(key: Uint8Array): Version | undefined {
    const record = this.recordOf(key);
    if (record === undefined) return undefined;
    const { purged } = this.#basis;
    const { version, expiresAtMs } = record;
    return isPurgeable({ version, expiresAtMs, tombstone: true }, purged) ? undefined : version;
  }

  #write(write: Write, issued: Version): Effect {
    const { id, hash, call } = write;
    const { nowMs, expiry } = this.#basis;
    const name = byteText(id);
    const known = this.#receipts.get(name);
    if (known !== undefined && (!isUserId(id) || expiry.earliestMs() < known.untilMs))
      return repeatOf(write, known);
    // The receipt of so old a request may be gone, so running it could apply it twice.
    if (call.ms + SERIAL_LIMITS.retryMs <= nowMs)
      return { kind: 'refused', error: tooOld(call.ms, nowMs) };
    const refusal = this.#refuseUnconfirmed(write);
    if (refusal !== undefined) return refusal;
    const counter = isAddition(write) ? this.#liveOf(write.writes[0]!.key) : undefined;
    const version = counter ? withOrigin(issued, originOf(counter.version)) : issued;
    const result =
      conditionsRefusal(
        write.conditions,
        (key) => this.#liveOf(key),
        (key) => this.#tombstoneOf(key),
      ) ?? this.#apply(write.writes, version);
    const untilMs = isUserId(id)
      ? expiry.latestMs() + SERIAL_LIMITS.userIdMs
      : call.ms + SERIAL_LIMITS.retryMs;
    const isRefused = result instanceof KvError;
    // A user's id always gets a receipt. A generated id needs one if the write applied, or if
    // another attempt may still run and must get the same refusal.
    if (isUserId(id) || (write.writes.length > 0 && (write.isRetry || !isRefused))) {
      const encoded = encodeResult(result, isUserId(id) ? call : undefined);
      const receipt = { id, version, hash, untilMs, result: encoded };
      this.#receipts.set(name, receipt);
      this.receipts.push(receipt);
      this.#needsDecision = true;
    }
    return isRefused
      ? { kind: 'refused', error: result }
      : { kind: 'written', version, sums: result, untilMs, isRepeat: false };
  }

  /** Applies all writes and returns their sums, or applies none. */
  #apply(writes: readonly TransactionWrite[], version: Version): readonly bigint[] | KvError {
    const sums: bigint[] = [];
    const contents: RecordContent[] = [];
    for (const write of writes) {
      if (write.kind === 'delete' || this.#hasPassed(write)) {
        contents.push({ version, tombstone: true, expiresAtMs: undefined, value: NO_VALUE });
        continue;
      }
      const expiresAtMs = this.#expiryOf(write);
      let value = write.kind === 'put' ? write.value : NO_VALUE;
      if (write.kind === 'add') {
        const sum = sumOf(write, this.#liveOf(write.key)?.value);
        if (sum instanceof KvError) return sum;
        sums.push(sum);
        value = utf8Encode(`${sum}`);
      }
      contents.push({
        version: write.originMs === undefined ? version : withOrigin(version, write.originMs),
        tombstone: false,
        expiresAtMs,
        value,
      });
    }
    for (const [at, { key }] of writes.entries()) this.#put(key, contents[at]!);
    return sums;
  }

  #put(key: Uint8Array, content: RecordContent): void {
    const record = makeRecord(this.#dataKey(key), content, transientBytes);
    const name = byteText(key);
    this.#records.set(name, record);
    this.#written.set(name, { key, value: record.encoded });
  }

  #hasPassed(write: TransactionWrite): boolean {
    const expiresAtMs = write.kind === 'put' ? write.expiresAtMs : undefined;
    return typeof expiresAtMs === 'number' && expiresAtMs <= this.#nowMs();
  }

  #expiryOf(write: Exclude<TransactionWrite, { kind: 'delete' }>): number | undefined {
    if (write.kind === 'put' && write.expiresAtMs !== undefined)
      return write.expiresAtMs === 'never' ? undefined : write.expiresAtMs;
    const ttlMs = this.#ttlOf(write);
    if (ttlMs !== undefined)
      return expiryOf(ttlMs, (this.#fromMs ??= this.#basis.expiry.latestMs()));
    return write.kind === 'add' ? this.#liveOf(write.key)?.expiresAtMs : undefined;
  }

  /** Returns the time to live that a write starts. A counter keeps its expiry by default. */
  #ttlOf(write: Exclude<TransactionWrite, { kind: 'delete' }>): number | undefined {
    if (write.kind === 'put' && write.expiresAtMs !== undefined) return undefined;
    const hasCounter = write.kind === 'add' && this.#liveOf(write.key) !== undefined;
    return write.ttlMs ?? (hasCounter ? undefined : this.#basis.defaultTtlMs);
  }

  #dataKey(key: Uint8Array): Uint8Array {
    const { namespace, token } = this.#basis.address;
    return encodeDataKey({ namespace, token, key });
  }
}

function repeatOf({ hash, call }: Write, receipt: Receipt): Effect {
  if (hash.hi !== receipt.hash.hi || hash.lo !== receipt.hash.lo) {
    const message =
      'the id was already used for a different request: repeat that request exactly, or choose a new id';
    return { kind: 'refused', error: new KvError('KV_ID_REUSED', message) };
  }
  const { result, isRepeat } = resultOf(receipt, call);
  if (result instanceof KvError) return { kind: 'refused', error: result };
  return {
    kind: 'written',
    version: receipt.version,
    sums: result,
    untilMs: receipt.untilMs,
    isRepeat,
  };
}

function tooOld(firstAttemptMs: number, nowMs: number): KvError {
  return new KvError(
    'KV_SUPERSEDED',
    `the request was first sent ${formatDuration(nowMs - firstAttemptMs)} ago, but retries are recognised for only ${formatDuration(SERIAL_LIMITS.retryMs)}; check the client's clock, and read the key before you write again`,
    // The cluster's clock can run seconds ahead, and a node rejects ids from the future.
    { supersededBy: highestOf(nowMs - SERIAL_LIMITS.retryMs / 10) },
  );
}
