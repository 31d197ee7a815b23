import { badUsage, expected } from '../../core/errors.js';
import { MARK_PREFIX } from '../../core/feed/mirror-marks.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import { compareStamps, type Stamp } from '../../core/version/version.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { byteText } from '../../stdx/byte-text.js';
import type { KeyRecord } from '../data/records.js';
import type { Warning } from '../output/envelope.js';
import {
  COVERS_MS,
  hasSameValues,
  NO_STAMP,
  READS_AT_ONCE,
  type KeyCopy,
  type MirrorSide,
} from './mirror-side.js';

export const BEGUN = `${MARK_PREFIX}begun`;
const DONE = `${MARK_PREFIX}done`;
/** The id of a namespace follows, then a colon, and the start of the mirror's prefix in hex. */
const ORIGIN = `${MARK_PREFIX}from `;
const PREFIX_BYTES_MAX = 256;
/** How often a mirror renews its marks: while it writes to a target with a feed, and otherwise. */
const RENEW_MS = { busy: 1_000, idle: 60_000 };
/** The time for a running mirror to finish a page, or to begin one for a new change. */
const SETTLE_MS = 2_000;

/** The two sides of a mirror, and which keys it copies. */
export interface MirrorPair {
  readonly source: MirrorSide;
  readonly target: MirrorSide;
  readonly prefix?: Uint8Array | undefined;
  readonly worker?: { readonly index: number; readonly count: number } | undefined;
  readonly warn: (warning: Warning) => void;
  /** Keeps values of the target that are about to be overwritten or deleted. @throws KvError */
  readonly save?: ((former: KeyRecord) => Promise<void>) | undefined;
}

/** Returns a mirror's prefix as its marks spell it. */
export function prefixText({ prefix }: MirrorPair): string {
  return (prefix?.subarray(0, PREFIX_BYTES_MAX) ?? new Uint8Array(0)).toHex();
}

/** Names the mark which says that keys with this prefix came from `side`. */
export function originMark(side: MirrorSide, prefix: string): string {
  return `${ORIGIN}${side.id}:${prefix}`;
}

type Versioned = Pick<KeyCopy, 'key' | 'version'>;

/**
 * Keeps a value from returning to the namespace that it came from, where it could replace a newer one.
 *
 * A mirror marks its target before and after it writes. A mark is the deletion of a reserved key, so
 * it has a version in every mode, needs only the writer role, and shows in no scan. The marks say
 * which namespaces the values came from, and until when. A change that they trace to the mirror's
 * own target is an echo. A mirror passes origins on, so this holds for a ring of any length.
 */
export class LoopGuard {
  readonly #pair: MirrorPair;
  readonly #mayOverwrite: boolean;
  readonly #prefix: string;
  /** The marks in the source. */
  readonly #origins = new Map<string, Stamp>();
  #begun = NO_STAMP;
  #cursor: string | undefined;
  /** The time of the target's newest mark in the source: as first seen, and as last seen. */
  #firstLoopMs = 0;
  #loopMs = 0;
  #hasWaited = false;
  /** The origins that the current writes pass on. */
  #passed: readonly string[] = [];
  #marking = Promise.resolve();
  #markedMs = -Infinity;
  #isWriting = false;

  /** With `mayOverwrite`, echoes replace the target's values unless the other mirror still runs. */
  constructor(pair: MirrorPair, mayOverwrite: boolean) {
    this.#pair = pair;
    this.#mayOverwrite = mayOverwrite;
    this.#prefix = prefixText(pair);
  }

  /**
   * Returns the changes to store, which leaves out the echoes that the target has.
   * @throws KvError KV_USAGE if an echo would replace something else
   */
  async admit(changes: readonly KeyCopy[]): Promise<readonly KeyCopy[]> {
    const { source, target } = this.#pair;
    const equal = new Set<KeyCopy>();
    const conflicts: KeyCopy[] = [];
    const compare = async (change: KeyCopy, state: KeyCopy): Promise<KeyCopy> => {
      const held = await target.read(change.key);
      if (hasSameValues(state, held, Math.max(source.nowMs(), target.nowMs()))) equal.add(change);
      return held;
    };
    await eachAtOnce(await this.suspects(changes), READS_AT_ONCE, async (one) => {
      if ((await compare(one, one)).version !== NO_STAMP && !equal.has(one)) conflicts.push(one);
    });
    await this.allow(conflicts);
    // The other mirror may have caught up since the page was read.
    await eachAtOnce(conflicts, READS_AT_ONCE, async (one) => {
      await compare(one, await source.read(one.key));
    });
    return changes.filter((one) => !equal.has(one));
  }

