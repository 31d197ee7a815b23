import { KvError } from '../../core/errors.js';
import type { FeedCursor } from '../../core/feed/feed-cursor.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import type { FeedReader, KeyChange } from '../../core/feed/feed-messages.js';
import type { Note } from '../../core/feed/note.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { tokenOf } from '../../core/ring/token.js';
import { cursorAfter, decodeCursor } from '../../core/scan/scan-cursor.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import { within } from '../../env/within.js';
import { nextTurn } from '../../pacing/incremental.js';
import { byteText } from '../../stdx/byte-text.js';
import { joinedView } from '../joined-view.js';
import type { ScanCoordinator } from '../scan/scan-coordinator.js';
import type { ContextParts } from '../services.js';
import type { FeedPace } from './feed-pace.js';
import {
  coveringLevel,
  readKeys,
  valueSizes,
  type KeyReaderParts,
  type KeyState,
  type WantedKey,
} from './key-reader.js';
import type { NoteSource, QueuedEntry } from './note-source.js';
import {
  NoteSources,
  type FeedScope,
  type NoteFilter,
  type NoteSourcesParts,
} from './note-sources.js';
import { hasChangedSince, RecentKeys } from './recent-keys.js';

type StreamStart = FeedCursor | 'now' | 'history' | 'snapshot';

export interface FeedStreamParts extends NoteSourcesParts, KeyReaderParts, ContextParts<'tasks'> {
  readonly scans: Pick<ScanCoordinator, 'page'>;
  readonly pace: FeedPace;
}

export interface PageTask extends Pick<FeedReader, 'reserve'> {
  /** Returns the namespace in the latest metadata. @throws KvError if the stream must end */
  readonly scope: () => FeedScope;
  readonly follow: boolean;
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly maxRecentKeys: number;
  readonly maxNotes: number;
}

/** A key's read, and the note that asks for it. */
interface NotedKey extends WantedKey {
  readonly note: Note;
  /** The note is of an open write, so the key may not have changed. */
  readonly isOpen: boolean;
  readonly source: NoteSource;
}

const NO_BYTES = new Uint8Array(0);

/**
 * One consumer's feed between two pages. It is only a cache: the cursor alone continues the feed,
 * at the price of a request to each member and a few repeats. Keys are read one wave after
 * another, and a quorum read never returns less than an earlier one, so a key never goes back.
 */
export class FeedStream {
  readonly #parts: FeedStreamParts;
  readonly #filter: NoteFilter;
  #sources: NoteSources;
  readonly #recent: RecentKeys;
  #scan: string | undefined;
  /** During a snapshot: when to request the first notes again. */
  #probeAtMs = 0;
  #replied = Promise.withResolvers<void>();
  #changes: KeyChange[] = [];
  #pageBytes = 0;
  /** The page ends early, because its reader got no memory. */
  #lacksMemory = false;
  /** Keys in the next wave. It shrinks for large values, which would overflow the page. */
  #waveKeys = 8;
  #gatherUntilMs = 0;

