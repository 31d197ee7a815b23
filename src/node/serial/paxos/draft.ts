import { KvError } from '../../../core/errors.js';
import { isAvailable } from '../../../core/features.js';
import { LIMITS } from '../../../core/limits.js';
import { isPurgeable, NO_CUT_OFFS, type CutOffs } from '../../../core/repair/cut-offs.js';
import {
  ballotAt,
  EXPIRY_WRITER,
  higherOf,
  isAbove,
  isAheadOfVotes,
  isDecidedExpiry,
  isSame,
  quorumStateOf,
  type QuorumState,
} from '../../../core/serial/paxos-rules.js';
import type { AttemptOutcome, FinalWrite, Intent } from '../../../core/serial/lock-table.js';
import type { KeyValue, PartitionState } from '../../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import { tokenOf } from '../../../core/ring/token.js';
import type { ClusterSettings } from '../../../core/settings.js';
import type { KeyState, PartitionSnapshot } from '../../../core/snapshot.js';
import {
  conditionsRefusal,
  sumOf,
  type Condition,
  type Transaction,
  type TransactionWrite,
} from '../../../core/transaction.js';
import { encodeDataKey } from '../../../core/version/data-key.js';
import { effectiveView, type ExpiryTimes } from '../../../core/version/expiry.js';
import { highestOf, unconfirmedClock } from '../../../core/version/hlc.js';
import { originOf, withOrigin } from '../../../core/version/origin.js';
import { decodeRecord, makeRecord } from '../../../core/version/record-codec.js';
import type { RecordContent, RecordHead, StoredRecord } from '../../../core/version/record.js';
import { expiryOf } from '../../../core/version/time-to-live.js';
import type { Version } from '../../../core/version/version.js';
import { assert } from '../../../stdx/assert.js';
import { byteText } from '../../../stdx/byte-text.js';
import { utf8Encode } from '../../../stdx/bytes.js';
import { transientBytes } from '../../../stdx/transient-bytes.js';
import {
  isAddition,
  isPutOff,
  keysReadBy,
  keysReadIn,
  type Command,
  type Effect,
  type Loan,
  type Write,
} from './commands.js';
import { changesOnResolve, finalRecords } from '../transactions/final-records.js';
import { LockTableDraft } from '../transactions/lock-table-draft.js';
import { locksOfCommand } from '../transactions/locks.js';
import { encodeResult, cancellationIn, isUserId } from '../receipts/receipts.js';
import { ReceiptDraft } from '../receipts/receipt-draft.js';
import { refusalOf, repeatOf, sumsAsGiven } from '../receipts/repeats.js';
import { RangeDraft, SCAN } from './range-draft.js';
import type { ScannedRange } from './range-read.js';

/** The replies of a quorum whose newest proposal is decided. */
export interface DraftBasis {
  readonly address: PartitionAddress;
  readonly settings: ClusterSettings;
  readonly defaultTtlMs: number | undefined;
  /** What some replica may have purged. */
  readonly purged: CutOffs;
  readonly keys: readonly Uint8Array[];
  /** The ranges that the batch reads, by their names. */
  readonly scanned?: ReadonlyMap<string, ScannedRange> | undefined;
  readonly states: readonly (PartitionState | undefined)[];
  readonly quorumState: QuorumState;
  /** The highest hybrid clock among the replies and the coordinator. It may be seconds ahead. */
  readonly nowMs: number;
  readonly expiry: ExpiryTimes;
}

const NO_VALUE = new Uint8Array(0);

/** Runs commands in order against a partition's decided state, and collects what they write. */
export class Draft {
  readonly receipts: ReceiptDraft;
  readonly #basis: DraftBasis;
  readonly #records = new Map<string, StoredRecord>();
  readonly #written = new Map<string, KeyValue>();
  /** The keys whose values have expired, and still need a decided tombstone. */
  readonly #expired: { readonly key: Uint8Array; readonly expiresAtMs: number }[] = [];
  readonly #ranges: RangeDraft | undefined;
  /** Set while the clock is unconfirmed: the keys whose values have expired by it. */
  readonly #doubtful: Set<string> | undefined;
  /** Undefined while the partition has no lock table, and no step has run. */
  #lockTable: LockTableDraft | undefined;
  readonly #atLeastMs: number;
  #newest: Version;
  #needsDecision: boolean;
  /** The clock is read once, so that the values of one transaction expire together. */
  #passedMs: number | undefined;
  #fromMs: number | undefined;

