import { concatBytes, toHex, utf8Encode } from '../../stdx/bytes.js';
import { sortedByName } from '../../stdx/compare-names.js';
import { keyText } from '../../stdx/inert-text.js';
import { messageOf } from './deadline.js';
import type { ListedKey } from '../source.js';
import type { Browse, KeyRow } from '../state/state.js';
import { valueLines } from '../text/value-lines.js';
import { selectedKey } from '../views/Keys.js';
import type { WatchParts } from './watch-parts.js';

/** A prefix does not shorten a scan, so one keystroke reads only this much. */
const BATCH = { keys: 200, pages: 20 };
const KEPT_KEYS = 2000;

type Parts = WatchParts<'namespaces' | 'scan' | 'values' | 'owners'>;

/** Fetches what the Keys view shows, one call at a time and only when the user asks. */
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
    if (browse.isLoading) void this.#apply(browse, this.#list(browse));
    else if (row !== undefined && row.id !== browse.detail?.id)
      void this.#apply(browse, this.#read(browse, row));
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

  async #list(browse: Browse): Promise<Partial<Browse>> {
    const { source, target } = this.#parts;
    const { namespace } = browse;
    const prefix = prefixBytes(browse.prefix);
    let { cursor, progress, namespaces } = browse;
    let error: string | undefined;
    const found: ListedKey[] = [];
    try {
      namespaces = await source.namespaces(target());
      for (let pages = 0; pages < BATCH.pages && this.#isWanted(browse); pages++) {
        const page = await source.scan({ namespace, prefix, cursor, limit: BATCH.keys }, target());
        found.push(...page.entries);
        ({ cursor, progress } = page);
        if (cursor === undefined || found.length >= BATCH.keys) break;
      }
      // Among billions of keys, the scan may never reach the one that was typed in full.
      if (browse.cursor === undefined && cursor !== undefined && prefix.length > 0)
        for (const { value, version, expiresAtMs } of await source.values(
          prefix,
          target(),
          namespace,
        ))
          found.push({ key: prefix, sizeBytes: value.length, version, expiresAtMs });
    } catch (thrown) {
      error = messageOf(thrown);
    }
    const added = found.map((one) => ({ id: toHex(one.key), text: keyText(one.key), ...one }));
    const all = [...browse.rows, ...sortedByName(added, ({ text }) => text)];
    const rows = [...new Map(all.map((row) => [row.id, row])).values()].slice(-KEPT_KEYS);
    return { rows, cursor, progress, namespaces, error, isLoading: false };
  }

  async #read({ namespace }: Browse, { id, key }: KeyRow): Promise<Partial<Browse>> {
    const { source, target } = this.#parts;
    // The replicas come first, because reading the value repairs them.
    const owners = await source.owners(key, target(), namespace).catch(messageOf);
    const value = await source.values(key, target(), namespace).then(valueLines, messageOf);
    return { detail: { id, owners, value } };
  }
}

/** Encodes a prefix, in which `\xNN` is one byte. */
function prefixBytes(text: string): Uint8Array {
  const parts = text.split(/\\x([\da-fA-F]{2})/);
  return concatBytes(
    ...parts.map((part, i) => (i % 2 === 0 ? utf8Encode(part) : Uint8Array.of(parseInt(part, 16)))),
  );
}
