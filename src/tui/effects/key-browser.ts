import { KvError } from '../../core/errors.js';
import type { Sibling } from '../../core/operations.js';
import { concatBytes, utf8Encode } from '../../stdx/bytes.js';
import { sortedByName } from '../../stdx/compare-names.js';
import { keyText } from '../../stdx/inert-text.js';
import { messageOf } from './deadline.js';
import type { ChangedKey, KeyPage, ListedKey } from '../source.js';
import type { Browse, KeyRow, KeyScan, Moment } from '../state/state.js';
import { valueLines } from '../text/value-lines.js';
import { selectedKey } from '../views/Keys.js';
import type { WatchParts } from './watch-parts.js';

/** A prefix does not shorten a scan, so one keystroke reads only this much. */
const BATCH = { keys: 200, pages: 20 };
const KEPT_KEYS = 2000;
/** How often the selected value is read, a large one, a list that takes only one batch, and changes. */
const EVERY_MS = { value: 1900, largeValue: 30_000, list: 4900, changes: 400 };
const LARGE_BYTES = 64 * 1024;
const NO_VERSION = { ms: 0, logical: 0, writerHi: 0, writerLo: 0 };

type Parts = WatchParts<'namespaces' | 'scan' | 'changes' | 'values' | 'owners'>;

/** Fetches what the Keys view shows, one call at a time, and keeps it current while it is open. */
export class KeyBrowser {
  readonly #parts: Parts;
  #isFetching = false;
  #isStopped = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  refresh(): void {
    const state = this.#parts.state();
    const { view, browse, link } = state;
    if (view !== 'keys' || link.kind !== 'live' || this.#isFetching || this.#isStopped) return;
    const row = selectedKey(state);
    const isDue = (at: Moment | undefined, everyMs: number): boolean =>
      state.frozen === undefined && at !== undefined && state.now.monoMs - at.monoMs >= everyMs;
    const valueMs = (row?.sizeBytes ?? 0) > LARGE_BYTES ? EVERY_MS.largeValue : EVERY_MS.value;
    const { detail } = browse;
    if (browse.feed && (browse.isLoading || isDue(browse.triedAt, EVERY_MS.changes)))
      void this.#apply(browse, this.#follow(browse));
    else if (browse.isLoading) void this.#apply(browse, this.#list(browse));
    else if (row !== undefined && (row.id !== detail?.id || isDue(detail.readAt, valueMs)))
      void this.#apply(browse, this.#read(browse, row));
    else if (browse.isWhole === true && isDue(browse.triedAt, EVERY_MS.list))
      void this.#apply(browse, this.#list(browse));
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Drops the result if the user has asked for another list meanwhile. */
  async #apply(before: Browse, pending: Promise<Partial<Browse>>): Promise<void> {
    this.#isFetching = true;
    const change = await pending;
    this.#isFetching = false;
    if (this.#isWanted(before))
      this.#parts.dispatch({ type: 'browse', browse: { ...before, ...change } });
    this.refresh();
  }

  #isWanted(browse: Browse): boolean {
    return !this.#isStopped && this.#parts.state().browse === browse;
  }