  constructor(
    parts: FeedStreamParts,
    { scope, filter }: { readonly scope: FeedScope; readonly filter: NoteFilter },
    from: StreamStart,
  ) {
    const onReply = (): void => this.#replied.resolve();
    this.#parts = parts;
    this.#filter = filter;
    this.#recent = new RecentKeys(scope.namespace.mode === 'siblings');
    this.#sources = new NoteSources(
      parts,
      { scope, filter, onReply },
      from === 'snapshot' ? 'now' : from,
    );
    this.#scan = typeof from === 'object' ? from.scan : from === 'snapshot' ? '' : undefined;
  }

  get isCaughtUp(): boolean {
    return this.#scan === undefined && this.#sources.isCaughtUp;
  }

  positions(): Pick<FeedCursor, 'epoch' | 'members' | 'scan'> {
    return { scan: this.#scan, ...this.#sources.positions() };
  }

  /**
   * Returns the next changes. The first page of a new feed is empty, so that every change has a
   * cursor before it.
   * @throws KvError, after which the positions are still safe
   */
  async page(task: PageTask): Promise<readonly KeyChange[]> {
    this.#changes = [];
    this.#pageBytes = 0;
    this.#lacksMemory = false;
    this.#sources.maxNotes = task.maxNotes;
    this.#recent.limit(task.maxRecentKeys);
    if (!this.#sources.hasStarted) await this.#begin(task);
    else if (this.#scan !== undefined) await this.#readSnapshot(this.#scan, task);
    else await this.#readNotes(task);
    // A parked stream must not keep the page in memory.
    return this.#changes.splice(0);
  }

  async #begin({ scope, deadlineMs }: PageTask): Promise<void> {
    const { clock } = this.#parts;
    const sources = this.#sources;
    const endMs = clock.monotonicMs() + 0.75 * (deadlineMs - clock.monotonicMs());
    for (;;) {
      sources.review(scope());
      if (sources.hasStarted) return;
      if (clock.monotonicMs() >= endMs)
        throw (
          sources.obstacle() ?? new KvError('KV_READ_TIMEOUT', 'the members did not reply in time')
        );
      await this.#awaitReply(endMs);
    }
  }

  /** A scan does not repair, so it only lists the keys: their values might otherwise go back. */
  async #readSnapshot(cursor: string, task: PageTask): Promise<void> {
    const { scope, deadlineMs } = task;
    const { scans, clock } = this.#parts;
    const { prefix, fromToken, toToken } = this.#filter;
    const { namespace } = scope();
    this.#sendProbe(scope());
    const bounds = { prefix, tag: NO_BYTES, from: NO_BYTES, to: NO_BYTES, cursor, fromToken };
    const level = namespace.mode === 'serial' ? '' : coveringLevel(namespace);
    // Only a read makes an expiry last. A value that a scan skips returns if the clocks go back.
    const listing = { keysOnly: true, listsExpired: true, ...bounds };
    const page = await scans.page(
      { namespace: namespace.name, level, pageSize: 4 * this.#waveKeys, ...listing },
      (deadlineMs - clock.monotonicMs()) / 2,
    );
    this.#sources.review(scope());
    // A scan gives only the size of the newest sibling.
    const isSized = namespace.mode !== 'siblings';
    const keys = page.entries
      .map(({ key, sizeBytes }) => ({
        key,
        token: tokenOf(key),
        reporter: undefined,
        sizeBytes: isSized ? sizeBytes : undefined,
      }))
      .filter(({ token }) => token < toToken);
    for (let at = 0; at < keys.length;) {
      const states = await this.#read(namespace, keys.slice(at, at + this.#waveKeys), task);
      if (states.length === 0) return;
      for (const state of states) {
        if (state instanceof KvError && at === 0) throw state;
        if (state instanceof KvError || !this.#hasRoom(state)) return;
        if (!state.change.deleted) this.#add(state);
        this.#scan = cursorAfter(page.startCursor, keys[at++]!.key);
      }
      if (at < keys.length && !this.#hasTime(deadlineMs)) return;
    }
    const isOver = page.cursor === '' || decodeCursor(page.cursor).token >= toToken;
    this.#scan = isOver ? undefined : page.cursor;
    if (isOver) this.#sources.restart();
  }

  /**
   * Requests the first notes after the snapshot's start, so that a gap shows when it arises and
   * not after the last key. The positions move past notes that do not match. No page waits for this.
   */
  #sendProbe(scope: FeedScope): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs >= this.#probeAtMs) {
      this.#probeAtMs = nowMs + FEED_LIMITS.probeEveryMs;
      const task = { scope, filter: this.#filter, onReply: () => this.#replied.resolve() };
      this.#sources = new NoteSources(this.#parts, task, this.#sources.positions());
    }
    this.#sources.maxNotes = 0;
    this.#sources.request();
  }

  async #readNotes(task: PageTask): Promise<void> {
    const { scope, follow, deadlineMs } = task;
    const { clock, tasks, pace } = this.#parts;
    const sources = this.#sources;
    const startMs = clock.monotonicMs();
    const endMs = startMs + Math.min(FEED_LIMITS.pageWaitMs, (deadlineMs - startMs) / 2);
    const wasCaughtUp = sources.isCaughtUp;
    const members = scope().state.members.length;
    if (startMs < this.#gatherUntilMs) {
      await tasks.pause(Math.min(this.#gatherUntilMs - startMs, (endMs - startMs) / 2));
      sources.request({ wantsAll: true });
      await tasks.pause(FEED_LIMITS.collectMs);
    }
    for (;;) {
      const current = scope();
      sources.review(current);
      if (sources.isCaughtUp && (!follow || !wasCaughtUp)) return;
      // The client learns of a new member from the cursor, before this node can leave.
      if (current.state.members.length > members) return;
      sources.request();
      const due = sources.due();
      if (due.length > 0) await this.#deliver(current.namespace, due, task);
      if (this.#changes.length > 0) {
        await this.#settle(current.namespace);
        break;
      }
      if (this.#lacksMemory) return;
      if (clock.monotonicMs() >= endMs) {
        const obstacle = sources.obstacle();
        if (obstacle !== undefined) throw obstacle;
        return;
      }
      // Local reads can end without any I/O, and other requests must get their turn.
      await (due.length > 0 ? nextTurn(clock) : this.#awaitReply(endMs));
    }
    const gathers = follow && !this.#isFull() && !sources.hasBacklog();
    this.#gatherUntilMs = gathers ? clock.monotonicMs() + pace.gatherMs() : 0;
    // Replies arrive while the page travels.
    if (!gathers) sources.request();
  }

  /**
   * Moves past the other replicas' notes of the page's changes, unless a further change follows.
   * A consumer that saves only the cursors of changes would lose those notes in a quiet time.
   */
  async #settle(namespace: Namespace): Promise<void> {
    const { clock, metadata } = this.#parts;
    const endMs = clock.monotonicMs() + FEED_LIMITS.settleMs;
    const view = joinedView(metadata);
    const isCovered = (note: Note): boolean => this.#recent.covers(byteText(note.key), note);
    if (!this.#sources.skip(isCovered)) return;
    const versionsMs = new Map<NodeId, number>();
    for (const { key, version } of this.#changes)
      for (const nodeId of view.ownersOf(namespace, tokenOf(key)).read)
        versionsMs.set(nodeId, Math.max(versionsMs.get(nodeId) ?? 0, version?.ms ?? 0));
    while (clock.monotonicMs() < endMs && this.#sources.awaitsNotes(versionsMs)) {
      await this.#awaitReply(endMs);
      if (!this.#sources.skip(isCovered)) return;
    }
  }

  async #awaitReply(endMs: number): Promise<void> {
    const { clock } = this.#parts;
    const replied = (this.#replied = Promise.withResolvers());
    this.#sources.request();
    const waitMs = Math.min(FEED_LIMITS.retryMs, endMs - clock.monotonicMs());
    await within(clock, waitMs, replied.promise);
  }

  /** Reads the keys of the entries' notes, until the page is full. */
  async #deliver(namespace: Namespace, due: readonly QueuedEntry[], task: PageTask): Promise<void> {
    for (let from = 0, hasRoom = true; from < due.length && hasRoom;) {
      const wave = new Map<string, NotedKey>();
      const named = new Map<QueuedEntry, readonly string[]>();
      for (let at = from; at < due.length && wave.size < this.#waveKeys; at++)
        named.set(due[at]!, this.#addToWave(wave, due[at]!));
      const read = await this.#readWave(namespace, wave, task);
      for (const [entry, names] of named)
        // The read began after this source had sent these notes, so it has seen their records.
        entry.notes = entry.notes.filter(
          (note, at) =>
            read.get(names[at]!) !== entry.source && !this.#recent.covers(names[at]!, note),
        );
      for (const source of new Set([...named.keys()].map((one) => one.source))) source.advance();
      while (from < due.length && due[from]!.notes.length === 0) from += 1;
      hasRoom = read.size === wave.size && this.#hasTime(task.deadlineMs);
    }
  }

  /**
   * Adds the keys that need a read, and returns the name of each note's key. One read serves all
   * notes of a key, so the wave keeps the note that is surest to show a change.
   */
  #addToWave(
    wave: Map<string, NotedKey>,
    { notes, source, isInherited, end }: QueuedEntry,
  ): readonly string[] {
    const reporter = isInherited ? undefined : source.member.nodeId;
    const isOpen = end === undefined;
    return notes.map((note) => {
      const { key, token } = note;
      const name = byteText(key);
      const other = wave.get(name);
      const hasPlace =
        other === undefined
          ? wave.size < this.#waveKeys
          : other.isOpen && (!isOpen || note.ms < other.note.ms);
      if (hasPlace && !this.#recent.covers(name, note))
        wave.set(name, { key, token, reporter, note, source, isOpen });
      return name;
    });
  }

  /** Adds the new states to the page. Returns the keys that were read, each with its reporter. */
  async #readWave(
    namespace: Namespace,
    wave: ReadonlyMap<string, NotedKey>,
    task: PageTask,
  ): Promise<ReadonlyMap<string, NoteSource>> {
    const states = await this.#read(namespace, [...wave.values()], task);
    const read = new Map<string, NoteSource>();
    const retryAtMs = this.#parts.clock.monotonicMs() + FEED_LIMITS.retryMs;
    let at = 0;
    for (const [name, { note, source, isOpen }] of wave) {
      const state = states[at++];
      if (state === undefined) break;
      if (state instanceof KvError) source.fail(state, retryAtMs);
      else if (isOpen && !hasChangedSince(state, note)) read.set(name, source);
      else if (this.#hasRoom(state)) {
        if (this.#recent.add(name, state, note)) this.#add(state);
        read.set(name, source);
      }
    }
    return read;
  }

  /** Reads as many of the first keys as fit the page. */
  async #read(
    namespace: Namespace,
    keys: readonly WantedKey[],
    task: PageTask,
  ): ReturnType<typeof readKeys> {
    const { pace } = this.#parts;
    // A consumer that had time to gather its changes keeps up, and does not wait.
    const isBehind = this.#gatherUntilMs === 0 || this.#sources.hasBacklog();
    const isPaced = isBehind && keys.length >= this.#waveKeys;
    const inTurn = <T>(work: () => Promise<T>): Promise<T> =>
      isPaced ? pace.run(work, task.deadlineMs, this.#sources.urgency()) : work();
    const sizes = await inTurn(() => valueSizes(this.#parts, namespace, keys));
    const count = await this.#makeRoom(
      keys.map(({ key }, at) => key.length + sizes[at]!),
      task,
    );
    if (count === 0 && keys.length > 0) return [];
    const states = await inTurn(() => readKeys(this.#parts, namespace, keys.slice(0, count)));
    let largest = 1;
    for (const one of states)
      if (!(one instanceof KvError)) largest = Math.max(largest, one.sizeBytes);
    const fitting = Math.ceil(SCAN_LIMITS.pageBytes / largest);
    // Reads that time out may be large ones.
    const growth = states.some((one) => one instanceof KvError) ? 1 / 4 : 2;
    const max = pace.step(Math.min(fitting, FEED_LIMITS.reads));
    this.#waveKeys = Math.min(max, Math.ceil(growth * this.#waveKeys));
    return states;
  }

  /** Returns how many of these sizes the page takes, once its reader has the memory for them. */
  async #makeRoom(sizes: readonly number[], { reserve, deadlineMs }: PageTask): Promise<number> {
    const { pageBytes, smallPageBytes } = SCAN_LIMITS;
    let count = 0;
    let bytes = this.#pageBytes;
    for (const size of sizes) {
      if (bytes >= pageBytes || (bytes > 0 && bytes + size > 2 * pageBytes)) break;
      bytes += size;
      count += 1;
    }
    const leftMs = deadlineMs - this.#parts.clock.monotonicMs();
    const waitMs = this.#changes.length > 0 ? 0 : Math.min(FEED_LIMITS.pageWaitMs, leftMs / 2);
    this.#lacksMemory = bytes > smallPageBytes && !(await reserve(waitMs));
    return this.#lacksMemory ? 0 : count;
  }

  /** A page has the bounds of a scan's, which fit the messages of every client. */
  #hasRoom({ sizeBytes }: KeyState): boolean {
    return this.#changes.length === 0 || this.#pageBytes + sizeBytes <= 2 * SCAN_LIMITS.pageBytes;
  }

  /** Whether the page may take another wave. */
  #hasTime(deadlineMs: number): boolean {
    return !this.#isFull() && deadlineMs - this.#parts.clock.monotonicMs() > FEED_LIMITS.replyMs;
  }

  #isFull(): boolean {
    const { pageEntries, pageBytes } = SCAN_LIMITS;
    return this.#changes.length >= pageEntries || this.#pageBytes >= pageBytes;
  }

  #add({ change, sizeBytes }: KeyState): void {
    this.#changes.push(change);
    this.#pageBytes += sizeBytes;
  }
}
