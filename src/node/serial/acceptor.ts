import { expected, KvError } from '../../core/errors.js';
import {
  afterCommit,
  assertAcceptorAdvances,
  higherOf,
  highestBallot,
  isAbove,
  isSame,
  predecessorOf,
} from '../../core/serial/paxos-rules.js';
import {
  replyBodyBytes,
  proposalBytes,
  type OpenProposal,
  type PartitionPage,
  type PartitionRequest,
  type PartitionRange,
  type PartitionState,
  type Proposal,
  type Receipt,
  type SerialReplyBody,
  type Vote,
} from '../../core/serial/serial-messages.js';
import {
  decodeHead,
  decodeOpen,
  decodeReceipt,
  decodeStateKey,
  encodeHead,
  encodeOpen,
  encodeReceipt,
  OPEN_KEYS,
  STATE_KEYS,
  STATE_KIND,
  stateKey,
  type Head,
  type PartitionAddress,
} from '../../core/serial/state-format.js';
import { highestOf } from '../../core/version/hlc.js';
import { isTombstoneRecord, versionOfRecord } from '../../core/version/record-codec.js';
import type { Version } from '../../core/version/version.js';
import type { BatchOperation } from '../../env/storage.js';
import { assert } from '../../stdx/assert.js';
import { hex32 } from '../../stdx/bytes.js';
import { formatSize } from '../../stdx/size.js';
import {
  takeEntries,
  type DecidedRecord,
  type DiskReserve,
  type DurableHlc,
  type SpaceUse,
  type Store,
  type SystemWrite,
} from '../../store/api/access.js';
import type { ContextParts } from '../services.js';
import type { BallotGate } from './ballot-gate.js';
import type { Lane, Lanes } from './lanes.js';
import type { ReceiptFilter } from './receipt-filter.js';
import { isDamaged } from './receipts.js';
import { SERIAL_LIMITS } from './serial-limits.js';
import { verifyRecords, type StateStore } from './state-store.js';

export interface AcceptorParts extends ContextParts<'clock' | 'events'> {
  readonly hlc: Pick<DurableHlc, 'observe' | 'read' | 'isReserved'>;
  readonly store: Pick<Store, 'scan' | 'sequence'>;
  readonly reserve: Pick<DiskReserve, 'refuse'>;
  readonly state: StateStore;
  readonly lanes: Lanes;
  readonly gate: BallotGate;
  readonly filter: ReceiptFilter;
  readonly readRange: (address: PartitionAddress, range: PartitionRange) => Promise<PartitionPage>;
  readonly isOwned: (address: PartitionAddress) => boolean;
}

type RequestOf<K extends PartitionRequest['kind']> = Extract<PartitionRequest, { kind: K }>;

const DONE: SerialReplyBody = { kind: 'done' };
const LACKS: SerialReplyBody = { kind: 'lacks' };
const NOTHING_READ: StepReads = { copies: [], receipts: [] };
const NO_IDS: readonly Uint8Array[] = [];

/** Receives the reply to a step, exactly once and possibly at once. */
export type OnReply = (reply: SerialReplyBody | KvError) => void;

/** What a reply to `inspect` or `prepare` needs from the store. */
type StepReads = Pick<PartitionState, 'copies' | 'receipts' | 'page'>;

/** A decided change. Submit its write before any await, and call `applied` when it is durable. */
interface Change {
  readonly kind: 'change';
  readonly write: SystemWrite;
  readonly applied: () => SerialReplyBody;
}

/** The acceptor and learner of every partition. Callers hold the lane's turn. Methods throw KvError. */
export class Acceptor {
  readonly #parts: AcceptorParts;
  #opening: Promise<void> | undefined;
  #isOpen = false;

