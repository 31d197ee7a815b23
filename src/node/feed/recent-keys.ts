import type { KeyChange } from '../../core/feed/feed-messages.js';
import type { Note } from '../../core/feed/note.js';
import type { Version } from '../../core/version/version.js';
import type { KeyState } from './key-reader.js';

/** What a stream last delivered of a key. */
interface DeliveredKey {
  /** The record that needs no further read, as a note identifies it. */
  readonly ms: number;
  readonly checksum: number;
  readonly deleted: boolean;
  readonly version: Version | undefined;
  readonly expiresAtMs: number | undefined;
  readonly siblings: number;
}

/**
 * The keys that one stream delivered last, so that the notes of all replicas cause one event.
 * Forgetting a key only repeats its change. Two generations take the place of an eviction order.
 */
export class RecentKeys {
  readonly #merges: boolean;
  #young = new Map<string, DeliveredKey>();
  #old = new Map<string, DeliveredKey>();
  /** The young keys, of which a long one counts as several. */
  #weight = 0;

  /** With `merges`, the records are sibling sets, whose versions do not order them. */
  constructor(merges: boolean) {
    this.#merges = merges;
  }

  /** Whether the noted record, or a later one, has been delivered. */
  covers(name: string, note: Note): boolean {
    const last = this.#young.get(name) ?? this.#old.get(name);
    if (last === undefined) return false;
    if (!this.#merges && note.ms < (last.version?.ms ?? 0)) return true;
    // One replica may sweep or drop a value that a read without it still finds.
    return (
      note.ms === last.ms && note.checksum === last.checksum && (last.deleted || !note.isDeletion)
    );
  }

  /** Remembers a read that the note caused, and returns whether its result is new to the stream. */
  add(name: string, { change, record }: KeyState, note: Note): boolean {
    const last = this.#young.get(name) ?? this.#old.get(name);
    const { ms, checksum } = record ?? note;
    const { deleted, version, expiresAtMs } = change;
    const siblings = change.siblings?.length ?? 0;
    if (!this.#young.has(name)) this.#weight += 1 + (name.length >>> 7);
    this.#young.set(name, { ms, checksum, deleted, version, expiresAtMs, siblings });
    if (last === undefined || !looksAlike(last, change) || last.siblings !== siblings) return true;
    // Sets, and two writes with one version, can differ in ways that only the checksum shows.
    return !deleted && record !== undefined && last.checksum !== checksum;
  }

  /** Forgets the older keys once there are about `maxKeys`. */
  limit(maxKeys: number): void {
    if (2 * this.#weight < maxKeys) return;
    this.#weight = 0;
    this.#old = this.#young;
    this.#young = new Map();
  }
}

/**
 * Whether a read that an open write has caused shows a change. The read has ended that write. If it
 * applied, the key has its version or a later one.
 */
export function hasChangedSince({ change }: KeyState, open: Note): boolean {
  return change.version !== undefined && change.version.ms >= open.ms;
}

function looksAlike(last: DeliveredKey, { deleted, version, expiresAtMs }: KeyChange): boolean {
  const before = last.version;
  return (
    last.deleted === deleted &&
    last.expiresAtMs === expiresAtMs &&
    before?.ms === version?.ms &&
    before?.logical === version?.logical &&
    before?.writerHi === version?.writerHi &&
    before?.writerLo === version?.writerLo
  );
}
