import { expected, KvError } from '../../core/errors.js';
import {
  afterCommit,
  assertAcceptorAdvances,
  confirms,
  higherOf,
  highestBallot,
  isAbove,
  isSame,
  predecessorOf,
} from '../../core/serial/paxos-rules.js';
import {
  replyBodyBytes,
  proposalBytes,
  type PartitionRequest,
  type PartitionState,
  type Proposal,
  type SerialReplyBody,
  type Vote,
} from '../../core/serial/serial-messages.js';
import {
  decodeHead,
  decodeOpen,
  decodeStateKey,
  OPEN_KEYS,
  PENDING_KEYS,
  STATE_KEYS,
  STATE_KIND,
  stateKey,
  type Head,
  type PartitionAddress,
} from '../../core/serial/state-format.js';
import { highestOf } from '../../core/version/hlc.js';
import { isTombstoneRecord } from '../../core/version/record-codec.js';
import type { Version } from '../../core/version/version.js';
import { assert } from '../../stdx/assert.js';
import { byteText } from '../../stdx/byte-text.js';
import { hex32 } from '../../stdx/bytes.js';
import { whenReady, type Eventually } from '../../stdx/eventually.js';
import {
  takeEntries,
  type DiskReserve,
  type DurableHlc,
  type SpaceUse,
  type Store,
} from '../../store/api/access.js';
import type { ContextParts } from '../services.js';
import type { BallotGate } from './ballot-gate.js';
import type { CommitQueue } from './commit-queue.js';
import { LaneWrite, type LaneWriteParts } from './lane-write.js';
import type { Lane, Lanes } from './lanes.js';
import { damagedReceipt, keptBy, LOST_IDS, NO_RECEIPTS } from './receipts.js';
import { SERIAL_LIMITS } from './serial-limits.js';
import {
  checkSize,
  readStep,
  receiptsFor,
  type StepReadParts,
  type StepReads,
} from './step-reads.js';

export interface AcceptorParts
  extends ContextParts<'clock' | 'events'>, StepReadParts, LaneWriteParts {
  readonly hlc: Pick<DurableHlc, 'observe' | 'read' | 'ownMs' | 'isReserved'>;
  readonly store: Pick<Store, 'scan' | 'sequence'>;
  readonly reserve: Pick<DiskReserve, 'refuse'>;
  readonly lanes: Lanes;
  readonly gate: BallotGate;
  /** The commits that wait for the next sync. */
  readonly parked: Pick<CommitQueue, 'flush'>;
  readonly isOwned: (address: PartitionAddress) => boolean;
}

type RequestOf<K extends PartitionRequest['kind']> = Extract<PartitionRequest, { kind: K }>;

const DONE: SerialReplyBody = { kind: 'done' };
const LACKS: SerialReplyBody = { kind: 'lacks' };
const DIFFERS: SerialReplyBody = { kind: 'differs' };

/** Receives the reply to a step, exactly once and possibly at once. */
export type OnReply = (reply: SerialReplyBody | KvError) => void;

/** A decided change. Submit its write before any await, and call `applied` when it is durable. */
interface Change {
  readonly kind: 'change';
  readonly write: LaneWrite;
  readonly applied: () => SerialReplyBody;
  /** Decides the rest of the step, which then gives the reply. */
  readonly next?: () => SerialReplyBody | Change | KvError;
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

  /** Loads all open proposals and ledgers, once. They stay in memory, so no request has to read them. */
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
    // Only an inspection neither needs nor replaces the receipts that the head keeps.
    const isLoaded = request.kind === 'inspect' ? lane.isLoaded : lane.kept !== undefined;
    const load = isLoaded ? undefined : () => this.load(lane, request.kind !== 'inspect');
    const reading = readStep(this.#parts, { address: lane.address, load }, request);
    if (!(reading instanceof Promise)) this.#carryOut(this.#decide(lane, request, reading), done);
    else
      void reading.then((read) => {
        this.#carryOut(this.#decide(lane, request, read), done);
      }, fail);
  }

