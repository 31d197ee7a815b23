import { compareVersions, formatVersion, type Version } from '../../core/version/version.js';
import { describeEntry, type Entry, type Reading } from './reading.js';
import { dependsOn, isRange, passes, type Test, type Transfer, type Write } from './transfer.js';

/** A node orders a write after its caller's last version only if that is less than 5 s ahead. */
const FOLLOWED_MS = 4_900;

/** A reading, with the virtual times between which its moment must lie. */
export interface TimedReading {
  readonly kind: string;
  readonly reading: Reading;
  readonly startMs: number;
  readonly endMs: number;
  /** If given, it must have exactly the versions up to this time. */
  readonly cutMs?: number | undefined;
  /** The highest node clock until the end. */
  readonly highestWallMs: number;
}

/** What a commit has made of a key. */
interface Stored {
  readonly by: Transfer;
  readonly entry: Entry | undefined;
  /** No node whose clock is below this finds it expired. */
  readonly expiresFromMs: number;
}

/**
 * The exact history of the bank. Each marker has the version of its transfer, and versions are the
 * order in which transactions take effect. So the history can be replayed, and needs no search.
 */
export class CommitOrder {
  /** What the replay has found wrong. */
  readonly problems: string[] = [];
  readonly #versions = new Map<Transfer, Version>();
  /** The states of each key, oldest first. */
  readonly #stored = new Map<string, Stored[]>();
  /** The tests of each prefix, and of each key since it was last written. */
  readonly #tests = new Map<string, { readonly by: Transfer; readonly test: Test }[]>();
  /** For each commit, those that must come directly before it. */
  readonly #needs = new Map<Transfer, Transfer[]>();
  /** The appended keys, by their value. */
  readonly #keysOf: ReadonlyMap<string | undefined, readonly string[]>;
  readonly #lastAppended = new Map<string, string>();

