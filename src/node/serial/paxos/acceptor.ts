import { expected, KvError } from '../../../core/errors.js';
import {
  afterCommit,
  assertAcceptorAdvances,
  confirms,
  higherOf,
  highestBallot,
  isAbove,
  isSame,
  placeOf,
  predecessorOf,
} from '../../../core/serial/paxos-rules.js';
import {
  replyBodyBytes,
  proposalBytes,
  type PartitionRequest,
  type PartitionState,
  type Proposal,
  type SerialReplyBody,
  type Vote,
} from '../../../core/serial/serial-messages.js';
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
} from '../../../core/serial/state-format.js';
import { highestOf } from '../../../core/version/hlc.js';
import { isTombstoneRecord } from '../../../core/version/record-codec.js';
import type { Version } from '../../../core/version/version.js';
import { assert } from '../../../stdx/assert.js';
import { byteText } from '../../../stdx/byte-text.js';
import { hex32 } from '../../../stdx/bytes.js';
import { whenReady, type Eventually } from '../../../stdx/eventually.js';
import {
  takeEntries,
  type DiskReserve,
  type DurableHlc,
  type SpaceUse,
  type Store,
} from '../../../store/api/access.js';
import type { ContextParts } from '../../services.js';
import { amendedProposal, voteFor } from './amendment.js';
import type { BallotGate } from './ballot-gate.js';
import type { CommitQueue } from './commit-queue.js';
import { RegisterWrite, type RegisterWriteParts } from './register-write.js';
import type { Register, Registers } from './registers.js';
import { damagedReceipt, keptBy, LOST_IDS, NO_RECEIPTS } from '../receipts/receipts.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import {
  checkSize,
  readForRequest,
  receiptsFor,
  type RequestReadParts,
  type RequestReads,
} from './request-reads.js';

export interface AcceptorParts
  extends ContextParts<'clock' | 'events'>, RequestReadParts, RegisterWriteParts {
  readonly hlc: Pick<DurableHlc, 'observe' | 'read' | 'ownMs' | 'isReserved'>;
  readonly store: Pick<Store, 'scan' | 'sequence'>;
  readonly reserve: Pick<DiskReserve, 'refuse'>;
  readonly registers: Registers;
  readonly gate: BallotGate;
  /** The commits that wait for the next sync. */
  readonly heldCommits: Pick<CommitQueue, 'flush'>;
  readonly isOwned: (address: PartitionAddress) => boolean;
}

type RequestOf<K extends PartitionRequest['kind']> = Extract<PartitionRequest, { kind: K }>;

const DONE: SerialReplyBody = { kind: 'done' };
const LACKS: SerialReplyBody = { kind: 'lacks' };
const DIFFERS: SerialReplyBody = { kind: 'differs' };

/** Receives the reply to a request, exactly once and possibly at once. */
export type OnReply = (reply: SerialReplyBody | KvError) => void;

/** A decided change. Submit its write before any await, and call `applied` when it is durable. */
interface Change {
  readonly kind: 'change';
  readonly write: RegisterWrite;
  readonly applied: () => SerialReplyBody;
  /** Decides the rest of the request, which then gives the reply. */
  readonly next?: () => SerialReplyBody | Change | KvError;
}

