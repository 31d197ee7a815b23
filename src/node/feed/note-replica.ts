import { KvError } from '../../core/errors.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import type {
  InheritRequestBody,
  NoteEntry,
  NotePosition,
  NotesReply,
  NotesRequestBody,
} from '../../core/feed/feed-messages.js';
import { feedIds } from '../../core/feed/feed-state.js';
import { OPEN_APPEND, readNotes, weightOf, writeNote, type Note } from '../../core/feed/note.js';
import { FieldWriter } from '../../core/fields.js';
import type { RepairReply, RepairRequest } from '../../core/repair/repair-messages.js';
import { isFlushMark } from '../../core/redis-databases.js';
import { matchesKey } from '../../core/scan/scan-filter.js';
import { pendingWrites } from '../../core/serial/lock-table.js';
import { versionOfRecord } from '../../core/version/record-codec.js';
import { within } from '../../env/within.js';
import { compareBytes } from '../../stdx/bytes.js';
import { onAbort } from '../../stdx/on-abort.js';
import type { NoteLog, NoteRules } from '../../store/api/access.js';
import type { Recovery } from '../repair/recovery.js';
import type { Register } from '../serial/paxos/registers.js';
import type { ContextParts } from '../services.js';
import type { FeedPace } from './feed-pace.js';

export interface NoteReplicaParts extends ContextParts<'ownId' | 'clock' | 'metadata' | 'tasks'> {
  readonly notes: NoteLog;
  readonly pace: FeedPace;
  readonly recovery: Pick<Recovery, 'isOver' | 'lostOnlyFrames' | 'hasLostKey'>;
  readonly serial: { unsettled(): Promise<Iterable<Register>> };
}

export interface FeedRequest extends RepairRequest {
  readonly body: NotesRequestBody | InheritRequestBody;
}

type Found = Pick<NotesReply, 'entries' | 'until' | 'untilMs' | 'head' | 'isLost'>;

const NO_BYTES = new Uint8Array(0);

/** Serves this node's notes. It keeps nothing for a consumer between two requests. */
export class NoteReplica implements NoteRules {
  readonly #parts: NoteReplicaParts;
  #held = 0;

  constructor(parts: NoteReplicaParts) {
    this.#parts = parts;
  }

  feeds(): ReadonlyMap<number, number> | undefined {
    const namespaces = this.#parts.metadata.current()?.metadata.namespaces;
    return namespaces && feedIds(namespaces);
  }

  isCopying(id: number, token: number): boolean {
    const { metadata, ownId, recovery } = this.#parts;
    const view = metadata.current();
    const namespace = view?.metadata.namespaces.find((one) => one.id === id);
    if (view === undefined || namespace === undefined) return false;
    const { old, read } = view.ownersOf(namespace, token);
    if (!old.includes(ownId) && !read.includes(ownId)) return true;
    return !recovery.lostOnlyFrames() && recovery.hasLostKey(id, token);
  }

  /** Notes belong to the node, not to a range, so no request is fenced. @throws KvError */
  async handle(request: FeedRequest, remainingMs: number): Promise<RepairReply> {
    const { tasks } = this.#parts;
    if (tasks.isStopping()) throw new KvError('KV_NOT_READY', 'the node is stopping');
    return await tasks.track('notes', this.#serve(request, remainingMs));
  }

  async #serve({ epoch, namespace, body }: FeedRequest, remainingMs: number): Promise<RepairReply> {
    const { metadata, notes, recovery } = this.#parts;
    // From here on this node notes the namespace's changes, even if it had missed that epoch.
    if ((metadata.current()?.metadata.epoch ?? 0) < epoch)
      await metadata.catchUp(epoch, remainingMs);
    if (this.feeds()?.get(namespace) !== body.feed)
      throw new KvError('KV_EPOCH_CHANGED', 'the change feed has been turned off');
    if (body.kind === 'inherit') {
      await notes.inherit(body.feed, body.entries);
      return { kind: 'completed' };
    }
    if (this.#held >= FEED_LIMITS.heldPolls)
      throw new KvError('KV_OVERLOADED', 'too many change feeds are reading from this node');
    this.#held += 1;
    try {
      const isRecovering = !recovery.isOver();
      // A proposal that is no longer open at this point has its notes below the head.
      const open = body.listsOpen ? await this.#listOpen(namespace, body) : NO_BYTES;
      const found = await (body.after === undefined
        ? this.#locate(body)
        : this.#poll(body, body.after));
      const now = metadata.current()?.metadata.epoch ?? 0;
      return { kind: 'noted', open, isRecovering, epoch: now, ...found };
    } finally {
      this.#held -= 1;
    }
  }

  async #locate({ feed, fromOldest }: NotesRequestBody): Promise<Found> {
    const { notes } = this.#parts;
    const head = await notes.head(feed);
    const until = fromOldest ? notes.oldest(feed) : await notes.positionOf(feed, head);
    return { entries: [], until, untilMs: 0, head, isLost: false };
  }

  async #poll(body: NotesRequestBody, after: NotePosition): Promise<Found> {
    const { clock, tasks } = this.#parts;
    const endMs = clock.monotonicMs() + Math.min(body.waitMs, FEED_LIMITS.pollMs);
    let found = await this.#read(body, after);
    for (let turn = 0; ; turn++) {
      const { entries, until, head, isLost } = found;
      const isOver = clock.monotonicMs() >= endMs || tasks.isStopping();
      if (entries.length > 0 || isLost || until.number < head || isOver) return found;
      // Notes that do not match must not cost a read for each batch.
      if (turn > 0) await tasks.pause(FEED_LIMITS.rereadMs);
      await this.#arrival(body.feed, head, endMs - clock.monotonicMs());
      found = await this.#read(body, until);
    }
  }