  constructor(parts: AcceptorParts) {
    this.#parts = parts;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Loads all open proposals, once. They stay in memory, so no request has to read them. */
  async open(): Promise<void> {
    try {
      await (this.#opening ??= this.#loadOpen());
      this.#isOpen = true;
    } catch (error) {
      this.#opening = undefined;
      throw error;
    }
  }

  /** Calls `done` instead of throwing. A step that needs no read is decided without an await. */
  handle(lane: Lane, request: PartitionRequest, done: OnReply): void {
    const fail = (error: unknown): void => {
      done(expected(error));
    };
    if (request.kind === 'fetch') {
      void this.#fetch(lane, request.version).then(done, fail);
      return;
    }
    const reading = this.#read(lane, request);
    if (reading === undefined) this.#carryOut(this.#decide(lane, request, NOTHING_READ), done);
    else
      void reading.then((read) => {
        this.#carryOut(this.#decide(lane, request, read), done);
      }, fail);
  }

  /** Reads a lane's head from the store. */
  async load(lane: Lane): Promise<Head | undefined> {
    const key = stateKey(STATE_KIND.head, lane.address);
    const value = await this.#parts.state.get(key);
    const head = value instanceof Uint8Array ? decodeHead(key, value) : undefined;
    lane.head = head && { ballot: head.ballot, version: head.version };
    lane.isLoaded = true;
    if (value !== undefined && head === undefined) this.#noteDamage(lane);
    return head;
  }

  /** Takes over another owner's head, unless this replica lacks the records that it stands for. */
  async adopt(lane: Lane, head: Head): Promise<void> {
    const { ballot, version } = head;
    if (!lane.isLoaded) await this.load(lane);
    const commit = {
      kind: 'commit',
      ballot,
      version,
      proposal: undefined,
      isNeeded: false,
    } as const;
    if ((await this.#storeChange(this.#commit(lane, commit))).kind === 'done') return;
    const copies = await Promise.all(
      head.written.map(({ key }) => this.#parts.state.copyOf(lane.address, key, false)),
    );
    const isHeld = copies.every(
      (copy, at) => !(copy instanceof Uint8Array) && !isAbove(head.written[at]!.version, copy),
    );
    if (isHeld && isAbove(version, lane.damagedBelow))
      await this.#storeChange(this.#learn(lane, head, []));
  }

  /** Removes a head at or below the purge watermark. */
  async purge(lane: Lane): Promise<void> {
    const { state } = this.#parts;
    const head = await this.load(lane);
    if (
      head === undefined ||
      lane.open !== undefined ||
      head.ballot.ms > state.watermarkOf(lane.address)
    )
      return;
    await state.write({
      operations: [{ type: 'del', key: stateKey(STATE_KIND.head, lane.address) }],
      priority: 'background',
    });
    lane.head = undefined;
  }

  async #loadOpen(): Promise<void> {
    const { store, lanes, clock, isOwned, filter } = this.#parts;
    // A store without Paxos state has no receipts. In any other, the first receipt sweep completes
    // the filter.
    if ((await takeEntries(store, { ...STATE_KEYS, limit: 1 })).length === 0) filter.complete();
    for await (const { key, value } of store.scan(OPEN_KEYS)) {
      const address = decodeStateKey(key);
      if (address === undefined || !isOwned(address)) continue;
      const lane = lanes.of(address);
      const open = decodeOpen(key, value);
      if (open === undefined) this.#noteDamage(lane);
      else lanes.update(lane, { head: undefined, open }, clock.monotonicMs());
    }
  }

  #decide(
    lane: Lane,
    request: RequestOf<'inspect' | 'prepare' | 'accept' | 'commit'>,
    read: StepReads,
  ): SerialReplyBody | Change | KvError {
    try {
      if (request.kind === 'accept') return this.#accept(lane, request);
      if (request.kind === 'commit') return this.#commit(lane, request);
      return this.#reportState(lane, request, read);
    } catch (error) {
      return expected(error);
    }
  }

  #carryOut(decided: SerialReplyBody | Change | KvError, done: OnReply): void {
    if (decided instanceof KvError || decided.kind !== 'change') done(decided);
    else
      this.#parts.state.submit(decided.write, (error) => {
        done(error ?? decided.applied());
      });
  }

