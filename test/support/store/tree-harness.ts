import { hashAt } from '../../../src/core/hash-tree/leaf-hashes.js';
import { LEAF_COUNT, leafOf } from '../../../src/core/hash-tree/leaf.js';
import { DATA_KEYS, decodeDataKey } from '../../../src/core/version/data-key.js';
import { decodeRecord } from '../../../src/core/version/record-codec.js';
import { assert } from '../../../src/stdx/assert.js';
import type { Hash64 } from '../../../src/stdx/hash64.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { HashTree } from '../../../src/store/hash-tree/hash-tree.js';
import { itemHash } from '../../../src/store/hash-tree/item-hash.js';
import type { SpanLimits } from '../../../src/store/hash-tree/span-table.js';
import { StoreUnderTest } from './store-harness.js';

/** The whole ring. */
export const ALL = [{ from: 0, to: LEAF_COUNT }];

/** A store that maintains a hash tree. */
export class TreeUnderTest extends StoreUnderTest {
  hashTree!: HashTree;
  /** Page cache size. A small value forces frequent evictions. */
  cacheBytes: number | undefined;
  spanLimits: SpanLimits | undefined;

  static override async open(cacheBytes?: number): Promise<TreeUnderTest> {
    const under = new TreeUnderTest();
    under.cacheBytes = cacheBytes;
    await under.reopen();
    return under;
  }

  /** Opens a store in which slots with few records count as large. */
  static async openWithSpans(spanLimits: SpanLimits): Promise<TreeUnderTest> {
    const under = new TreeUnderTest();
    under.spanLimits = spanLimits;
    await under.reopen();
    return under;
  }

  /** Adds a hash tree to a store that has records but never had a tree. */
  static async openOn(before: StoreUnderTest, cacheBytes?: number): Promise<TreeUnderTest> {
    await before.store.close();
    const under = new TreeUnderTest();
    under.cacheBytes = cacheBytes;
    under.disk = before.disk;
    under.gate = before.gate;
    await under.reopen();
    return under;
  }

  override async reopen(): Promise<TreeUnderTest['store']> {
    const { clock, metrics, log, unlikely, cacheBytes, spanLimits } = this;
    const env = { clock, metrics, log: log.logger('grid'), buggify: unlikely.buggify };
    this.openDerivations = async (storage, last) => {
      this.hashTree = await HashTree.open({ env, storage, cacheBytes, spanLimits }, last);
      return [this.hashTree];
    };
    const store = await super.reopen();
    this.hashTree.start(store);
    return store;
  }

  /** Advances time until the tree has computed all unknown pages. */
  async complete(): Promise<void> {
    await this.scheduler.until(() => this.hashTree.isComplete(), 60_000);
  }

  /** Advances time until all large slots are split. */
  async split(): Promise<void> {
    await this.scheduler.until(() => !this.hashTree.isSplitting(), 600_000);
  }

  /** The hash of a leaf, by its token. */
  async leafOf(token: number, namespace = 1): Promise<Hash64 | undefined> {
    const leaf = leafOf(token);
    const leaves = await this.hashTree.leaves(namespace, [{ from: leaf, to: leaf + 1 }]);
    return leaves && hashAt(leaves, 0);
  }

  /** Computes the non-empty leaves directly from the readable records on disk. */
  naive(): Map<string, bigint> {
    const leaves = new Map<string, bigint>();
    for (const key of this.disk.keys(SHARD_FOLDER, DATA_KEYS)) {
      const value = this.disk.valueOf(SHARD_FOLDER, key);
      assert(value !== undefined, 'the key was just listed');
      const record = decodeRecord(key, value);
      if (typeof record === 'string') continue;
      const { namespace, token } = decodeDataKey(key);
      const name = `${namespace} ${leafOf(token)}`;
      leaves.set(name, (leaves.get(name) ?? 0n) ^ wide(itemHash(key, record)));
    }
    return leaves;
  }

  /** Returns the tree's non-empty leaves for the tokens, or undefined if any is unknown. */
  async held(
    namespace: number,
    tokens: readonly number[],
  ): Promise<Map<string, bigint> | undefined> {
    const held = new Map<string, bigint>();
    for (const token of tokens) {
      const hash = await this.leafOf(token, namespace);
      if (hash === undefined) return undefined;
      if (wide(hash) !== 0n) held.set(`${namespace} ${leafOf(token)}`, wide(hash));
    }
    return held;
  }
}

function wide({ hi, lo }: Hash64): bigint {
  return (BigInt(hi) << 32n) | BigInt(lo);
}