  /** @param final all keys, after the last transfer */
  constructor(transfers: readonly Transfer[], final: Reading['entries']) {
    this.#keysOf = Map.groupBy(final.keys(), (key) => final.get(key)?.value);
    for (const transfer of transfers) {
      const version = final.get(transfer.marker)?.version;
      if (version !== undefined) this.#versions.set(transfer, version);
    }
    for (const [transfer, version] of [...this.#versions].sort((a, b) =>
      compareVersions(a[1], b[1]),
    ))
      for (const problem of this.#replay(transfer, version))
        this.problems.push(`the transfer ${transfer.marker} ${problem}`);
  }

  /**
   * Says why no moment explains a reading. A moment is a set of commits, with all that they need. The
   * smallest candidate has those that the reading shows, and those that were acknowledged before it.
   */
  problemOf({ reading, startMs, endMs, cutMs, highestWallMs }: TimedReading): string | undefined {
    const { entries, ranges, changed } = reading;
    if (changed.length > 0) return `gives two answers for ${changed[0]}`;
    const isRead = (key: string): boolean => entries.has(key) || ranges.some((has) => has(key));
    const isDue = (one: Transfer): boolean => {
      const isEarlier = (one.appliedMs ?? endMs) < startMs;
      if (cutMs === undefined) return isEarlier;
      const isInCut = (one.version?.ms ?? 0) <= cutMs;
      // A range that is lost for a snapshot has no part in the cut. Its earlier versions may be above it, and its later ones below.
      const isShown = one.writes.some(({ key }) => isRead(key));
      return isShown ? isEarlier || isInCut : isInCut && one.startMs <= endMs;
    };
    const moment = new Set(this.#needs.keys().filter(isDue));
    for (const [key, entry] of entries) {
      if (entry === undefined) continue;
      const stored = this.#stored.get(key)?.findLast((one) => isSame(one.entry, entry));
      if (stored === undefined) return `has ${key} as ${describeEntry(entry)}, which nothing wrote`;
      moment.add(stored.by);
    }
    const scanned = ranges.length === 0 ? [] : this.#stored.keys();
    const keys = [
      ...entries.keys(),
      ...[...scanned].filter((key) => ranges.some((has) => has(key))),
    ];
    for (let size = -1; size < moment.size;) {
      for (const one of moment) for (const needed of this.#needs.get(one) ?? []) moment.add(needed);
      ({ size } = moment);
      for (const key of keys) {
        const states = this.#stored.get(key) ?? [];
        const at = states.findLastIndex(({ by }) => moment.has(by));
        const state = states[at];
        const entry = entries.get(key);
        if (isSame(state?.entry, entry)) continue;
        if (entry === undefined && state && state.expiresFromMs <= highestWallMs) continue;
        const deletion = states.find((one, i) => i > at && one.entry === undefined);
        if (entry !== undefined || deletion === undefined)
          return `has ${key} as ${describeEntry(entry)}, although its moment has the transfer ${state?.by.marker}, which made it ${describeEntry(state?.entry)}`;
        moment.add(deletion.by);
      }
    }
    const late = moment
      .values()
      .find((one) => one.startMs > endMs || (one.version?.ms ?? 0) > (cutMs ?? Infinity));
    return late && `needs the transfer ${late.marker}, which is after its moment`;
  }

  *#replay(transfer: Transfer, version: Version): Generator<string> {
    const { tests, writes, after, results, appliedMs = Infinity } = transfer;
    if (compareVersions(transfer.version ?? version, version) !== 0)
      yield `has stored ${formatVersion(version)}, but returned another version`;
    transfer.version = version;
    const earlierMs = (after && this.#versions.get(after)?.ms) ?? Infinity;
    const needs = after && earlierMs < transfer.lowestWallMs + FOLLOWED_MS ? [after] : [];
    if (needs.some((one) => !this.#needs.has(one)))
      yield `has a lower version than ${after?.marker}, which its client had finished before`;
    // A transfer that was never acknowledged may have applied long after its call has ended.
    const wallMs = Math.max(
      transfer.highestWallMs ?? 0,
      transfer.outcome === 'unknown' ? version.ms : 0,
    );
    for (const test of tests) {
      const keys = isRange(test) ? [...this.#stored.keys()] : [test.key];
      const found = new Map<string, string>();
      for (const key of keys.filter((one) => dependsOn(test, one)).sort()) {
        const { by, entry, expiresFromMs = 0 } = this.#stored.get(key)?.at(-1) ?? {};
        if (by !== undefined) needs.push(by);
        if (entry && expiresFromMs > wallMs) found.set(key, entry.value);
      }
      if (!passes(test, found))
        yield `has applied, but ${JSON.stringify(test)} fails on ${JSON.stringify([...found])}`;
    }
    for (const write of writes) {
      const key =
        write.kind === 'append' ? yield* this.#appendedBy(transfer, write.key) : write.key;
      if (key === undefined) continue;
      const states = this.#stored.getOrInsert(key, []);
      const last = states.at(-1);
      const value = valueAfter(write, last?.entry);
      const right = write.kind === 'append' ? key : value;
      const returned = results?.get(write.key) ?? right;
      if (returned !== right) yield `has returned ${returned} for ${write.key}, and not ${right}`;
      if (last !== undefined) needs.push(last.by);
      const prefix = key.slice(0, key.lastIndexOf(':') + 1);
      for (const { by, test } of [key, prefix].flatMap((one) => this.#tests.get(one) ?? []))
        if (dependsOn(test, key)) needs.push(by);
      this.#tests.delete(key);
      const ttlMs = ('ttlMs' in write ? write.ttlMs : undefined) ?? Infinity;
      const expiresFromMs = transfer.lowestWallMs + (transfer.setBackMs ?? 0) + ttlMs;
      const entry = value === undefined ? undefined : { value, version };
      states.push({ by: transfer, entry, expiresFromMs });
    }
    for (const test of tests) this.#tests.getOrInsert(test.key, []).push({ by: transfer, test });
    this.#needs.set(transfer, needs);
    const later = needs.find(({ startMs }) => startMs > appliedMs);
    if (later !== undefined)
      yield `has a higher version than ${later.marker}, which began after it`;
  }

  /** An append's value is its transfer's marker. */
  *#appendedBy({ marker }: Transfer, prefix: string): Generator<string, string | undefined> {
    const keys = this.#keysOf.get(marker)?.filter((key) => key.startsWith(prefix)) ?? [];
    const [key] = keys;
    if (keys.length !== 1) yield `has appended ${keys.length} keys to ${prefix}`;
    if (key === undefined) return undefined;
    if (key < (this.#lastAppended.get(prefix) ?? '')) yield `has appended ${key} out of order`;
    this.#lastAppended.set(prefix, key);
    return key;
  }
}

function valueAfter(write: Write, before: Entry | undefined): string | undefined {
  if (write.kind === 'delete') return undefined;
  return write.kind === 'add' ? String(Number(before?.value ?? 0) + write.amount) : write.value;
}

function isSame(a: Entry | undefined, b: Entry | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.value === b.value && compareVersions(a.version, b.version) === 0;
}
