import type { ReadRequest, RecordDigest } from '../../core/messages.js';
import { assert } from '../../stdx/assert.js';
import type { QuorumGroup, Requirement } from '../routing/requirement.js';
import { compareDigests, sameDigest } from './record-digest.js';

/** One request to send. */
export interface ReadToSend {
  readonly replica: number;
  readonly mode: ReadRequest['mode'];
}

/**
 * A replica's latest read result. `full` marks the reply to a full read, even if it found no
 * record.
 */
export interface ReplicaRead {
  readonly digest: RecordDigest | undefined;
  readonly full: boolean;
}

/** The next action of a read. Replicas are identified by plan position. */
export type ReadStep =
  | { readonly kind: 'wait' }
  | { readonly kind: 'send'; readonly toSend: readonly ReadToSend[] }
  /**
   * Enough replicas agree. `from` sent the record, and is undefined if none was requested or none
   * exists.
   */
  | { readonly kind: 'agreed'; readonly from: number | undefined }
  /** Enough replicas replied, but they differ. Only the records from `newest` need reconciling. */
  | { readonly kind: 'differ'; readonly newest: readonly number[] }
  /** Too few replicas are left. */
  | { readonly kind: 'impossible' };

/**
 * The inputs of a read: its requirement, the candidate replicas (best first), and whether it needs
 * the full record.
 */
export interface ReadPlan {
  readonly requirement: Requirement;
  readonly order: readonly number[];
  readonly wantsRecord: boolean;
  /** The records are sibling sets, so the result depends on all of them, whatever their versions. */
  readonly merges?: boolean | undefined;
}

const WAIT: ReadStep = { kind: 'wait' };

type Status = 'unsent' | 'pending' | 'replied' | 'lost';

interface Replica {
  status: Status;
  /** A full read is in flight. */
  awaitsRecord: boolean;
  /** The replica was too slow and another is queried in its place. Its reply still counts. */
  late: boolean;
  read: ReplicaRead | undefined;
}

/**
 * Decides which replicas a read queries, and when it has enough replies.
 *
 * It queries as few replicas as the level needs, plus a spare for each that fails or is late. It
 * requests a full record only when the result depends on it.
 */
export class ReadQuorum {
  readonly #plan: ReadPlan;
  readonly #replicas: Replica[] = [];
  /** Stays false in the usual read, which then skips `#ignoreLateDigests`. */
  #wasAnyLate = false;