  async #storeChange(decided: SerialReplyBody | Change): Promise<SerialReplyBody> {
    if (decided.kind !== 'change') return decided;
    await this.#parts.state.write(decided.write);
    return decided.applied();
  }

  /** Loads the lane and reads what a step asks for. Returns undefined if there is nothing to read. */
  #read(
    lane: Lane,
    request: RequestOf<'inspect' | 'prepare' | 'accept' | 'commit'>,
  ): Promise<StepReads> | undefined {
    if (request.kind === 'accept' || request.kind === 'commit')
      return lane.isLoaded ? undefined : this.load(lane).then(() => NOTHING_READ);
    const { filter } = this.#parts;
    const isPrepare = request.kind === 'prepare';
    const ids = isPrepare ? request.ids.filter((id) => !filter.isAbsent(id)) : NO_IDS;
    const { keys, range } = request;
    if (lane.isLoaded && keys.length + ids.length === 0 && range === undefined) return undefined;
    return this.#readAll(lane, {
      keys,
      ids,
      range,
      wantsValues: isPrepare || request.wantsValues,
    });
  }

  async #readAll(
    lane: Lane,
    {
      keys,
      ids,
      range,
      wantsValues,
    }: Omit<RequestOf<'inspect'>, 'kind'> & Pick<RequestOf<'prepare'>, 'ids'>,
  ): Promise<StepReads> {
    const { address } = lane;
    const reads: Promise<unknown>[] = lane.isLoaded ? [] : [this.load(lane)];
    const copies: PartitionState['copies'][number][] = [];
    const receipts: Receipt[] = [];
    if (keys.length > 0)
      reads.push(this.#readCopies(address, keys, wantsValues).then((read) => copies.push(...read)));
    for (const id of ids) reads.push(this.#findReceipt(address, id, receipts));
    let page: PartitionPage | undefined;
    if (range !== undefined)
      reads.push(this.#parts.readRange(address, range).then((read) => (page = read)));
    // Wait even after a failure: a load that outlived its turn could overwrite a newer head.
    for (const read of await Promise.allSettled(reads))
      if (read.status === 'rejected') throw read.reason;
    return { copies, receipts, page };
  }

  #reportState(
    lane: Lane,
    request: RequestOf<'inspect' | 'prepare'>,
    { copies, receipts, page }: StepReads,
  ): SerialReplyBody {
    const { state, gate } = this.#parts;
    const { address } = lane;
    const isPrepare = request.kind === 'prepare';
    // A full disk refuses a write at its prepare. Otherwise one replica with room could accept the
    // write, and the full ones would have to finish it.
    if (isPrepare && request.ids.length > 0)
      this.#requireSpace(request.onlyDeletes === true ? 'delete' : 'write', 0);
    this.#refuseDamaged(lane, request);
    const { head, open } = lane;
    const reply: PartitionState = {
      kind: 'state',
      head,
      open,
      watermarkMs: state.watermarkOf(address),
      copies,
      receipts,
      page,
    };
    checkSize(replyBodyBytes(reply) - proposalBytes(open?.proposal));
    if (!isPrepare) return reply;
    gate.admit(request.ballot);
    const rejection = this.#rejectionOf(lane, request.ballot);
    if (rejection !== undefined) return rejection;
    this.#assertMayVote(lane, request.ballot);
    lane.promised = request.ballot;
    if (request.onlyDeletes === true) lane.freeing = request.ballot;
    return reply;
  }

  /** Reads a few keys at a time, so that a small request cannot load far more than a reply holds. */
  async #readCopies(
    address: PartitionAddress,
    keys: readonly Uint8Array[],
    wantsValues: boolean,
  ): Promise<PartitionState['copies']> {
    const copies: PartitionState['copies'][number][] = [];
    let bytes = 0;
    while (copies.length < keys.length) {
      const some = keys.slice(copies.length, copies.length + SERIAL_LIMITS.readKeys);
      for (const copy of await Promise.all(
        some.map((key) => this.#parts.state.copyOf(address, key, wantsValues)),
      )) {
        copies.push(copy);
        if (copy instanceof Uint8Array) bytes += copy.length;
      }
      checkSize(bytes);
    }
    return copies;
  }

  async #findReceipt(address: PartitionAddress, id: Uint8Array, found: Receipt[]): Promise<void> {
    const key = stateKey(STATE_KIND.receipt, address, id);
    const value = await this.#parts.state.get(key);
    if (value === undefined) return;
    const receipt = value === 'unreadable' ? undefined : decodeReceipt(key, value);
    if (receipt === undefined || isDamaged(receipt))
      throw new KvError('KV_CORRUPT', 'the stored result of this id is unreadable');
    found.push(receipt);
  }

  /**
   * Rejects a ballot below the lane's promise, its vote or the gate's fence. An equal ballot
   * passes: ballots are unique, so it comes from the same proposer.
   */
  #rejectionOf(lane: Lane, ballot: Version): SerialReplyBody | undefined {
    const lowest = this.#parts.gate.lowest(lane.address.token);
    const highest = highestBallot(lane, higherOf(lane.promised, lowest));
    return isAbove(highest, ballot) ? { kind: 'rejected', ballot: highest } : undefined;
  }

  #assertMayVote({ isLoaded, promised }: Lane, ballot: Version): void {
    assert(isLoaded, 'a replica reads its earlier votes before it votes');
    assert(!isAbove(promised, ballot), 'a ballot of a partition breaks no promise');
    assert(this.#parts.hlc.isReserved(ballot), 'a restart cannot forget a promise');
  }

  #accept(lane: Lane, open: RequestOf<'accept'>): SerialReplyBody | Change {
    const { store, lanes, gate, clock } = this.#parts;
    const { address } = lane;
    const { ballot, proposal } = open;
    this.#refuseDamaged(lane, open);
    gate.admit(ballot);
    const rejection = this.#rejectionOf(lane, ballot);
    if (rejection !== undefined) return rejection;
    if (isSame(ballot, lane.open?.ballot) || isSame(ballot, lane.head?.ballot))
      return { kind: 'accepted', sequence: store.sequence() };
    this.#refuseWhenFull(lane, open);
    const before = predecessorOf(lane, proposal);
    if (before === 'lacks') return LACKS;
    const openRecords = verifyRecords(address, proposal.records);
    let { head } = lane;
    let operations: BatchOperation[] = [];
    if (before !== undefined) {
      head = { ballot: higherOf(before.version, head?.ballot), version: before.version };
      operations = commitOperations(this.#parts.filter, address, headOf(head, before));
    }
    const next = { head, open: { ballot, proposal } };
    this.#assertMayVote(lane, ballot);
    assertAcceptorAdvances(lane, next);
    const key = stateKey(STATE_KIND.open, address);
    operations.push({ type: 'put', key, value: encodeOpen(key, open) });
    return {
      kind: 'change',
      write: { operations, priority: 'live', records: before && recordsOf(lane, before) },
      applied: () => {
        lanes.update(lane, next, clock.monotonicMs());
        if (lane.open?.proposal === proposal) lane.openRecords = openRecords;
        return { kind: 'accepted', sequence: store.sequence() };
      },
    };
  }

  /**
   * Refuses a new write if the disk or the memory for open proposals is full. An empty proposal,
   * and one that is being finished, always pass, because reads depend on them.
   */
  #refuseWhenFull({ freeing }: Lane, { ballot, proposal }: OpenProposal): void {
    if (proposal.receipts.length === 0 || !isSame(ballot, proposal.version)) return;
    // The log holds the proposal and then its records.
    this.#requireSpace(
      isSame(ballot, freeing) ? 'delete' : useOf(proposal),
      2 * proposalBytes(proposal),
    );
    if (this.#parts.lanes.openBytes > SERIAL_LIMITS.openBytes)
      throw new KvError('KV_OVERLOADED', 'too many proposals are waiting for their commits');
  }

  #requireSpace(use: SpaceUse, bytes: number): void {
    const refusal = this.#parts.reserve.refuse(use, bytes);
    if (refusal !== undefined) throw refusal;
  }

  #commit(lane: Lane, commit: RequestOf<'commit'>): SerialReplyBody | Change {
    const { version } = commit;
    if (afterCommit(lane, commit) !== undefined) {
      const proposal = isSame(lane.open?.proposal.version, version)
        ? lane.open?.proposal
        : commit.proposal;
      if (proposal === undefined) return LACKS;
      // A decision from before the damage would replace the unreadable head, and the next start
      // would not know that votes are missing.
      if (!isAbove(version, lane.damagedBelow) && commit.isUnanimous !== true) return LACKS;
      if (proposal !== lane.open?.proposal && !commit.isNeeded && proposal.records.length > 0)
        this.#requireSpace(useOf(proposal), proposalBytes(proposal));
      return this.#learn(lane, headOf(commit, proposal), recordsOf(lane, proposal));
    }
    // A replica that accepted the proposal has normally committed it with its successor.
    return commit.proposal === undefined || isSame(lane.head?.version, version) ? DONE : LACKS;
  }

  #learn(
    lane: Lane,
    { ballot, version, receipts, written }: Head,
    records: readonly DecidedRecord[],
  ): SerialReplyBody | Change {
    const { lanes, hlc, clock } = this.#parts;
    const { address, damagedBelow } = lane;
    const next = afterCommit(lane, { ballot, version });
    // Only a decision that started after the damage makes the unreadable votes obsolete.
    const isHealed = damagedBelow !== undefined && isAbove(version, damagedBelow);
    if (next === undefined) return DONE;
    assertAcceptorAdvances(lane, next);
    const operations = commitOperations(this.#parts.filter, address, {
      ballot: next.head.ballot,
      version,
      receipts,
      written,
    });
    if (next.open === undefined && (lane.open !== undefined || isHealed))
      operations.push({ type: 'del', key: stateKey(STATE_KIND.open, address) });
    return {
      kind: 'change',
      write: { operations, priority: 'live', records },
      applied: () => {
        hlc.observe(ballot);
        if (isHealed) lane.damagedBelow = undefined;
        lanes.update(lane, next, clock.monotonicMs());
        return DONE;
      },
    };
  }

  /** Rebuilds a committed decision. A record that repair has replaced is newer and also decided. */
  async #fetch(lane: Lane, version: Version): Promise<SerialReplyBody> {
    const head = await this.load(lane);
    if (head === undefined || !isSame(head.version, version)) return LACKS;
    const copies = await Promise.all(
      head.written.map(({ key }) => this.#parts.state.copyOf(lane.address, key, true)),
    );
    const records = copies.flatMap((value, at) =>
      value instanceof Uint8Array ? [{ key: head.written[at]!.key, value }] : [],
    );
    const proposal = { version, after: undefined, receipts: head.receipts, records };
    checkSize(proposalBytes(proposal));
    return { kind: 'decision', proposal };
  }

  #noteDamage(lane: Lane): void {
    if (lane.damagedBelow !== undefined) return;
    const { hlc, lanes, events } = this.#parts;
    const { namespace, token } = lane.address;
    lane.damagedBelow = highestOf(hlc.read().ms);
    lane.promised = higherOf(lane.promised, lane.damagedBelow);
    lanes.update(lane, lane, -Infinity);
    const message = `the Paxos state of a partition is corrupt (namespace ${namespace}, token ${hex32(token)}) and will be replaced; check the disk`;
    events.emit({ kind: 'store', severity: 'bad', message });
  }

  #refuseDamaged({ damagedBelow }: Lane, { isUnanimous }: PartitionRequest): void {
    if (damagedBelow !== undefined && isUnanimous !== true)
      throw new KvError('KV_CORRUPT', 'the Paxos state of the partition is unreadable');
  }
}

