import {
  byKey,
  isInRange,
  rangeRefusal,
  type KeyRange,
  type LiveKey,
  type RangeCondition,
} from '../../../core/range-condition.js';
import type { KeyValue, PartitionRange } from '../../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import { DATA_KEY_HEADER } from '../../../core/version/data-key.js';
import type { RecordHead } from '../../../core/version/record.js';
import { assert } from '../../../stdx/assert.js';
import { byteText } from '../../../stdx/byte-text.js';
import { compareBytes } from '../../../stdx/bytes.js';
import { rangeOf } from '../../pages/scan-range.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { transactionIn, type Command } from './commands.js';
import type { ScannedRange } from './range-read.js';

/** What a draft knows about the keys of its partition. */
interface DraftKeys {
  /** The keys that the batch has written so far, by their `byteText`. */
  readonly written: ReadonlyMap<string, KeyValue>;
  readonly liveOf: (key: Uint8Array) => RecordHead | undefined;
  /** Whether a record that the batch has not replaced is live. */
  readonly isLive: (record: RecordHead) => boolean;
  /**
   * Returns whether the ballot will give the key a tombstone.
   * @param isInTheWay even a value that expired below the watermark gets one, so that the next ballot reads past it
   */
  readonly noteExpiry: (key: Uint8Array, record: RecordHead, isInTheWay: boolean) => boolean;
}

/** The stored values of a range. They are complete below `until`, or else in the whole range. */
interface KnownRange {
  readonly values: readonly { readonly key: Uint8Array; readonly record: RecordHead }[];
  readonly until: Uint8Array | undefined;
}

/** The name of the range that a batch's scan reads. */
export const SCAN = 'scan';
const TOMBSTONE_BYTES = 64;
const NO_PREFIX = new Uint8Array(0);

/** Returns the ranges that a batch reads, if any, by their names. */
export function rangesReadBy(
  batch: readonly { readonly submission: { readonly command: Command } }[],
  { namespace, partition: tag }: PartitionAddress,
): ReadonlyMap<string, PartitionRange> | undefined {
  let ranges: Map<string, PartitionRange> | undefined;
  for (const {
    submission: { command },
  } of batch) {
    if (command.kind === 'scan') (ranges ??= new Map()).set(SCAN, command.range);
    for (const one of transactionIn(command)?.conditions ?? []) {
      if (one.kind !== 'range') continue;
      const wanted = one.keys.length + SERIAL_LIMITS.unlistedKeys;
      ranges ??= new Map();
      ranges.set(nameOf(one), {
        ...rangeOf(namespace, { tag, prefix: NO_PREFIX, from: one.from, to: one.to }),
        prefix: NO_PREFIX,
        wantsValues: false,
        // An expired value needs a decided tombstone, so the replicas must list it.
        liveAtMs: 0,
        limit: Math.max(wanted, ranges.get(nameOf(one))?.limit ?? 0),
      });
    }
  }
  return ranges;
}

/** The ranges of a batch's conditions, as its commands change them. TRANSACTIONS.md has the rules. */
export class RangeDraft {
  readonly #keys: DraftKeys;
  readonly #ranges = new Map<string, KnownRange>();
  /** The bytes of the keys that get a tombstone. */
  #expiredBytes = 0;

  constructor(scanned: ReadonlyMap<string, ScannedRange>, keys: DraftKeys) {
    this.#keys = keys;
    for (const [name, range] of scanned)
      if (name !== SCAN) this.#ranges.set(name, this.#take(range));
  }

  /** Returns the keys of a range that have a stored value, even an expired one. */
  storedIn(range: KeyRange): readonly Uint8Array[] {
    return this.#known(range).values.map(({ key }) => key);
  }

  /** Returns the live keys of a range in ascending order, as far as they are known. */
  liveIn(range: KeyRange): readonly (LiveKey & Pick<RecordHead, 'expiresAtMs'>)[] {
    const { written, liveOf, isLive } = this.#keys;
    const { values, until } = this.#known(range);
    const live = values.filter(({ key, record }) => !written.has(byteText(key)) && isLive(record));
    const part = { ...range, to: until ?? range.to };
    for (const { key } of written.values()) {
      const record = isInRange(part, key) ? liveOf(key) : undefined;
      if (record !== undefined) live.push({ key, record });
    }
    return live
      .sort(byKey)
      .map(({ key, record: { version, expiresAtMs } }) => ({ key, version, expiresAtMs }));
  }

  /** Whether a condition can be judged: its range is known, or the known part has changed. */
  canJudge(condition: RangeCondition): boolean {
    const { until } = this.#known(condition);
    if (until === undefined) return true;
    const keys = condition.keys.filter(({ key }) => compareBytes(key, until) < 0);
    return rangeRefusal({ ...condition, keys }, this.liveIn(condition)) !== undefined;
  }

  /** Notes the expired values of a range. It ends the range where one proposal has enough of them. */
  #take({ copies, until, isWhole }: ScannedRange): KnownRange {
    const values: KnownRange['values'][number][] = [];
    for (const { dataKey, record } of copies) {
      const key = dataKey.subarray(DATA_KEY_HEADER);
      if (record.expiresAtMs !== undefined && this.#expiredBytes >= SERIAL_LIMITS.batchBytes)
        return { values, until: key };
      if (this.#keys.noteExpiry(key, record, !isWhole && !record.tombstone))
        this.#expiredBytes += dataKey.length + TOMBSTONE_BYTES;
      values.push({ key, record });
    }
    return { values, until: isWhole ? undefined : until.subarray(DATA_KEY_HEADER) };
  }

  #known(range: KeyRange): KnownRange {
    const known = this.#ranges.get(nameOf(range));
    assert(known !== undefined, 'a ballot reads the range of each condition');
    return known;
  }
}

function nameOf({ from, to }: KeyRange): string {
  return `${from.toHex()} ${to.toHex()}`;
}