/** The acceptor and learner of every partition. Callers hold the register's mutex. Methods throw KvError. */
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

  /** Loads all open proposals and lock tables, once. They stay in memory, so no request has to read them. */
  async open(): Promise<void> {
    try {
      await (this.#opening ??= this.#loadOpen());
      this.#isOpen = true;
    } catch (error) {
      this.#opening = undefined;
      throw error;
    }
  }

  /** Calls `done` instead of throwing. A request that needs no read is decided without an await. */
  handle(register: Register, request: PartitionRequest, done: OnReply): void {
    const fail = (error: unknown): void => {
      done(expected(error));
    };
    if (request.kind === 'fetch') {
      void this.#fetch(register, request.version).then(done, fail);
      return;
    }
    // Only an inspection neither needs nor replaces the receipts that the head keeps.
    const isLoaded = request.kind === 'inspect' ? register.isLoaded : register.kept !== undefined;
    const load = isLoaded ? undefined : () => this.load(register, request.kind !== 'inspect');
    const reading = readForRequest(this.#parts, { address: register.address, load }, request);
    if (!(reading instanceof Promise))
      this.#carryOut(this.#decide(register, request, reading), done);
    else
      void reading.then((read) => {
        this.#carryOut(this.#decide(register, request, read), done);
      }, fail);
  }

  /** Reads a register's head from the store. */
  load(register: Register, forWrite = false): Eventually<Head | undefined> {
    const key = stateKey(STATE_KIND.head, register.address);
    return whenReady(this.#parts.state.get(key, forWrite), (value) => {
      const head = value instanceof Uint8Array ? decodeHead(key, value) : undefined;
      register.head = head && { ballot: head.ballot, version: head.version };
      register.kept = head === undefined ? NO_RECEIPTS : keptBy(head);
      register.isLoaded = true;
      this.#parts.registers.setLockTable(register, head?.lockTable);
      if (value !== undefined && head === undefined) this.#noteLostHead(register);
      return head;
    });
  }

  /** Takes over another owner's head, unless this replica lacks the records that it stands for. */
  async adopt(register: Register, head: Head): Promise<void> {
    const { ballot, version } = head;
    if (register.kept === undefined) await this.load(register);
    const commit = {
      kind: 'commit',
      ballot,
      version,
      proposal: undefined,
      isNeeded: false,
    } as const;
    if ((await this.#storeChange(this.#commit(register, commit))).kind === 'done') return;
    const copies = await Promise.all(
      head.written.map(({ key }) => this.#parts.state.copyOf(register.address, key, false)),
    );
    const isHeld = copies.every(
      (copy, at) => !(copy instanceof Uint8Array) && !isAbove(head.written[at]!.version, copy),
    );
    if (isHeld && isAbove(placeOf(head), register.damagedBelow))
      await this.#storeChange(
        this.#learn(register, head, (write, vote) => write.adopt(vote, head)),
      );
  }

  /** Removes a head at or below the purge watermark. */
  async purge(register: Register): Promise<void> {
    const { state } = this.#parts;
    const head = await this.load(register);
    if (
      head === undefined ||
      register.open !== undefined ||
      head.lockTable !== undefined ||
      higherOf(head.ballot, head.version).ms > state.watermarkOf(register.address)
    )
      return;
    const write = new RegisterWrite(this.#parts, register);
    write.removeHead();
    // A receipt has live priority, so that no commit overtakes it.
    const { operations } = write;
    await state.write({ operations, priority: operations.length > 1 ? 'live' : 'background' });
    write.applied();
    register.head = undefined;
  }

  async #loadOpen(): Promise<void> {
    const { store, registers, clock, isOwned, filter } = this.#parts;
    // A store without Paxos state has no receipts. In any other, the first receipt sweep completes
    // the filter.
    if ((await takeEntries(store, { ...STATE_KEYS, limit: 1 })).length === 0) filter.complete();
    for await (const { key, value } of store.scan(OPEN_KEYS)) {
      const address = decodeStateKey(key);
      if (address === undefined || !isOwned(address)) continue;
      const register = registers.of(address);
      const open = decodeOpen(key, value);
      if (open === undefined) this.#noteDamage(register);
      else
        registers.update(
          register,
          { head: undefined, open, lockTable: undefined },
          clock.monotonicMs(),
        );
    }
    for await (const { key } of store.scan(PENDING_KEYS)) {
      const address = decodeStateKey(key);
      if (address !== undefined && isOwned(address)) await this.load(registers.of(address));
    }
  }

  #decide(
    register: Register,
    request: Exclude<PartitionRequest, RequestOf<'fetch'>>,
    read: RequestReads,
  ): SerialReplyBody | Change | KvError {
    try {
      if (request.kind === 'accept')
        return this.#refusalOf(register, request) ?? this.#vote(register, request);
      if (request.kind === 'decide')
        return (
          this.#refusalOf(register, request) ??
          this.#commitFirst(register, request, read) ??
          this.#vote(register, request)
        );
      if (request.kind === 'offer')
        return this.#refusalOf(register, request) ?? this.#takeOffer(register, request, read);
      if (request.kind === 'amend') return this.#amend(register, request);
      if (request.kind === 'commit') return this.#commit(register, request);
      return this.#reportState(register, request, read);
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
    this.#parts.heldCommits.flush();
  }

  async #storeChange(decided: SerialReplyBody | Change): Promise<SerialReplyBody> {
    if (decided.kind !== 'change') return decided;
    await this.#parts.state.write(decided.write);
    return decided.applied();
  }

  #reportState(
    register: Register,
    request: RequestOf<'inspect' | 'prepare'>,
    read: RequestReads,
  ): SerialReplyBody {
    const isPrepare = request.kind === 'prepare';
    // A full disk refuses a write at its prepare. Otherwise one replica with room could accept the
    // write, and the full ones would have to finish it.
    if (isPrepare && request.ids.length > 0 && request.use !== 'finish')
      this.#requireSpace(request.onlyDeletes === true ? 'delete' : 'write', 0);
    this.#refuseDamaged(register, request);
    const reply = this.#stateOf(register, read, isPrepare ? request.ids : []);
    const bytes = replyBodyBytes(reply);
    checkSize(bytes - proposalBytes(reply.open?.proposal) - (reply.lockTable?.length ?? 0));
    if (bytes > SERIAL_LIMITS.stateBytes && register.lastLockTable !== undefined)
      throw new KvError('KV_NOT_READY', 'a large transaction of the partition is unfinished');
    if (!isPrepare) return reply;
    this.#parts.gate.admit(request.ballot);
    const rejection = this.#rejectionOf(register, request.ballot);
    if (rejection !== undefined) return rejection;
    this.#promise(register, request.ballot, request.onlyDeletes);
    return reply;
  }

  #stateOf(register: Register, read: RequestReads, ids: readonly Uint8Array[]): PartitionState {
    return {
      kind: 'state',
      head: register.head,
      open: register.open,
      lockTable: register.lastLockTable === register.lockTable ? register.lockTable : undefined,
      watermarkMs: this.#parts.state.watermarkOf(register.address),
      copies: read.copies,
      receipts: receiptsFor(ids, read.receipts, register.kept),
      page: read.page,
    };
  }

  #promise(register: Register, ballot: Version, onlyDeletes: boolean | undefined): void {
    this.#assertMayVote(register, ballot);
    register.promised = ballot;
    if (onlyDeletes === true) register.freeing = ballot;
  }

  /** Promises the ballot, and votes if the replica confirms the basis. */
  #takeOffer(
    register: Register,
    offer: RequestOf<'offer'>,
    read: RequestReads,
  ): SerialReplyBody | Change {
    const { ballot, basis } = offer;
    // The network may repeat an offer, and its coordinator relies on the first reply.
    if (isSame(ballot, register.promised)) return DIFFERS;
    this.#promise(register, ballot, basis.onlyDeletes);
    const state = this.#stateOf(register, read, basis.ids);
    return confirms(state, basis, this.#parts.hlc.read().ms)
      ? this.#vote(register, offer)
      : DIFFERS;
  }

  /** Votes for an amendment, and commits it together with the decision that it amends. */
  #amend(register: Register, request: RequestOf<'amend'>): SerialReplyBody | Change {
    const vote = voteFor(request);
    if (isSame(vote.ballot, register.head?.ballot)) return this.#accepted();
    this.#refuseDamaged(register, request);
    this.#parts.gate.admit(vote.version);
    const proposal = amendedProposal(register, request);
    const rejection = this.#rejectionOf(register, vote.ballot);
    if (rejection !== undefined || proposal === undefined) return rejection ?? LACKS;
    const change = this.#learn(register, vote, (write) => write.commit(vote, proposal, {}));
    assert(change.kind === 'change', 'an amendment follows the last vote');
    const applied = (): SerialReplyBody => {
      change.applied();
      return this.#accepted();
    };
    return { kind: 'change', write: change.write, applied };
  }

  /**
   * Rejects a ballot below the register's promise, its vote or the gate's fence. An equal ballot
   * passes: ballots are unique, so it comes from the same proposer.
   */
  #rejectionOf(register: Register, ballot: Version): SerialReplyBody | undefined {
    const lowest = this.#parts.gate.lowest(register.address);
    const highest = highestBallot(register, higherOf(register.promised, lowest));
    return isAbove(highest, ballot) ? { kind: 'rejected', ballot: highest } : undefined;
  }

  #assertMayVote({ isLoaded, promised }: Register, ballot: Version): void {
    assert(isLoaded, 'a replica reads its earlier votes before it votes');
    assert(!isAbove(promised, ballot), 'a ballot of a partition breaks no promise');
    assert(this.#parts.hlc.isReserved(ballot), 'a restart cannot forget a promise');
  }

  /** Returns the reply to a request for a vote, if the replica must not vote, or already has. */
  #refusalOf(
    register: Register,
    request: RequestOf<'accept' | 'offer' | 'decide'>,
  ): SerialReplyBody | undefined {
    const { ballot } = request;
    this.#refuseDamaged(register, request);
    this.#parts.gate.admit(ballot);
    const hasVoted = isSame(ballot, register.open?.ballot) || isSame(ballot, register.head?.ballot);
    return this.#rejectionOf(register, ballot) ?? (hasVoted ? this.#accepted() : undefined);
  }

  #accepted(): SerialReplyBody {
    return { kind: 'accepted', sequence: this.#parts.store.sequence() };
  }

  /**
   * Commits the predecessor in a write of its own, if the proposal replaces one of its records. The log
   * keeps only the last record of a key in one write, and a backup may be cut between the two.
   */
  #commitFirst(
    register: Register,
    request: RequestOf<'decide'>,
    read: RequestReads,
  ): Change | undefined {
    const before = predecessorOf(register, request.proposal);
    if (before === undefined || before === 'lacks' || register.isDropped) return undefined;
    const keys = new Set(before.records.map(({ key }) => byteText(key)));
    if (!request.proposal.records.some(({ key }) => keys.has(byteText(key)))) return undefined;
    const { version } = before;
    const change = this.#learn(register, { ballot: version, version }, (write, head) =>
      write.commit(head, before, { isFollowed: true }),
    );
    const next = (): SerialReplyBody | Change | KvError => this.#decide(register, request, read);
    return change.kind === 'change' ? { next, ...change } : undefined;
  }

  #vote(
    register: Register,
    request: RequestOf<'accept' | 'offer' | 'decide'>,
  ): SerialReplyBody | Change {
    const { registers, clock } = this.#parts;
    const { ballot, proposal } = request;
    this.#refuseWhenFull(register, request);
    const before = predecessorOf(register, proposal);
    if (before === 'lacks') return LACKS;
    const isDecided = request.kind === 'decide';
    const reached = before && {
      ballot: higherOf(before.version, register.head?.ballot),
      version: before.version,
    };
    const own = { ballot, version: proposal.version };
    const next = isDecided
      ? { head: own, open: undefined }
      : { head: reached ?? register.head, open: { ballot, proposal } };
    this.#assertMayVote(register, ballot);
    assertAcceptorAdvances(register, next);
    const write = new RegisterWrite(this.#parts, register);
    if (before && reached) write.commit(reached, before, { isFollowed: true });
    if (isDecided) write.commit(own, proposal, {});
    if (next.open !== undefined || register.open !== undefined) write.setOpen(next.open);
    return {
      kind: 'change',
      write,
      applied: () => {
        const { head, open } = next;
        registers.update(register, { head, open, lockTable: write.lockTable }, clock.monotonicMs());
        write.applied();
        return this.#accepted();
      },
    };
  }

  /**
   * Refuses a new write if the disk or the memory for open proposals is full. An empty proposal,
   * one that is being finished and one that ends transactions always pass, because reads depend on them.
   */
  #refuseWhenFull(register: Register, request: RequestOf<'accept' | 'offer' | 'decide'>): void {
    const { ballot, proposal, use } = request;
    const { registers } = this.#parts;
    const isEmpty = use === undefined && proposal.receipts.length === 0;
    if (isEmpty || use === 'finish' || !isSame(ballot, proposal.version)) return;
    const lockTableBytes = proposal.lockTable?.length ?? 0;
    const grownBytes =
      use === undefined ? 0 : lockTableBytes - (register.lastLockTable?.length ?? 0);
    // The log holds the proposal and then its records. A new intent is logged as records again.
    this.#requireSpace(
      use ?? (isSame(ballot, register.freeing) ? 'delete' : useOf(proposal)),
      2 * (proposalBytes(proposal) + Math.max(0, grownBytes)),
    );
    if (registers.openBytes > SERIAL_LIMITS.openBytes)
      throw new KvError('KV_OVERLOADED', 'too many proposals are waiting for their commits');
    if (grownBytes > 0 && registers.lockTableBytes > SERIAL_LIMITS.lockTablesBytes)
      throw new KvError('KV_OVERLOADED', 'too many transactions are unfinished');
  }

  #requireSpace(use: SpaceUse, bytes: number): void {
    const refusal = this.#parts.reserve.refuse(use, bytes);
    if (refusal !== undefined) throw refusal;
  }

  #commit(register: Register, commit: RequestOf<'commit'>): SerialReplyBody | Change {
    const { version } = commit;
    if (afterCommit(register, commit) !== undefined) {
      const proposal = isSame(register.open?.proposal.version, version)
        ? register.open?.proposal
        : commit.proposal;
      if (proposal === undefined) return LACKS;
      // A decision from before the damage would replace the unreadable head, and the next start
      // would not know that votes are missing.
      if (!isAbove(placeOf(commit), register.damagedBelow) && commit.isUnanimous !== true)
        return LACKS;
      if (proposal !== register.open?.proposal && !commit.isNeeded && proposal.records.length > 0)
        this.#requireSpace(useOf(proposal), proposalBytes(proposal));
      return this.#learn(register, commit, (write, vote) => write.commit(vote, proposal, {}));
    }
    // A replica that accepted the proposal has normally committed it with its successor.
    return commit.proposal === undefined || isSame(register.head?.version, version) ? DONE : LACKS;
  }

  /** `commit` adds the decision to the write, under the vote that becomes the head. */
  #learn(
    register: Register,
    vote: Vote,
    commit: (write: RegisterWrite, head: Vote) => void,
  ): SerialReplyBody | Change {
    const { registers, hlc, clock } = this.#parts;
    const { damagedBelow } = register;
    const next = afterCommit(register, vote);
    // Only a decision that started after the damage makes the unreadable votes obsolete.
    const isHealed = damagedBelow !== undefined && isAbove(placeOf(vote), damagedBelow);
    if (next === undefined) return DONE;
    assertAcceptorAdvances(register, next);
    const write = new RegisterWrite(this.#parts, register);
    commit(write, next.head);
    if (next.open === undefined && (register.open !== undefined || isHealed))
      write.setOpen(undefined);
    return {
      kind: 'change',
      write,
      applied: () => {
        hlc.observe(higherOf(vote.ballot, vote.version));
        if (isHealed) register.damagedBelow = undefined;
        const { head, open } = next;
        registers.update(register, { head, open, lockTable: write.lockTable }, clock.monotonicMs());
        write.applied();
        return DONE;
      },
    };
  }

  /** Rebuilds a committed decision. A record that repair has replaced is newer and also decided. */
  async #fetch(register: Register, version: Version): Promise<SerialReplyBody> {
    const head = await this.load(register);
    if (head === undefined || !isSame(head.version, version)) return LACKS;
    const copies = await Promise.all(
      head.written.map(({ key }) => this.#parts.state.copyOf(register.address, key, true)),
    );
    const records = copies.flatMap((value, at) =>
      value instanceof Uint8Array ? [{ key: head.written[at]!.key, value }] : [],
    );
    const { receipts, lockTable } = head;
    const proposal = { version, after: undefined, receipts, records, lockTable };
    checkSize(proposalBytes(proposal) - (lockTable?.length ?? 0));
    return { kind: 'decision', proposal };
  }

  /** The head may have kept receipts, of ids that were at most `keptLeadMs` ahead of its ballot. */
  #noteLostHead(register: Register): void {
    const { hlc } = this.#parts;
    this.#noteDamage(register);
    const untilMs = hlc.read().ms + SERIAL_LIMITS.keptLeadMs + SERIAL_LIMITS.retryMs;
    register.kept = [damagedReceipt(LOST_IDS, untilMs)];
  }

  #noteDamage(register: Register): void {
    if (register.damagedBelow !== undefined) return;
    const { hlc, registers, events } = this.#parts;
    const { namespace, token } = register.address;
    register.damagedBelow = highestOf(hlc.read().ms);
    register.promised = higherOf(register.promised, register.damagedBelow);
    registers.update(register, register, -Infinity);
    const message = `the Paxos state of a partition is corrupt (namespace ${namespace}, token ${hex32(token)}) and will be replaced; check the disk`;
    events.emit({ kind: 'store', severity: 'bad', message });
  }

  #refuseDamaged({ damagedBelow }: Register, { isUnanimous }: PartitionRequest): void {
    if (damagedBelow !== undefined && isUnanimous !== true)
      throw new KvError('KV_CORRUPT', 'the Paxos state of the partition is unreadable');
  }
}

function useOf({ records }: Proposal): SpaceUse {
  return records.every(({ value }) => isTombstoneRecord(value)) ? 'delete' : 'write';
}