  /** Reads a lane's head from the store. */
  load(lane: Lane, forWrite = false): Eventually<Head | undefined> {
    const key = stateKey(STATE_KIND.head, lane.address);
    return whenReady(this.#parts.state.get(key, forWrite), (value) => {
      const head = value instanceof Uint8Array ? decodeHead(key, value) : undefined;
      lane.head = head && { ballot: head.ballot, version: head.version };
      lane.kept = head === undefined ? NO_RECEIPTS : keptBy(head);
      lane.isLoaded = true;
      this.#parts.lanes.setLedger(lane, head?.ledger);
      if (value !== undefined && head === undefined) this.#noteLostHead(lane);
      return head;
    });
  }

  /** Takes over another owner's head, unless this replica lacks the records that it stands for. */
  async adopt(lane: Lane, head: Head): Promise<void> {
    const { ballot, version } = head;
    if (lane.kept === undefined) await this.load(lane);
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
      await this.#storeChange(this.#learn(lane, head, (write, vote) => write.adopt(vote, head)));
  }

  /** Removes a head at or below the purge watermark. */
  async purge(lane: Lane): Promise<void> {
    const { state } = this.#parts;
    const head = await this.load(lane);
    if (
      head === undefined ||
      lane.open !== undefined ||
      head.ledger !== undefined ||
      head.ballot.ms > state.watermarkOf(lane.address)
    )
      return;
    const write = new LaneWrite(this.#parts, lane);
    write.removeHead();
    // A receipt has live priority, so that no commit overtakes it.
    const { operations } = write;
    await state.write({ operations, priority: operations.length > 1 ? 'live' : 'background' });
    write.applied();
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
      else lanes.update(lane, { head: undefined, open, ledger: undefined }, clock.monotonicMs());
    }
    for await (const { key } of store.scan(PENDING_KEYS)) {
      const address = decodeStateKey(key);
      if (address !== undefined && isOwned(address)) await this.load(lanes.of(address));
    }
  }

  #decide(
    lane: Lane,
    request: Exclude<PartitionRequest, RequestOf<'fetch'>>,
    read: StepReads,
  ): SerialReplyBody | Change | KvError {
    try {
      if (request.kind === 'accept')
        return this.#refusalOf(lane, request) ?? this.#vote(lane, request);
      if (request.kind === 'decide')
        return (
          this.#refusalOf(lane, request) ??
          this.#commitFirst(lane, request, read) ??
          this.#vote(lane, request)
        );
      if (request.kind === 'offer')
        return this.#refusalOf(lane, request) ?? this.#takeOffer(lane, request, read);
      if (request.kind === 'commit') return this.#commit(lane, request);
      return this.#reportState(lane, request, read);
    } catch (error) {
      return expected(error);
    }
  }

  #carryOut(decided: SerialReplyBody | Change | KvError, done: OnReply): void {
    if (decided instanceof KvError || decided.kind !== 'change') {
      done(decided);
      return;
    }
    this.#parts.state.submit(decided.write, (error) => {
      const reply = error ?? decided.applied();
      if (error === undefined && decided.next !== undefined) this.#carryOut(decided.next(), done);
      else done(reply);
    });
    this.#parts.parked.flush();
  }

  async #storeChange(decided: SerialReplyBody | Change): Promise<SerialReplyBody> {
    if (decided.kind !== 'change') return decided;
    await this.#parts.state.write(decided.write);
    return decided.applied();
  }

  #reportState(
    lane: Lane,
    request: RequestOf<'inspect' | 'prepare'>,
    read: StepReads,
  ): SerialReplyBody {
    const isPrepare = request.kind === 'prepare';
    // A full disk refuses a write at its prepare. Otherwise one replica with room could accept the
    // write, and the full ones would have to finish it.
    if (isPrepare && request.ids.length > 0 && request.use !== 'finish')
      this.#requireSpace(request.onlyDeletes === true ? 'delete' : 'write', 0);
    this.#refuseDamaged(lane, request);
    const reply = this.#stateOf(lane, read, isPrepare ? request.ids : []);
    const bytes = replyBodyBytes(reply);
    checkSize(bytes - proposalBytes(reply.open?.proposal) - (reply.ledger?.length ?? 0));
    if (bytes > SERIAL_LIMITS.stateBytes && lane.lastLedger !== undefined)
      throw new KvError('KV_NOT_READY', 'a large transaction of the partition is unfinished');
    if (!isPrepare) return reply;
    this.#parts.gate.admit(request.ballot);
    const rejection = this.#rejectionOf(lane, request.ballot);
    if (rejection !== undefined) return rejection;
    this.#promise(lane, request.ballot, request.onlyDeletes);
    return reply;
  }

  #stateOf(lane: Lane, read: StepReads, ids: readonly Uint8Array[]): PartitionState {
    return {
      kind: 'state',
      head: lane.head,
      open: lane.open,
      ledger: lane.lastLedger === lane.ledger ? lane.ledger : undefined,
      watermarkMs: this.#parts.state.watermarkOf(lane.address),
      copies: read.copies,
      receipts: receiptsFor(ids, read.receipts, lane.kept),
      page: read.page,
    };
  }

  #promise(lane: Lane, ballot: Version, onlyDeletes: boolean | undefined): void {
    this.#assertMayVote(lane, ballot);
    lane.promised = ballot;
    if (onlyDeletes === true) lane.freeing = ballot;
  }

  /** Promises the ballot, and votes if the replica confirms the basis. */
  #takeOffer(lane: Lane, offer: RequestOf<'offer'>, read: StepReads): SerialReplyBody | Change {
    const { ballot, basis } = offer;
    // The network may repeat an offer, and its coordinator relies on the first reply.
    if (isSame(ballot, lane.promised)) return DIFFERS;
    this.#promise(lane, ballot, basis.onlyDeletes);
    const state = this.#stateOf(lane, read, basis.ids);
    return confirms(state, basis, this.#parts.hlc.read().ms) ? this.#vote(lane, offer) : DIFFERS;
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

  /** Returns the reply to a request for a vote, if the replica must not vote, or already has. */
  #refusalOf(
    lane: Lane,
    request: RequestOf<'accept' | 'offer' | 'decide'>,
  ): SerialReplyBody | undefined {
    const { ballot } = request;
    this.#refuseDamaged(lane, request);
    this.#parts.gate.admit(ballot);
    const hasVoted = isSame(ballot, lane.open?.ballot) || isSame(ballot, lane.head?.ballot);
    return this.#rejectionOf(lane, ballot) ?? (hasVoted ? this.#accepted() : undefined);
  }

  #accepted(): SerialReplyBody {
    return { kind: 'accepted', sequence: this.#parts.store.sequence() };
  }

  /**
   * Commits the predecessor in a write of its own, if the proposal replaces one of its records. The log
   * keeps only the last record of a key in one write, and a backup may be cut between the two.
   */
  #commitFirst(lane: Lane, request: RequestOf<'decide'>, read: StepReads): Change | undefined {
    const before = predecessorOf(lane, request.proposal);
    if (before === undefined || before === 'lacks' || lane.isDropped) return undefined;
    const keys = new Set(before.records.map(({ key }) => byteText(key)));
    if (!request.proposal.records.some(({ key }) => keys.has(byteText(key)))) return undefined;
    const { version } = before;
    const change = this.#learn(lane, { ballot: version, version }, (write, head) =>
      write.commit(head, before, { isFollowed: true }),
    );
    const next = (): SerialReplyBody | Change | KvError => this.#decide(lane, request, read);
    return change.kind === 'change' ? { next, ...change } : undefined;
  }

  #vote(lane: Lane, request: RequestOf<'accept' | 'offer' | 'decide'>): SerialReplyBody | Change {
    const { lanes, clock } = this.#parts;
    const { ballot, proposal } = request;
    this.#refuseWhenFull(lane, request);
    const before = predecessorOf(lane, proposal);
    if (before === 'lacks') return LACKS;
    const isDecided = request.kind === 'decide';
    const reached = before && {
      ballot: higherOf(before.version, lane.head?.ballot),
      version: before.version,
    };
    const own = { ballot, version: proposal.version };
    const next = isDecided
      ? { head: own, open: undefined }
      : { head: reached ?? lane.head, open: { ballot, proposal } };
    this.#assertMayVote(lane, ballot);
    assertAcceptorAdvances(lane, next);
    const write = new LaneWrite(this.#parts, lane);
    if (before && reached) write.commit(reached, before, { isFollowed: true });
    if (isDecided) write.commit(own, proposal, {});
    if (next.open !== undefined || lane.open !== undefined) write.setOpen(next.open);
    return {
      kind: 'change',
      write,
      applied: () => {
        const { head, open } = next;
        lanes.update(lane, { head, open, ledger: write.ledger }, clock.monotonicMs());
        write.applied();
        return this.#accepted();
      },
    };
  }

  /**
   * Refuses a new write if the disk or the memory for open proposals is full. An empty proposal,
   * one that is being finished and one that ends transactions always pass, because reads depend on them.
   */
  #refuseWhenFull(lane: Lane, request: RequestOf<'accept' | 'offer' | 'decide'>): void {
    const { ballot, proposal, use } = request;
    const { lanes } = this.#parts;
    const isEmpty = use === undefined && proposal.receipts.length === 0;
    if (isEmpty || use === 'finish' || !isSame(ballot, proposal.version)) return;
    const ledgerBytes = proposal.ledger?.length ?? 0;
    const grownBytes = use === undefined ? 0 : ledgerBytes - (lane.lastLedger?.length ?? 0);
    // The log holds the proposal and then its records. A new intent is logged as records again.
    this.#requireSpace(
      use ?? (isSame(ballot, lane.freeing) ? 'delete' : useOf(proposal)),
      2 * (proposalBytes(proposal) + Math.max(0, grownBytes)),
    );
    if (lanes.openBytes > SERIAL_LIMITS.openBytes)
      throw new KvError('KV_OVERLOADED', 'too many proposals are waiting for their commits');
    if (grownBytes > 0 && lanes.ledgerBytes > SERIAL_LIMITS.ledgersBytes)
      throw new KvError('KV_OVERLOADED', 'too many transactions are unfinished');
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
      return this.#learn(lane, commit, (write, vote) => write.commit(vote, proposal, {}));
    }
    // A replica that accepted the proposal has normally committed it with its successor.
    return commit.proposal === undefined || isSame(lane.head?.version, version) ? DONE : LACKS;
  }

  /** `commit` adds the decision to the write, under the vote that becomes the head. */
  #learn(
    lane: Lane,
    { ballot, version }: Vote,
    commit: (write: LaneWrite, head: Vote) => void,
  ): SerialReplyBody | Change {
    const { lanes, hlc, clock } = this.#parts;
    const { damagedBelow } = lane;
    const next = afterCommit(lane, { ballot, version });
    // Only a decision that started after the damage makes the unreadable votes obsolete.
    const isHealed = damagedBelow !== undefined && isAbove(version, damagedBelow);
    if (next === undefined) return DONE;
    assertAcceptorAdvances(lane, next);
    const write = new LaneWrite(this.#parts, lane);
    commit(write, next.head);
    if (next.open === undefined && (lane.open !== undefined || isHealed)) write.setOpen(undefined);
    return {
      kind: 'change',
      write,
      applied: () => {
        hlc.observe(ballot);
        if (isHealed) lane.damagedBelow = undefined;
        const { head, open } = next;
        lanes.update(lane, { head, open, ledger: write.ledger }, clock.monotonicMs());
        write.applied();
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
    const { receipts, ledger } = head;
    const proposal = { version, after: undefined, receipts, records, ledger };
    checkSize(proposalBytes(proposal) - (ledger?.length ?? 0));
    return { kind: 'decision', proposal };
  }

  /** The head may have kept receipts, of ids that were at most `keptLeadMs` ahead of its ballot. */
  #noteLostHead(lane: Lane): void {
    const { hlc } = this.#parts;
    this.#noteDamage(lane);
    const untilMs = hlc.read().ms + SERIAL_LIMITS.keptLeadMs + SERIAL_LIMITS.retryMs;
    lane.kept = [damagedReceipt(LOST_IDS, untilMs)];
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
