import { KvError } from '../../core/errors.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import { hasMarkPrefix } from '../../core/feed/mirror-marks.js';
import {
  FIRST_LOSS_CHAIN,
  type NoteEntry,
  type NotePosition,
} from '../../core/feed/feed-messages.js';
import { readNotes, writeNote, type Note } from '../../core/feed/note.js';
import type { NoteOrigin } from '../../core/metadata/cluster-metadata.js';
import { DATA_KEY_HEADER, namespaceOfData, tokenOfData } from '../../core/version/data-key.js';
import type { NodeEnv } from '../../env/env.js';
import type { BatchOperation, Storage } from '../../env/storage.js';
import { assert } from '../../stdx/assert.js';
import { checkServed, writeSystemKeys } from '../background-store.js';
import { hasLostData } from '../loss/reset-after-data-loss.js';
import type { Derivation, RecordChange } from '../record-change.js';
import type { Store } from '../store.js';
import * as format from './note-format.js';

/** What the store cannot know by itself. */
export interface NoteRules {
  /** The ids of the feeds that are on, by the ids of their namespaces. */
  feeds(): ReadonlyMap<number, number> | undefined;
  /** Whether the node is still receiving the token's range, or no longer owns it. */
  isCopying(namespace: number, token: number): boolean;
}

/** The notes of one feed: consecutive entries, of which the oldest is kept only as a position. */
interface Chain {
  readonly id: number;
  oldest: Pick<format.StoredEntry, 'number' | 'run' | 'endBytes'>;
  /** The newest entry, and the newest that a batch has taken. */
  last: number;
  written: number;
  endBytes: number;
  /** The newest entry that came from a leaving node. */
  inherited: number;
  inheritedBytes: number;
  /** The newest aged entry that was examined, and the newest such entry with a prompt note. */
  aged: number;
  agedPrompt: number;
  /** The highest entry that was found unreadable. Everything up to it is trimmed. */
  damaged: number;
}

/** Entries that follow a position without a hole. */
export interface NotePage {
  readonly entries: readonly NoteEntry[];
  /** The position after the last of them, or the oldest position if `isLost`. */
  readonly until: NotePosition;
  readonly isLost: boolean;
}

/** What a feed may keep. */
interface NoteBounds {
  /** Leaves out inherited notes, which would push out the node's own although those are as new. */
  readonly ownBytes: number;
  readonly totalBytes: number;
  readonly isAged: (atMs: number) => boolean;
}

const UNEXAMINED = { damaged: 0, aged: 0, agedPrompt: 0 };
/** The pages of entries that one trim examines beyond a late one. */
const LOOKAHEAD_PAGES = 16;
/** In place of a checksum: a serial read has confirmed an expiry, with a tombstone of a new version. */
const DECIDED_EXPIRY = 0xffff_ffff;
const NONE: readonly BatchOperation[] = [];
const NOTE_HEADER = 16;

/**
 * Notes which keys changed, in the batch that changes them, so a crash cannot separate a note from
 * its record. Notes are in the index only. A rebuild or an accepted loss drops them, and the chain
 * that starts then has a new id, by which a reader knows. See `src/node/feed/FEED.md`.
 */
export class NoteLog implements Derivation {
  readonly #env: Pick<NodeEnv, 'clock' | 'random'>;
  readonly #chains = new Map<number, Chain>();
  readonly #listeners = new Map<() => void, number>();
  /** Only a store that never lost data can vouch that a new chain is its first. */
  readonly #hasLostData: boolean;
  #run: number | undefined;
  /** Operations for the next batch. They share one queue, which keeps them in order. */
  #pending: BatchOperation[] = [];
  #store: Pick<Store, 'readSystem' | 'writeSystem' | 'atRest'> | undefined;
  #rules: NoteRules | undefined;

  private constructor(env: Pick<NodeEnv, 'clock' | 'random'>, sequence: number) {
    this.#env = env;
    this.#hasLostData = hasLostData(sequence);
  }