  constructor(plan: ReadPlan, replicas: number) {
    this.#plan = plan;
    for (let i = 0; i < replicas; i++)
      this.#replicas.push({
        status: 'unsent',
        awaitsRecord: false,
        late: false,
        read: undefined,
      });
  }

  /** Returns the replica's result; undefined if it has not replied or has since failed. */
  readOf(replica: number): ReplicaRead | undefined {
    return this.#replicas[replica]!.read;
  }

  /** Records a replica's result, replacing any earlier one. */
  recordReply(replica: number, replicaRead: ReplicaRead): void {
    const state = this.#replicas[replica]!;
    assert(state.status !== 'unsent', 'only queried replicas reply');
    if (state.status === 'lost') return;
    state.status = 'replied';
    state.late = false;
    if (replicaRead.full) state.awaitsRecord = false;
    state.read = replicaRead;
  }

  /**
   * Excludes a replica that failed or holds a corrupt record, and discards any earlier reply from
   * it.
   */
  lose(replica: number): void {
    const state = this.#replicas[replica]!;
    state.status = 'lost';
    state.awaitsRecord = false;
    state.read = undefined;
  }

  /** Whether the replica's reply is pending and not yet late. */
  isAwaited(replica: number): boolean {
    const { status, awaitsRecord, late } = this.#replicas[replica]!;
    return (status === 'pending' || awaitsRecord) && !late;
  }

  /** Marks an awaited replica as late, so that the next step queries another. */
  markLate(replica: number): void {
    if (!this.isAwaited(replica)) return;
    this.#replicas[replica]!.late = true;
    this.#wasAnyLate = true;
  }

  /** Whether a late replica has still not replied. */
  hasLate(): boolean {
    return this.#replicas.some(({ status, late }) => late && status !== 'lost');
  }

  /** Whether a replica that counts towards the level has not been queried. */
  hasSpare(): boolean {
    const { order, requirement } = this.#plan;
    return order.some(
      (replica) =>
        this.#replicas[replica]!.status === 'unsent' &&
        requirement.groups.some(({ members }) => members.includes(replica)),
    );
  }

  /** Returns the next step. Any requests in it are assumed to be sent. */
  next(): ReadStep {
    const toSend: ReadToSend[] = [];
    for (const group of this.#plan.requirement.groups) this.#recruit(group, toSend);
    if (toSend.length > 0) return { kind: 'send', toSend };
    if (this.#wasAnyLate) this.#ignoreLateDigests();
    let satisfied = true;
    for (const group of this.#plan.requirement.groups) {
      const replied = this.#count(group, 'replied');
      if (replied >= group.needed) continue;
      if (replied + this.#count(group, 'pending') < group.needed) return { kind: 'impossible' };
      satisfied = false;
    }
    return satisfied ? this.#compare() : WAIT;
  }

  /** Adds requests until the group has enough replicas that have replied or may reply in time. */
  #recruit(group: QuorumGroup, toSend: ReadToSend[]): void {
    let short = group.needed;
    for (const member of group.members) {
      const state = this.#replicas[member]!;
      if (isPrompt(state) || mayReplyInTime(state)) short -= 1;
    }
    if (short <= 0) return;
    for (const replica of this.#plan.order) {
      if (short <= 0) return;
      if (this.#replicas[replica]!.status !== 'unsent' || !group.members.includes(replica))
        continue;
      toSend.push(this.#beginRequest(replica));
      short -= 1;
    }
  }

  #beginRequest(replica: number): ReadToSend {
    const state = this.#replicas[replica]!;
    state.status = 'pending';
    const lacksRecord =
      this.#replicas.some(isLateWithRecord) ||
      (this.#plan.wantsRecord && !this.#replicas.some(providesRecord));
    state.awaitsRecord = lacksRecord;
    return { replica, mode: lacksRecord ? 'value' : 'digest' };
  }

  /**
   * Ignores the digest of a replica that is late with its record, if the other replicas meet the
   * level.
   *
   * It is safe to miss a newer version that only this replica reported. If a quorum had held that
   * version before the read started, one of the others would have reported it too.
   */
  #ignoreLateDigests(): void {
    const { groups } = this.#plan.requirement;
    for (const { members, needed } of groups)
      if (members.filter((member) => isPrompt(this.#replicas[member]!)).length < needed) return;
    for (const state of this.#replicas) {
      if (!isLateWithRecord(state)) continue;
      state.status = 'pending';
      state.read = undefined;
    }
  }

  #compare(): ReadStep {
    let newest: number | undefined;
    let holder: number | undefined;
    let differ = false;
    for (const replica of this.#plan.order) {
      const { status, read } = this.#replicas[replica]!;
      if (status !== 'replied') continue;
      if (read?.full === true) holder ??= replica;
      newest ??= replica;
      const mine = read?.digest;
      const best = this.#digestOf(newest);
      if (!sameDigest(mine, best)) differ = true;
      if (compareDigests(mine, best) > 0) newest = replica;
    }
    assert(newest !== undefined, 'a satisfied group has replies');
    if (differ) return this.#gather(newest, 'differ');
    if (!this.#plan.wantsRecord || this.#digestOf(newest) === undefined)
      return { kind: 'agreed', from: undefined };
    return holder === undefined ? this.#gather(newest, 'agreed') : { kind: 'agreed', from: holder };
  }

  /**
   * Fetches the record for each newest digest. There are several only if versions are equal but
   * bytes differ.
   */
  #gather(newest: number, end: 'agreed' | 'differ'): ReadStep {
    const toSend: ReadToSend[] = [];
    const holders: number[] = [];
    let waiting = false;
    for (const copies of this.#newestCopies(newest)) {
      const holder = copies.find((replica) => this.#replicas[replica]!.read?.full === true);
      if (holder !== undefined) {
        holders.push(holder);
        continue;
      }
      waiting = true;
      if (copies.some((replica) => providesRecord(this.#replicas[replica]!))) continue;
      const queried = copies.find((replica) => !this.#replicas[replica]!.awaitsRecord);
      if (queried === undefined) continue;
      this.#replicas[queried]!.awaitsRecord = true;
      toSend.push({ replica: queried, mode: 'value' });
    }
    if (toSend.length > 0) return { kind: 'send', toSend };
    if (waiting) return WAIT;
    return end === 'differ' ? { kind: end, newest: holders } : { kind: end, from: holders[0] };
  }

  /** The replicas with the newest version or with any sibling set, one list per distinct record. */
  #newestCopies(newest: number): readonly number[][] {
    const best = this.#digestOf(newest);
    const lists: number[][] = [];
    for (const replica of this.#repliedReplicas()) {
      const digest = this.#digestOf(replica);
      const counts =
        this.#plan.merges === true ? digest !== undefined : compareDigests(digest, best) === 0;
      if (!counts) continue;
      const list = lists.find((copies) => sameDigest(this.#digestOf(copies[0]!), digest));
      if (list === undefined) lists.push([replica]);
      else list.push(replica);
    }
    return lists;
  }

  #repliedReplicas(): readonly number[] {
    return this.#plan.order.filter((replica) => hasReplied(this.#replicas[replica]!));
  }

  #digestOf(replica: number): RecordDigest | undefined {
    return this.#replicas[replica]!.read?.digest;
  }

  #count({ members }: QuorumGroup, status: Status): number {
    let count = 0;
    for (const member of members) if (this.#replicas[member]!.status === status) count += 1;
    return count;
  }
}

const hasReplied = ({ status }: Replica): boolean => status === 'replied';
/** The replica sent its digest but is late with the full record. */
const isLateWithRecord = ({ status, awaitsRecord, late }: Replica): boolean =>
  status === 'replied' && awaitsRecord && late;
const isPrompt = (replica: Replica): boolean => hasReplied(replica) && !isLateWithRecord(replica);
const mayReplyInTime = ({ status, late }: Replica): boolean => status === 'pending' && !late;
const providesRecord = ({ awaitsRecord, late, read }: Replica): boolean =>
  read?.full === true || (awaitsRecord && !late);
