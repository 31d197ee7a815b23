import { SlotMap, type SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_COUNT, slotOf } from '../../core/ring/token.js';
import { tokenOfData } from '../../core/version/data-key.js';
import { hasSiblings } from '../../core/version/record-codec.js';
import type { Version } from '../../core/version/version.js';
import type { Random } from '../../env/random.js';
import type { BatchOperation } from '../../env/storage.js';
import type { Derivation, RecordChange } from '../record-change.js';
import { sealRuns, unsealRuns } from '../sealed-runs.js';
import { DOT_SALTS_KEY, sealU48, SIBLING_COUNT_KEY, unsealU48 } from '../system-keys.js';

/** The sealed values that an earlier run stored. */
export interface StoredSiblingState {
  readonly salts?: Uint8Array | undefined;
  readonly count?: Uint8Array | undefined;
}

/** If the salts form more runs of slots than this, all slots get one new salt, which bounds their size. */
const RUNS_MAX = 1024;
const TWO_32 = 0x1_0000_0000;
const NOTHING: readonly BatchOperation[] = [];

/**
 * A shard's state for `siblings` namespaces: the writer ids of its dots, and the number of keys
 * with siblings. It writes nothing until the shard holds such keys.
 *
 * A dot covers all earlier dots of its writer, so a writer must never forget a value that it wrote.
 * A shard does forget when it replaces a corrupt record or clears a range. It then becomes a new
 * writer for those slots: a dot's writer id is the shard's, XORed with a random salt of the slot.
 *
 * The salts are on disk only between a clean shutdown and the next batch. After a crash, or from an
 * image of a running node, the shard is therefore a new writer too. A new salt is always safe, and
 * costs one clock entry in each key that is written again.
 */
export class ShardSiblings implements Derivation {
  readonly #random: Pick<Random, 'nextU32'>;
  /** Undefined until the first dot. */
  #salts: SlotMap | undefined;
  #areSaltsStored: boolean;
  #count: number;

  constructor(random: Pick<Random, 'nextU32'>, { salts, count }: StoredSiblingState = {}) {
    this.#random = random;
    const runs = salts && unsealRuns(DOT_SALTS_KEY, salts);
    this.#salts = runs && new SlotMap(runs);
    this.#areSaltsStored = salts !== undefined;
    this.#count = (count && unsealU48(SIBLING_COUNT_KEY, count)) ?? 0;
  }

  /** Keys with more than one value. It is an estimate once records have been corrupted or lost. */
  get count(): number {
    return this.#count;
  }

  /** Turns a new version from the shard's clock into a dot for a key with this token. */
  dotOf({ ms, logical, writerHi, writerLo }: Version, token: number): Version {
    const salt = (this.#salts ?? this.#renewAll()).at(slotOf(token));
    return {
      ms,
      logical,
      writerHi: (writerHi ^ Math.floor(salt / TWO_32)) >>> 0,
      writerLo: (writerLo ^ salt) >>> 0,
    };
  }

  /** Changes the writer id of slots that lose records. */
  forget(runs: readonly SlotRun[]): void {
    if (this.#salts === undefined) return;
    const value = this.#drawSalt();
    for (const run of runs) this.#salts.set(run, value);
    if (this.#salts.runs().length > RUNS_MAX) this.#renewAll();
  }

  derive(changes: readonly RecordChange[]): readonly BatchOperation[] {
    let added = 0;
    for (const { dataKey, before, after } of changes) {
      if (typeof before === 'string') {
        const slot = slotOf(tokenOfData(dataKey));
        this.forget([{ from: slot, to: slot + 1 }]);
      } else added += Number(hasSiblings(after)) - Number(hasSiblings(before));
    }
    if (added === 0) return NOTHING;
    this.#count = Math.max(0, this.#count + added);
    return [
      { type: 'put', key: SIBLING_COUNT_KEY, value: sealU48(SIBLING_COUNT_KEY, this.#count) },
    ];
  }

  extraOperations(): readonly BatchOperation[] {
    if (!this.#areSaltsStored) return NOTHING;
    this.#areSaltsStored = false;
    return [{ type: 'del', key: DOT_SALTS_KEY }];
  }

  /** Returns the last batch of a clean shutdown, which lets the next run keep the writer ids. */
  atClose(): readonly BatchOperation[] {
    if (this.#salts === undefined) return NOTHING;
    this.#areSaltsStored = false;
    return [
      { type: 'put', key: DOT_SALTS_KEY, value: sealRuns(DOT_SALTS_KEY, this.#salts.runs()) },
    ];
  }

  #renewAll(): SlotMap {
    this.#salts = new SlotMap([{ from: 0, to: SLOT_COUNT, value: this.#drawSalt() }]);
    return this.#salts;
  }

  /** Returns 48 random bits. */
  #drawSalt(): number {
    return (this.#random.nextU32() >>> 16) * TWO_32 + this.#random.nextU32();
  }
}