  async #arrival(feed: number, head: number, waitMs: number): Promise<void> {
    const { notes, clock, tasks } = this.#parts;
    if (notes.hasAfter(feed, head) || tasks.isStopping()) return;
    const arrived = Promise.withResolvers<void>();
    const wake = (): void => arrived.resolve();
    const subscriptions = [notes.subscribe(feed, wake), onAbort(tasks.signal, wake)];
    await within(clock, waitMs, arrived.promise);
    for (const unsubscribe of subscriptions) unsubscribe();
  }

  /** Reads a backlog in turns. It is fully urgent at half of the size from which notes are trimmed. */
  async #read(body: NotesRequestBody, after: NotePosition): Promise<Found> {
    const { notes, pace, clock, metadata } = this.#parts;
    const { pageEntries, examinedNotes, sizeBytes, replyMs } = FEED_LIMITS;
    const head = await notes.head(body.feed);
    const read = (max: number): Promise<Found> => this.#examine(body, after, { head, max });
    if (head - after.number <= pageEntries) return await read(examinedNotes);
    const { changesBytes = sizeBytes.default } =
      metadata.current()?.metadata.namespaces.find(({ feed }) => feed?.id === body.feed) ?? {};
    const unread = (head - after.number) / Math.max(1, head - notes.oldest(body.feed).number);
    const urgency = (2 * unread * (notes.sizes().get(body.feed) ?? 0)) / changesBytes;
    const deadlineMs = clock.monotonicMs() + replyMs;
    return await pace.inTurn(() => read(pace.step(examinedNotes)), deadlineMs, { urgency });
  }

  async #examine(
    body: NotesRequestBody,
    after: NotePosition,
    { head, max }: { readonly head: number; readonly max: number },
  ): Promise<Found> {
    const { notes } = this.#parts;
    const entries: NoteEntry[] = [];
    let until = after;
    let untilMs = 0;
    let matched = 0;
    let examined = 0;
    let count = 8;
    const isFull = (): boolean => matched >= body.limit || examined >= max;
    do {
      const page = await notes.read(body.feed, until, Math.min(head, until.number + count));
      if (page.isLost) return { entries: [], until: page.until, untilMs, head, isLost: true };
      for (const { number, run, atMs, origin, notes: bytes } of page.entries) {
        if (isFull()) break;
        const all = readNotes(bytes);
        const wanted = all.filter((note) => matches(body, note));
        const kept = wanted.length === all.length ? bytes : encoded(wanted);
        if (wanted.length > 0) entries.push({ number, run, atMs, origin, notes: kept });
        [until, untilMs] = [{ chain: after.chain, number, run }, atMs];
        examined += Math.max(1, all.length);
        matched += weightOf(wanted);
      }
      count = Math.min(2 * count, FEED_LIMITS.pageEntries);
    } while (until.number < head && !isFull());
    return { entries, until, untilMs, head, isLost: false };
  }

  /** Lists the writes that may yet apply, each with the earliest time that its version can have. */
  async #listOpen(namespace: number, body: NotesRequestBody): Promise<Uint8Array> {
    const notes: Note[] = [];
    for (const { address, open, lockTable } of await this.#parts.serial.unsettled()) {
      if (address.namespace !== namespace) continue;
      const note = (key: Uint8Array, ms: number, to?: Uint8Array): void => {
        const checksum = to === undefined ? 0 : OPEN_APPEND;
        const one = { token: address.token, key, ms, checksum, isDeletion: true };
        // An append's key will be somewhere from `key` up to `to`, and so may have a longer prefix.
        const isWithin =
          to && compareBytes(key, body.prefix) < 0 && compareBytes(body.prefix, to) < 0;
        if (matches(body, isWithin ? { ...one, key: body.prefix } : one)) notes.push(one);
      };
      for (const { key, value } of open?.proposal.records ?? [])
        note(key, versionOfRecord(value).ms);
      for (const one of [lockTable, open?.proposal.lockTable])
        for (const { key, to, version } of pendingWrites(one)) note(key, version.ms, to);
    }
    return encoded(notes);
  }
}

function matches({ prefix, fromToken, toToken }: NotesRequestBody, { token, key }: Note): boolean {
  if (token < fromToken || token >= toToken || isFlushMark(key)) return false;
  return matchesKey({ prefix, tag: NO_BYTES }, key);
}

/** Encodes notes for `readNotes`. */
export function encoded(notes: readonly Note[]): Uint8Array {
  const fields = new FieldWriter();
  for (const note of notes) writeNote(fields, note);
  return fields.copy();
}