  /** Continues the unfinished scans, or else lists the keys from the start. */
  async #list(browse: Browse): Promise<Partial<Browse>> {
    const { source, target, state } = this.#parts;
    const isFirst = browse.unfinished.length === 0;
    const scans = isFirst
      ? prefixesOf(browse.prefix).map((prefix) => ({ prefix }))
      : browse.unfinished;
    const found: ListedKey[] = [];
    const unfinished: KeyScan[] = [];
    let { namespaces } = browse;
    let progress = 1;
    try {
      namespaces = await source.namespaces(target());
      for (const scan of scans) {
        const batch = await this.#scan(browse, scan);
        found.push(...batch.entries);
        if (batch.cursor === undefined) continue;
        unfinished.push({ prefix: scan.prefix, cursor: batch.cursor });
        progress = Math.min(progress, batch.progress);
      }
    } catch (error) {
      return { namespaces, error: messageOf(error), isLoading: false, triedAt: state().now };
    }
    const added = found.map((one) => ({ id: one.key.toHex(), text: keyText(one.key), ...one }));
    const all = [...(isFirst ? [] : browse.rows), ...sortedByName(added, ({ text }) => text)];
    const rows = [...new Map(all.map((row) => [row.id, row])).values()].slice(-KEPT_KEYS);
    const { now } = state();
    return {
      ...{ rows, unfinished, progress, namespaces, error: undefined, isLoading: false },
      ...(isFirst && { listedAt: now, triedAt: now, isWhole: unfinished.length === 0 }),
    };
  }

  /** Puts the keys that have changed on top. With too many, or after a gap, it goes on from now. */
  async #follow(browse: Browse): Promise<Partial<Browse>> {
    const { source, target, state } = this.#parts;
    const { namespace, feed } = browse;
    const [prefix] = prefixesOf(browse.prefix);
    const done = (): Partial<Browse> => ({ isLoading: false, triedAt: state().now });
    try {
      const { changes, cursor } = await source.changes(
        { namespace, prefix, cursor: feed?.cursor },
        target(),
      );
      const all = [...changes.map(rowOf).reverse(), ...browse.rows];
      const seen = new Set<string>();
      const rows = all.filter(({ id }) => !seen.has(id) && seen.add(id)).slice(0, KEPT_KEYS);
      const hasSkipped = feed?.hasSkipped === true || cursor === undefined;
      return { rows, feed: { cursor, hasSkipped }, error: undefined, ...done() };
    } catch (error) {
      const hasGap = error instanceof KvError && error.code === 'KV_CHANGES_GAP';
      return {
        ...(hasGap ? { feed: { hasSkipped: true } } : { error: messageOf(error) }),
        ...done(),
      };
    }
  }

  async #scan(browse: Browse, { prefix, cursor: from }: KeyScan): Promise<KeyPage> {
    const { source, target } = this.#parts;
    const { namespace } = browse;
    const entries: ListedKey[] = [];
    let cursor = from;
    let progress = 0;
    for (let pages = 0; pages < BATCH.pages && this.#isWanted(browse); pages++) {
      const page = await source.scan({ namespace, prefix, cursor, limit: BATCH.keys }, target());
      entries.push(...page.entries);
      ({ cursor, progress } = page);
      if (cursor === undefined || entries.length >= BATCH.keys) break;
    }
    // Among billions of keys, the scan may never reach the one that was typed in full.
    if (from === undefined && cursor !== undefined && prefix.length > 0)
      for (const { value, version, expiresAtMs } of await source.values(
        prefix,
        target(),
        namespace,
      ))
        entries.push({ key: prefix, sizeBytes: value.length, version, expiresAtMs });
    return { entries, cursor, progress };
  }

  async #read({ namespace, rows }: Browse, row: KeyRow): Promise<Partial<Browse>> {
    const { source, target, state } = this.#parts;
    // The replicas come first, because reading the value repairs them.
    const owners = await source.owners(row.key, target(), namespace).catch(messageOf);
    const values = await source.values(row.key, target(), namespace).catch(messageOf);
    const read = { id: row.id, owners, readAt: state().now };
    if (typeof values === 'string') return { detail: { value: values, ...read } };
    return {
      rows: rows.map((one) => (one === row ? withValues(row, values) : one)),
      detail: { value: valueLines(values), ...read },
    };
  }
}

function rowOf({ key, value, version = NO_VERSION, expiresAtMs }: ChangedKey): KeyRow {
  const shown = { id: key.toHex(), text: keyText(key), sizeBytes: value?.length ?? 0 };
  return { key, version, expiresAtMs, isGone: value === undefined, ...shown };
}

/** Brings a row up to date with what a read has returned. */
function withValues(row: KeyRow, values: readonly Sibling[]): KeyRow {
  const [only] = values;
  if (only === undefined || values.length > 1) return { ...row, isGone: only === undefined };
  const { value, version, expiresAtMs } = only;
  return { ...row, sizeBytes: value.length, version, expiresAtMs, isGone: false };
}

/**
 * Encodes a prefix, in which `\xNN` is one byte. Lists show a binary key as `0x` and hex, but a
 * text key can look the same, so such a prefix stands for both.
 */
function prefixesOf(text: string): readonly Uint8Array[] {
  const byte = (hex: string): Uint8Array => Uint8Array.of(parseInt(hex, 16));
  const parts = text.split(/\\x([\da-fA-F]{2})/);
  const typed = concatBytes(
    ...parts.map((part, i) => (i % 2 === 0 ? utf8Encode(part) : byte(part))),
  );
  const pairs = /^0x(?:[\da-f]{2})+$/i.test(text) ? text.slice(2).match(/../g) : null;
  return pairs === null ? [typed] : [concatBytes(...pairs.map(byte)), typed];
}