  /**
   * @param atLeastMs a time that another node's clock has passed
   * @throws KvError KV_CORRUPT if a record was damaged in transit
   */
  constructor(basis: DraftBasis, atLeastMs = 0) {
    const { keys, states, quorumState } = basis;
    this.#basis = basis;
    this.#atLeastMs = atLeastMs;
    this.receipts = new ReceiptDraft(basis, this);
    this.#lockTable = quorumState.lockTable && new LockTableDraft(quorumState.lockTable);
    this.#doubtful = basis.expiry.isUnconfirmed?.() === true ? new Set() : undefined;
    this.#newest = quorumState.version ?? ballotAt(0);
    this.#needsDecision = !quorumState.isAgreed;
    for (const state of states) if (state !== undefined) this.receipts.learn(state.receipts);
    if (quorumState.proposal !== undefined) this.receipts.learn(quorumState.proposal.receipts);
    this.#ranges = basis.scanned && this.#takeRanges(basis.scanned);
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
    return (
      this.#needsDecision || this.receipts.stored.length > 0 || this.#lockTable?.isChanged === true
    );
  }

  get partition(): Uint8Array {
    return this.#basis.address.partition;
  }

  get lockTable(): LockTableDraft {
    return (this.#lockTable ??= new LockTableDraft(undefined));
  }

  get ranges(): RangeDraft {
    assert(this.#ranges !== undefined, 'a ballot reads the ranges of its conditions');
    return this.#ranges;
  }

  /** The lock table to propose. */
  encodedLockTable(): Uint8Array | undefined {
    return this.#lockTable?.encode();
  }

  /** Whether the draft has compared an expiry with the clock. */
  get usesClock(): boolean {
    return this.#passedMs !== undefined;
  }

  /** Whether every node knows a feature. */
  has(feature: Parameters<typeof isAvailable>[1]): boolean {
    return isAvailable(this.#basis.settings, feature);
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

  /** Returns a draft of a borrowed partition. Its lender has judged expiry and purges already. */
  borrow({ partition, keys, entries, receipts }: Loan): Draft {
    const address = {
      namespace: this.#basis.address.namespace,
      token: tokenOf(partition),
      partition,
    };
    const empty = { keys: [], scanned: undefined, states: [], purged: NO_CUT_OFFS };
    const quorumState = quorumStateOf([], () => true);
    const draft = new Draft({ ...this.#basis, address, quorumState, ...empty }, this.#atLeastMs);
    for (const [at, { found, value = NO_VALUE, version, expiresAtMs }] of entries.entries())
      if (version !== undefined)
        draft.#put(keys[at]!, { version, tombstone: !found, expiresAtMs, value });
    draft.#written.clear();
    draft.receipts.learn(receipts);
    return draft;
  }

  /** Runs a command. A write gives `version` to its records. */
  run(command: Exclude<Command, { kind: 'step' }>, version: Version): Effect {
    if (command.kind === 'write') return this.#write(command, version);
    if (command.kind === 'settle') {
      this.#needsDecision = true;
      return { kind: 'settled' };
    }
    const by = this.#lockTable?.blockerOf(locksOfCommand(command, version));
    if (by !== undefined) return { kind: 'blocked', by };
    if (command.kind === 'scan')
      return { kind: 'scanned', scanned: this.#basis.scanned?.get(SCAN) };
    const refusal = this.refuseUnconfirmed(keysReadBy(command));
    if (refusal !== undefined) return refusal;
    if (command.kind === 'snapshot')
      return { kind: 'snapshot', snapshot: this.snapshotOf(command.keys, command.keysOnly) };
    const { key } = command;
    return { kind: 'read', record: this.recordOf(key), found: this.liveOf(key) !== undefined };
  }

  snapshotOf(keys: readonly Uint8Array[], keysOnly: boolean): PartitionSnapshot {
    const entries = keys.map((key) => this.#stateOf(key, keysOnly));
    const { defaultTtlMs, quorumState } = this.#basis;
    const nowMs = this.nowMs();
    // After the clocks were set back, the watermark is ahead of them, and would fail every WATCH.
    const purgedUntilMs = Math.max(
      0,
      Math.min(quorumState.watermarkMs, nowMs - LIMITS.clientTotalMs),
    );
    return { nowMs, defaultTtlMs, purgedUntilMs, entries };
  }

  /** Refuses a command that would start or end a lifetime by an unconfirmed clock. */
  refuseUnconfirmed(
    reads: readonly Uint8Array[],
    writes?: readonly TransactionWrite[],
    id?: Uint8Array,
  ): Effect | undefined {
    const doubtful = this.#doubtful;
    if (doubtful === undefined) return undefined;
    if (reads.some((key) => doubtful.has(byteText(key)))) return this.refuseToJudge();
    if (id !== undefined && isUserId(id)) return unconfirmed('cannot tell how long to keep the id');
    const isTimed = (write: TransactionWrite): boolean =>
      write.kind !== 'delete' && (this.#hasPassed(write) || this.#ttlOf(write) !== undefined);
    return writes?.some(isTimed) === true ? unconfirmed('cannot set an expiry') : undefined;
  }

  /** Refuses to compare an expiry with an unconfirmed clock. */
  refuseToJudge(): Effect | undefined {
    return this.#doubtful && unconfirmed('cannot tell whether a value has expired');
  }

  /** Returns the error of the first condition that does not hold. */
  refusalBy(conditions: readonly Condition[]): KvError | undefined {
    return conditionsRefusal(conditions, (key) => this.liveOf(key), {
      tombstoneOf: (key) => this.#tombstoneOf(key),
      liveIn: (range) => this.ranges.liveIn(range),
    });
  }

  /** Returns the effect of a command whose ranges this ballot cannot judge. */
  putOff(conditions: readonly Condition[]): Effect | undefined {
    if (this.#ranges === undefined) return undefined;
    const ranges = conditions.filter((one) => one.kind === 'range');
    return (
      (this.#doubtful &&
        this.refuseUnconfirmed(ranges.flatMap((one) => this.ranges.storedIn(one)))) ??
      (ranges.every((one) => this.ranges.canJudge(one)) ? undefined : { kind: 'again' })
    );
  }

  /** Returns the version for a lone addition, which keeps its counter's origin. */
  versionOfSum({ writes }: Transaction, issued: Version): Version {
    const counter = this.liveOf(writes[0]!.key);
    return counter ? withOrigin(issued, originOf(counter.version)) : issued;
  }

  /** Computes what a write stores. A time to live counts from `fromMs`, or else from now. */
  finalOf(
    write: TransactionWrite,
    fromMs?: number,
  ): (FinalWrite & { readonly sum: bigint | undefined }) | KvError {
    const { key, originMs } = write;
    const isAppend = write.kind === 'append' || undefined;
    if (write.kind === 'delete' || this.#hasPassed(write))
      return {
        key,
        value: undefined,
        expiresAtMs: undefined,
        hasTtl: false,
        originMs,
        isAppend,
        sum: undefined,
      };
    const expiresAtMs = this.#expiryOf(write, fromMs);
    const sum = write.kind === 'add' ? sumOf(write, this.liveOf(key)?.value) : undefined;
    if (sum instanceof KvError) return sum;
    const hasTtl =
      fromMs !== undefined && this.#ttlOf(write) !== undefined && this.has('commitTtls');
    const value = write.kind === 'add' ? utf8Encode(`${sum}`) : write.value;
    return { key, value, expiresAtMs, hasTtl, originMs, isAppend, sum };
  }

  apply(writes: readonly FinalWrite[], version: Version): void {
    for (const { key, record } of finalRecords(this.#basis.address, writes, version))
      this.#keep(key, record);
  }

  /** Removes an intent, and stores what its outcome has for this partition. @throws KvError KV_CORRUPT */
  resolve(intent: Intent, outcome: AttemptOutcome | undefined): void {
    const { records, receipts } = changesOnResolve(this.#basis.address, intent, outcome);
    this.lockTable.removeIntent(intent);
    for (const receipt of receipts) this.receipts.store(receipt);
    for (const { key, value } of records) this.#keep(key, decoded(this.#dataKey(key), value));
  }

  #takeRanges(scanned: ReadonlyMap<string, ScannedRange>): RangeDraft {
    for (const { newest } of scanned.values()) if (newest) this.#requireDecisionOf(newest);
    return new RangeDraft(scanned, {
      written: this.#written,
      liveOf: (key) => this.liveOf(key),
      isLive: (record) => this.#isLive(record),
      noteExpiry: (key, record, isInTheWay) => this.#noteExpiry(key, record, isInTheWay),
    });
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
        const record = decoded(dataKey, copy);
        if (isAbove(record.version, winner?.version)) winner = record;
      } else if (copy !== undefined) digest = higherOf(copy, digest);
    }
    if (digest !== undefined && isAbove(digest, winner?.version)) this.#needsDecision = true;
    if (winner === undefined) return;
    this.#records.set(byteText(key), winner);
    // Repair can deliver a record ahead of the rest of its decision, and a read must not show half
    // of a transaction.
    if (!isSame(winner.version, this.#basis.quorumState.version))
      this.#requireDecisionOf(winner.version);
    this.#noteExpiry(key, winner);
  }

  /**
   * Notes an expired value, which needs a decided tombstone before it is reported as missing.
   * Otherwise a proposal in flight or a slower clock could see the value again. Returns whether this
   * ballot writes that tombstone.
   */
  #noteExpiry(key: Uint8Array, record: RecordHead, isInTheWay = false): boolean {
    const { expiresAtMs, version } = record;
    if (expiresAtMs === undefined) return false;
    if (!isInTheWay && expiresAtMs <= this.#passedEverywhereMs()) return false;
    if (isDecidedExpiry(record) || effectiveView(record, this.nowMs()) === 'found') return false;
    if (this.#doubtful !== undefined && !record.tombstone) {
      this.#doubtful.add(byteText(key));
      return false;
    }
    if (this.#lockTable?.delaysExpiry(key) === true) return false;
    this.#expired.push({ key, expiresAtMs });
    this.#needsDecision = true;
    // The tombstone has the lowest writer, so it needs a later timestamp than the value.
    const highest = { ...highestOf(version.ms), logical: version.logical };
    this.#newest = higherOf(highest, this.#newest);
    return true;
  }

  /** Requires a decision at or above `version`, unless the partition already has one. */
  #requireDecisionOf(version: Version): void {
    const { place, watermarkMs } = this.#basis.quorumState;
    if (!isAheadOfVotes(version, { version: place, watermarkMs })) return;
    this.#needsDecision = true;
    this.#newest = higherOf(version, this.#newest);
  }

  liveOf(key: Uint8Array): StoredRecord | undefined {
    const record = this.recordOf(key);
    return record && this.#isLive(record) ? record : undefined;
  }

  #isLive(record: RecordHead): boolean {
    const atMs = record.expiresAtMs === undefined ? 0 : this.#passedEverywhereMs();
    return effectiveView(record, atMs) === 'found';
  }

  /** A time that every clock has passed: the purge watermark, less the lead of the hybrid clock. */
  #passedEverywhereMs(): number {
    const { quorumState, nowMs } = this.#basis;
    return quorumState.watermarkMs - Math.max(0, nowMs - this.nowMs());
  }

  nowMs(): number {
    const { expiry } = this.#basis;
    this.#passedMs ??= this.#doubtful ? expiry.latestMs() : expiry.earliestMs();
    return Math.max(this.#passedMs, this.#atLeastMs);
  }

  /** The time from which lifetimes count. */
  latestMs(): number {
    return (this.#fromMs ??= this.#basis.expiry.latestMs());
  }

  #stateOf(key: Uint8Array, keysOnly: boolean): KeyState {
    const live = this.liveOf(key);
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
    const effect = this.#runWrite(write, issued);
    if (!isPutOff(effect)) this.#lockTable?.endTurn(write.turn);
    return effect;
  }

  #runWrite(write: Write, issued: Version): Effect {
    const { id, writes } = write;
    const known = this.receipts.find(id, write);
    if (known !== undefined) return repeatOf(write, known);
    const locks = this.#lockTable === undefined ? [] : locksOfCommand(write, issued);
    const intent = this.#lockTable?.blockerOf(locks);
    if (intent !== undefined) return { kind: 'blocked', by: intent };
    const refusal =
      this.receipts.refuseTooOld(write.firstVersion) ??
      (this.#doubtful && this.refuseUnconfirmed(keysReadIn(write), writes, id)) ??
      this.putOff(write.conditions);
    if (refusal !== undefined) return refusal;
    const version = isAddition(write) ? this.versionOfSum(write, issued) : issued;
    const sums: bigint[] = [];
    const finals = this.refusalBy(write.conditions) ?? this.#finalsOf(writes, sums);
    const isRefused = finals instanceof KvError;
    if (!isRefused) {
      const reserved = this.#lockTable?.reservationOf(locks, write.turn);
      if (reserved !== undefined) return { kind: 'blocked', by: reserved };
      this.apply(finals, version);
    }
    const result = encodeResult(isRefused ? finals : sums);
    const receipt = this.receipts.neededBy(write, {
      version,
      result,
      hasWrites: writes.length > 0,
    });
    if (receipt !== undefined) this.receipts.store(receipt);
    if (isRefused) return refusalOf(write, finals);
    const untilMs =
      receipt === undefined || cancellationIn(receipt) !== undefined ? 0 : receipt.untilMs;
    return { kind: 'written', version, sums: sumsAsGiven(write, sums), untilMs, isRepeat: false };
  }

  #finalsOf(writes: readonly TransactionWrite[], sums: bigint[]): readonly FinalWrite[] | KvError {
    const finals: FinalWrite[] = [];
    for (const write of writes) {
      const final = this.finalOf(write);
      if (final instanceof KvError) return final;
      if (final.sum !== undefined) sums.push(final.sum);
      finals.push(final);
    }
    return finals;
  }

  #put(key: Uint8Array, content: RecordContent): void {
    this.#keep(key, makeRecord(this.#dataKey(key), content, transientBytes));
  }

  #keep(key: Uint8Array, record: StoredRecord): void {
    const name = byteText(key);
    this.#records.set(name, record);
    this.#written.set(name, { key, value: record.encoded });
  }

  #hasPassed(write: TransactionWrite): boolean {
    const expiresAtMs = 'expiresAtMs' in write ? write.expiresAtMs : undefined;
    return typeof expiresAtMs === 'number' && expiresAtMs <= this.nowMs();
  }

  #expiryOf(
    write: Exclude<TransactionWrite, { kind: 'delete' }>,
    fromMs: number | undefined,
  ): number | undefined {
    if (write.kind !== 'add' && write.expiresAtMs !== undefined)
      return write.expiresAtMs === 'never' ? undefined : write.expiresAtMs;
    const ttlMs = this.#ttlOf(write);
    if (ttlMs !== undefined) return expiryOf(ttlMs, fromMs ?? this.latestMs());
    return write.kind === 'add' ? this.liveOf(write.key)?.expiresAtMs : undefined;
  }

  /** Returns the time to live that a write starts. A counter keeps its expiry by default. */
  #ttlOf(write: Exclude<TransactionWrite, { kind: 'delete' }>): number | undefined {
    if (write.kind !== 'add' && write.expiresAtMs !== undefined) return undefined;
    const hasCounter = write.kind === 'add' && this.liveOf(write.key) !== undefined;
    return write.ttlMs ?? (hasCounter ? undefined : this.#basis.defaultTtlMs);
  }

  #dataKey(key: Uint8Array): Uint8Array {
    const { namespace, token } = this.#basis.address;
    return encodeDataKey({ namespace, token, key });
  }
}

/** @throws KvError KV_CORRUPT */
function decoded(dataKey: Uint8Array, bytes: Uint8Array): StoredRecord {
  const record = decodeRecord(dataKey, bytes);
  if (typeof record !== 'string') return record;
  throw new KvError('KV_CORRUPT', 'a received record failed its checksum');
}

function unconfirmed(what: string): Effect {
  return { kind: 'refused', error: unconfirmedClock(what) };
}
