import type { KvError } from '../../core/errors.js';
import type { MemberPosition } from '../../core/feed/feed-cursor.js';
import type { NotePosition, NotesReply } from '../../core/feed/feed-messages.js';
import { readNotes, type Note } from '../../core/feed/note.js';
import type { Member, NoteOrigin } from '../../core/metadata/cluster-metadata.js';

/** An entry that was fetched. Its notes are removed as they are delivered. */
export interface QueuedEntry {
  readonly source: NoteSource;
  readonly atMs: number;
  notes: readonly Note[];
  /** The member got these notes from one that left, and may not have their records. */
  readonly isInherited: boolean;
  /** The position after it. Undefined for open writes, which may never apply. */
  readonly end: NotePosition | undefined;
}

/** The position before the first note of a node that has lost none. */
export const FIRST_POSITION: NotePosition = { chain: 0, number: 0, run: 0 };

/** One consumer's progress in the notes of one member. */
export class NoteSource {
  member: Member;
  /** Every note up to here is delivered or, with `isLost`, given up. */
  position: NotePosition | undefined;
  isLost: boolean;
  /** The end of the queue, where the next request starts. */
  fetched: NotePosition | undefined;
  queue: QueuedEntry[] = [];
  /** The request in flight. A reply to any other is ignored. */
  poll: { readonly sentMs: number } | undefined;
  /** While the member has older notes to send: the time of the last that it sent. */
  behindAtMs: number | undefined = 0;
  /** The newest entry at some moment of the current round. */
  roundHead: number | undefined;
  isRecovering = false;
  /** Why the source cannot go on. Only progress clears it. */
  error: KvError | undefined;
  retryAtMs = 0;
  /** The time in the highest version that it has noted. */
  notedMs = 0;
  /** The newest entry when the feed began. A feed of the history starts before it. */
  #startHead: number;

  constructor(member: Member, { position, isLost, earlier = 0 }: Omit<MemberPosition, 'member'>) {
    this.member = member;
    this.position = this.fetched = position;
    this.isLost = isLost;
    this.#startHead = (position?.number ?? 0) + earlier;
  }

  get earlier(): number {
    return Math.max(0, this.#startHead - (this.position?.number ?? 0));
  }

  /** Whether going on from this oldest position skips only notes from before the feed began. */
  mayStartAt({ chain, number }: NotePosition): boolean {
    const { fetched } = this;
    return fetched?.chain === chain && fetched.number < number && number <= this.#startHead;
  }

  get isGone(): boolean {
    return this.member.state === 'removed';
  }

  /** Whether it has delivered all that it had when the round began. */
  get hasFinishedRound(): boolean {
    const { position, roundHead, queue } = this;
    if (position === undefined || roundHead === undefined) return false;
    return position.number >= roundHead && queue.every(({ end }) => end !== undefined);
  }

  /** Queues a reply. `isKnown` tells whether an heir's notes were read on the node that left. */
  add(reply: NotesReply, isKnown: (origin: NoteOrigin) => boolean): void {
    const { entries, until, untilMs, head, open } = reply;
    const queue = (entry: Partial<QueuedEntry>): number =>
      this.queue.push({
        source: this,
        atMs: 0,
        notes: [],
        isInherited: false,
        end: undefined,
        ...entry,
      });
    const isStart = this.position === undefined;
    if (isStart) this.#startHead = head;
    else if (reply.isLost && !this.mayStartAt(until)) this.#startHead = 0;
    if (reply.isLost || isStart) {
      this.position = until;
      this.queue = [];
    }
    for (const { number, run, atMs, origin, notes } of entries)
      if (origin === undefined || !isKnown(origin))
        queue({
          atMs,
          notes: readNotes(notes),
          isInherited: origin !== undefined,
          end: { chain: until.chain, number, run },
        });
    for (const { notes } of this.queue)
      for (const { ms } of notes) this.notedMs = Math.max(this.notedMs, ms);
    if (open.length > 0) queue({ notes: readNotes(open) });
    queue({ atMs: untilMs, end: until });
    this.fetched = until;
    this.behindAtMs = until.number < head ? untilMs : undefined;
    if (this.roundHead === undefined) this.isRecovering = reply.isRecovering;
    this.roundHead ??= isStart ? until.number : head;
    this.advance();
  }

  /** Moves the position past the leading entries that are delivered. */
  advance(): void {
    const waiting = this.queue.findIndex(({ notes }) => notes.length > 0);
    const done = this.queue.splice(0, waiting < 0 ? this.queue.length : waiting);
    this.position = done.findLast(({ end }) => end !== undefined)?.end ?? this.position;
    if (done.length > 0) this.error = undefined;
  }

  /** Drops what is not delivered, so that it is requested again. */
  fail(error: KvError, retryAtMs: number): void {
    // The keys of open proposals come only with the first reply of a round.
    if (this.queue.some(({ end }) => end === undefined)) this.roundHead = undefined;
    this.queue = [];
    this.fetched = this.position;
    this.poll = this.behindAtMs = undefined;
    this.error = error;
    this.retryAtMs = retryAtMs;
  }
}