  /** Returns the changes that may be echoes. Call it before storing any of them. @throws KvError */
  async suspects<C extends Versioned>(changes: readonly C[]): Promise<readonly C[]> {
    // No mirror can read a namespace without a feed.
    if (this.#pair.target.view.changesMs === undefined) return [];
    await this.#readMarks();
    const origins = [...this.#origins.keys()];
    const passed = origins.filter((origin) => changes.some((one) => this.#covers(origin, one)));
    const loops = passed.filter((origin) => this.#isLoop(origin));
    this.#passed = passed;
    if (changes.length > 0) this.#markedMs = -Infinity;
    return changes.filter((one) => loops.some((origin) => this.#covers(origin, one)));
  }

  /** Decides on suspects that differ from the target's keys. @throws KvError KV_USAGE */
  async allow(conflicts: readonly Versioned[]): Promise<void> {
    const { source, target } = this.#pair;
    if (conflicts.length === 0) return;
    // One worker's `done` may come before another's last write, so that one gets time to finish.
    const newestMs = conflicts.reduce((max, { version }) => Math.max(max, version.ms), 0);
    const ageMs = this.#mayOverwrite && !this.#hasWaited ? 0 : source.nowMs() - newestMs;
    await source.pause(SETTLE_MS - Math.max(0, ageMs));
    this.#hasWaited = true;
    const done = await source.markOf(DONE);
    await this.#readMarks();
    const overwrites = this.#mayOverwrite && this.#loopMs === this.#firstLoopMs;
    const isOpen = compareStamps(this.#begun, done) > 0;
    const echo = conflicts.find(({ version }) => isOpen || compareStamps(version, done) <= 0);
    if (echo === undefined || overwrites) return;
    throw badUsage(
      `mirrors form a loop: copying ${quoteBytes(echo.key)} back could undo a write in ${target.title}; to overwrite that namespace, stop the mirror that reads it, and add --mend`,
    );
  }

  /** Stores a record in the target, after the marks that cover it. @throws KvError */
  async store(record: KeyRecord): Promise<void> {
    await this.#cover();
    // After an outage or a rate limit, a write gets a new version, which the marks must cover too.
    await this.#pair.target.store(record, () => this.#cover());
  }

  /** Stores records in one transaction, which may take longer than a mark covers. @throws KvError */
  async storeTogether(records: readonly KeyRecord[]): Promise<void> {
    await this.#pair.target.storeTogether(records, () => this.#cover());
    await this.#cover();
  }

  #cover(): Promise<void> {
    const hasFeed = this.#pair.target.view.changesMs !== undefined;
    return this.#begin(hasFeed ? RENEW_MS.busy : RENEW_MS.idle);
  }

  /** Marks the end of the writes so far, so that later ones count as the target's own. */
  async finish(): Promise<void> {
    // Tombstones are purged. But in a loop, an idle mirror's marks would stop the one that works.
    if (this.#loopMs === 0) await this.#begin(RENEW_MS.idle);
    if (this.#isWriting) await this.#pair.target.markInOrder(DONE);
    this.#isWriting = false;
  }

  #begin(maxAgeMs: number): Promise<void> {
    const { source, target } = this.#pair;
    const nowMs = target.options.clock.monotonicMs();
    if (nowMs - this.#markedMs < maxAgeMs) return this.#marking;
    [this.#markedMs, this.#isWriting] = [nowMs, true];
    const origins = new Set([originMark(source, this.#prefix), ...this.#passed]);
    const marks = [...origins].map((one) => target.mark(one));
    return (this.#marking = Promise.all(marks).then(() => target.markInOrder(BEGUN)));
  }

  async #readMarks(): Promise<void> {
    const { source, target, warn } = this.#pair;
    const begun = await source.markOf(BEGUN);
    if (compareStamps(begun, this.#begun) === 0) return;
    this.#begun = begun;
    if (source.view.changesMs !== undefined) await source.ask(() => this.#listOrigins());
    // The feed lacks the marks from before it was turned on.
    for (const prefix of new Set(['', this.#prefix])) {
      const origin = originMark(target, prefix);
      const version = await source.markOf(origin);
      if (version !== NO_STAMP) this.#origins.set(origin, version);
    }
    for (const [origin, { ms }] of this.#origins)
      if (this.#isLoop(origin)) this.#loopMs = Math.max(this.#loopMs, ms);
    if (this.#loopMs === 0 || this.#firstLoopMs > 0) return;
    this.#firstLoopMs = this.#loopMs;
    const message = `the source is itself a copy of ${target.title}: if that mirror still runs, stop one, because they form a loop`;
    warn({ code: 'KV_MIRROR_LOOP', message });
  }

  /** Only a feed can list deletions. */
  async #listOrigins(): Promise<void> {
    const { client, namespace, signal } = this.#pair.source.options;
    const start = { cursor: this.#cursor, history: true, follow: false };
    const feed = client.changes({ namespace, signal, prefix: ORIGIN, ...start });
    try {
      for await (const { key, version } of feed)
        if (version !== undefined) this.#origins.set(byteText(key), version);
      this.#cursor = feed.cursor;
    } catch (error) {
      if (expected(error).code !== 'KV_CHANGES_GAP') throw error;
      // This is no gap in the data, and a running mirror renews its marks.
      this.#cursor = undefined;
      if (start.cursor !== undefined) await this.#listOrigins();
    }
  }

  #isLoop(origin: string): boolean {
    const own = originMark(this.#pair.target, this.#prefix);
    return own.startsWith(origin) || origin.startsWith(own);
  }

  #covers(origin: string, { key, version }: Versioned): boolean {
    if (version.ms > (this.#origins.get(origin) ?? NO_STAMP).ms + COVERS_MS) return false;
    const prefix = origin.slice(origin.lastIndexOf(':') + 1);
    return key.subarray(0, prefix.length / 2).toHex() === prefix;
  }
}