  static async open(
    env: Pick<NodeEnv, 'clock' | 'random'>,
    storage: Storage,
    sequence: number,
  ): Promise<NoteLog> {
    const log = new NoteLog(env, sequence);
    for await (const { key, value } of storage.iterate(format.CHAIN_KEYS)) {
      const { feed, id, oldest: number = 0, inherited = 0 } = format.decodeChain(key, value);
      const oldestKey = format.entryKey(feed, number);
      const oldest = format.decodeEntry(oldestKey, await storage.get(oldestKey));
      let last = 0;
      let endBytes: number | undefined = undefined;
      const newest = { ...format.entriesOf(feed), reverse: true, limit: 1 };
      for await (const entry of storage.iterate(newest)) {
        last = format.numberOfEntry(entry.key);
        endBytes = format.decodeEntry(entry.key, entry.value)?.endBytes;
      }
      if (id !== undefined && oldest !== undefined && endBytes !== undefined) {
        const guess = inherited > number ? Math.ceil((endBytes - oldest.endBytes) / 2) : 0;
        const sizes = { endBytes, inheritedBytes: format.inheritedBytesOf(oldest) ?? guess };
        log.#chains.set(feed, {
          id,
          oldest,
          last,
          written: last,
          inherited,
          ...sizes,
          ...UNEXAMINED,
        });
      }
      // What is left of the old chain counts as damaged, so that it is trimmed.
      else Object.assign(log.#begin(feed, Math.min(number, last), true), { last, damaged: last });
    }
    return log;
  }

  /** Call it before the first record is written. */
  start(store: Pick<Store, 'readSystem' | 'writeSystem' | 'atRest'>, rules: NoteRules): void {
    this.#store = store;
    this.#rules = rules;
  }

  derive(changes: readonly RecordChange[]): readonly BatchOperation[] {
    const feeds = this.#rules?.feeds();
    if (feeds === undefined || feeds.size === 0) return NONE;
    const byFeed = new Map<number, Note[]>();
    for (const change of changes) {
      const feed = feeds.get(namespaceOfData(change.dataKey));
      const note = feed === undefined ? undefined : this.#noteOf(change);
      if (feed !== undefined && note !== undefined) byFeed.getOrInsert(feed, []).push(note);
    }
    for (const [feed, notes] of byFeed)
      for (let at = 0; at < notes.length; at += FEED_LIMITS.entryNotes)
        this.#append(feed, notes.slice(at, at + FEED_LIMITS.entryNotes), undefined);
    return this.extraOperations();
  }

  extraOperations(): readonly BatchOperation[] {
    const operations = this.#pending;
    if (operations.length === 0) return NONE;
    this.#pending = [];
    for (const [listener, feed] of this.#listeners) {
      const chain = this.#chains.get(feed);
      if (chain?.written !== chain?.last) listener();
    }
    for (const chain of this.#chains.values()) chain.written = chain.last;
    return operations;
  }

  /** The feeds that have notes here, and their sizes. */
  sizes(): ReadonlyMap<number, number> {
    return new Map(
      [...this.#chains].map(([feed, one]) => [feed, one.endBytes - one.oldest.endBytes]),
    );
  }

  /** Calls the listener, while a batch is built, if that adds notes. Returns a function that unsubscribes it. */
  subscribe(feed: number, listener: () => void): () => void {
    this.#listeners.set(listener, feed);
    return () => this.#listeners.delete(listener);
  }

  /** Whether a batch has taken an entry after this one. */
  hasAfter(feed: number, number: number): boolean {
    return (this.#chains.get(feed)?.written ?? 0) > number;
  }

  /** Returns the number of the newest entry, once that is durable. @throws KvError */
  async head(feed: number): Promise<number> {
    const chain = this.#chainOf(feed);
    if (this.#pending.length > 0) await this.#flush();
    return await new Promise((resolve, reject) => {
      this.#requireStore().atRest((failed) => (failed ? reject(failed) : resolve(chain.written)));
    });
  }

  oldest(feed: number): NotePosition {
    const { id, oldest } = this.#chainOf(feed);
    return { chain: id, number: oldest.number, run: oldest.run };
  }

  /** Returns the position after a durable entry. @throws KvError */
  async positionOf(feed: number, number: number): Promise<NotePosition> {
    const [entry] = await this.#load(feed, number, number);
    const oldest = this.oldest(feed);
    if (number <= oldest.number) return oldest;
    if (entry === undefined) throw this.#noteDamage(feed, number);
    return { chain: oldest.chain, number, run: entry.run };
  }

  /** Reads the entries from a position up to the durable entry `upTo`. @throws KvError */
  async read(feed: number, after: NotePosition, upTo: number): Promise<NotePage> {
    const [own, ...loaded] = await this.#load(feed, after.number, upTo);
    const oldest = this.oldest(feed);
    const lost = { entries: [], until: oldest, isLost: true };
    if (after.chain !== oldest.chain || after.number < oldest.number || after.number > upTo)
      return lost;
    const start = after.number === oldest.number ? oldest : own;
    if (start === undefined) throw this.#noteDamage(feed, after.number);
    if (start.run !== after.run) return lost;
    const entries = loaded.filter((entry) => entry !== undefined);
    if (entries.length < loaded.length)
      throw this.#noteDamage(feed, after.number + 1 + loaded.indexOf(undefined));
    const { number, run } = entries.at(-1) ?? start;
    return { entries, until: { chain: after.chain, number, run }, isLost: false };
  }

  /** Durably adds the notes of a leaving node. @throws KvError */
  async inherit(
    feed: number,
    entries: readonly Pick<NoteEntry, 'origin' | 'notes'>[],
  ): Promise<void> {
    const chain = this.#chainOf(feed);
    const before = chain.endBytes;
    for (const { origin, notes } of entries) this.#append(feed, readNotes(notes), origin);
    chain.inheritedBytes += chain.endBytes - before;
    chain.inherited = chain.last;
    this.#moveOldest(feed, chain, chain.oldest);
    await this.#flush();
  }

  /** Deletes the oldest entries beyond the bounds, one page at most, and counts them. @throws KvError */
  async trim(feed: number, { ownBytes, totalBytes, isAged }: NoteBounds): Promise<number> {
    const chain = this.#chainOf(feed);
    const head = await this.head(feed);
    const first = chain.oldest.number;
    let { oldest } = chain;
    let freedInherited = 0;
    // The first entry alone decides the usual case, in which nothing is due.
    for (const count of [1, FEED_LIMITS.pageEntries]) {
      const upTo = Math.min(head, oldest.number + count);
      for (const entry of await this.#load(feed, oldest.number + 1, upTo)) {
        const number = oldest.number + 1;
        const isWhole = entry !== undefined && number > chain.damaged;
        const bytes = chain.endBytes - oldest.endBytes;
        const own = bytes - Math.min(bytes, Math.max(0, chain.inheritedBytes - freedInherited));
        if (isWhole && bytes <= totalBytes && own <= ownBytes) {
          if (!isAged(entry.atMs)) break;
          const isKept = number > chain.agedPrompt && isLate(entry);
          if (isKept && !(await this.#hasAgedPrompt(feed, { after: number, head }, isAged))) break;
        }
        if (isWhole && entry.origin) freedInherited += entry.endBytes - oldest.endBytes;
        oldest = isWhole ? entry : { ...oldest, number };
      }
      if (oldest.number === first) return 0;
    }
    chain.inheritedBytes =
      chain.inherited > oldest.number ? Math.max(0, chain.inheritedBytes - freedInherited) : 0;
    for (let number = first; number < oldest.number; number++)
      this.#pending.push({ type: 'del', key: format.entryKey(feed, number) });
    this.#moveOldest(feed, chain, oldest);
    await this.#flush();
    return oldest.number - first;
  }

  /** Whether a later entry has aged too, and is not late. Each entry is examined once. */
  async #hasAgedPrompt(
    feed: number,
    { after, head }: { readonly after: number; readonly head: number },
    isAged: NoteBounds['isAged'],
  ): Promise<boolean> {
    const chain = this.#chainOf(feed);
    chain.aged = Math.max(chain.aged, after);
    for (let pages = 0; pages < LOOKAHEAD_PAGES && chain.agedPrompt <= after; pages++) {
      const upTo = Math.min(head, chain.aged + (pages === 0 ? 1 : FEED_LIMITS.pageEntries));
      for (const entry of await this.#load(feed, chain.aged + 1, upTo)) {
        if (entry !== undefined && !isAged(entry.atMs)) return chain.agedPrompt > after;
        chain.aged += 1;
        if (entry === undefined || !isLate(entry)) chain.agedPrompt = chain.aged;
      }
    }
    return chain.agedPrompt > after;
  }

  /** Forgets a feed that is off, once `trim` has emptied it. @throws KvError */
  async remove(feed: number): Promise<void> {
    const keys = [format.entryKey(feed, this.oldest(feed).number), format.chainKey(feed)];
    for (const key of keys) this.#pending.push({ type: 'del', key });
    this.#chains.delete(feed);
    await this.#flush();
  }

  #noteOf({ dataKey, before, after, isCold }: RecordChange): Note | undefined {
    // The removal of a value is a change: repair drops one whose tombstone the others have purged.
    const record = after ?? (typeof before === 'object' && !before.tombstone ? before : undefined);
    if (record === undefined) return undefined;
    const token = tokenOfData(dataKey);
    const isCopy = isCold === true && (before === undefined || after === undefined);
    if (isCopy && this.#rules?.isCopying(namespaceOfData(dataKey), token) === true)
      return undefined;
    const { writerHi, writerLo } = record.version;
    const isDecidedExpiry =
      record.tombstone && record.expiresAtMs !== undefined && writerHi === 0 && writerLo === 0;
    return {
      token,
      key: dataKey.subarray(DATA_KEY_HEADER),
      ms: record.version.ms,
      checksum: isDecidedExpiry ? DECIDED_EXPIRY : record.checksum,
      isDeletion: after?.tombstone ?? true,
    };
  }

  #append(feed: number, notes: readonly Note[], origin: NoteOrigin | undefined): void {
    const chain = this.#chainOf(feed);
    const key = format.entryKey(feed, ++chain.last);
    chain.endBytes += format.ENTRY_OVERHEAD;
    for (const note of notes) chain.endBytes += NOTE_HEADER + note.key.length;
    const run = (this.#run ??= this.#env.random.nextU32() >>> 16);
    const atMs = Math.max(0, Math.floor(this.#env.clock.wallMs()));
    const fields = format.beginEntry({ run, atMs, endBytes: chain.endBytes, origin });
    for (const note of notes) writeNote(fields, note);
    this.#pending.push(format.putEntry(key, fields));
  }

  #chainOf(feed: number): Chain {
    return this.#chains.get(feed) ?? this.#begin(feed, 0, this.#hasLostData);
  }

  #begin(feed: number, number: number, isAfterLoss: boolean): Chain {
    const id = isAfterLoss ? this.#drawId() : 0;
    const oldest = { number, run: 0, endBytes: 0 };
    const chain = {
      id,
      oldest,
      last: number,
      written: number,
      endBytes: 0,
      inherited: 0,
      inheritedBytes: 0,
      ...UNEXAMINED,
    };
    this.#chains.set(feed, chain);
    this.#moveOldest(feed, chain, oldest);
    return chain;
  }

  #drawId(): number {
    const [from, to] = this.#hasLostData ? [FIRST_LOSS_CHAIN, 2 ** 32] : [1, FIRST_LOSS_CHAIN];
    return from + (this.#env.random.nextU32() % (to - from));
  }

  #moveOldest(feed: number, chain: Chain, { number, run, endBytes }: Chain['oldest']): void {
    chain.oldest = { number, run, endBytes };
    this.#pending.push(format.putOldest(feed, chain.oldest, chain.inheritedBytes));
    this.#pending.push(format.putChain(feed, { ...chain, oldest: number }));
  }

  #noteDamage(feed: number, number: number): KvError {
    const chain = this.#chainOf(feed);
    chain.damaged = Math.max(chain.damaged, number);
    return new KvError('KV_CORRUPT', 'some notes of the change feed are unreadable');
  }

  async #load(
    feed: number,
    from: number,
    upTo: number,
  ): Promise<readonly (format.StoredEntry | undefined)[]> {
    const keys: Uint8Array[] = [];
    for (let number = from; number <= upTo; number++) keys.push(format.entryKey(feed, number));
    const values = keys.length === 0 ? [] : await this.#requireStore().readSystem(keys);
    return keys.map((key, at) => format.decodeEntry(key, values[at]));
  }

  /** Resolves when the pending operations are durable. */
  async #flush(): Promise<void> {
    checkServed(await writeSystemKeys(this.#requireStore(), { operations: [], priority: 'live' }));
  }

  #requireStore(): Pick<Store, 'readSystem' | 'writeSystem' | 'atRest'> {
    assert(this.#store !== undefined, 'the notes are used only after `start`');
    return this.#store;
  }
}

/**
 * Whether another node may have noted all its changes well before. A consumer then gets no change
 * for it, and so saves no cursor after it. Such an entry ages only with the next one that is prompt.
 * A mirror's marks count too, because consumers never get them.
 */
function isLate({ atMs, origin, notes }: NoteEntry): boolean {
  if (origin !== undefined) return true;
  return readNotes(notes).every(
    ({ key, ms, checksum }) =>
      atMs - ms >= FEED_LIMITS.lateNoteMs || checksum === DECIDED_EXPIRY || hasMarkPrefix(key),
  );
}