function useOf({ records }: Proposal): SpaceUse {
  return records.every(({ value }) => isTombstoneRecord(value)) ? 'delete' : 'write';
}

function headOf({ ballot, version }: Vote, { receipts, records }: Proposal): Head {
  return {
    ballot,
    version,
    receipts,
    written: records.map(({ key, value }) => ({ key, version: versionOfRecord(value) })),
  };
}

function recordsOf(lane: Lane, proposal: Proposal): readonly DecidedRecord[] {
  const known = proposal === lane.open?.proposal ? lane.openRecords : undefined;
  return known ?? verifyRecords(lane.address, proposal.records);
}

function commitOperations(
  filter: ReceiptFilter,
  address: PartitionAddress,
  head: Head,
): BatchOperation[] {
  const headKey = stateKey(STATE_KIND.head, address);
  const operations: BatchOperation[] = [
    { type: 'put', key: headKey, value: encodeHead(headKey, head) },
  ];
  for (const receipt of head.receipts) {
    const key = stateKey(STATE_KIND.receipt, address, receipt.id);
    operations.push({
      type: 'put',
      key,
      value: encodeReceipt(key, receipt),
      isNew: filter.isAbsent(receipt.id),
    });
    filter.noteWritten(receipt.id);
  }
  return operations;
}

function checkSize(bytes: number): void {
  if (bytes > SERIAL_LIMITS.readBytes)
    throw new KvError(
      'KV_VALUE_TOO_LARGE',
      `a transaction can read at most ${formatSize(SERIAL_LIMITS.readBytes)}, but its keys hold at least ${formatSize(bytes)}; use fewer conditions`,
    );
}
