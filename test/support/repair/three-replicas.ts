import { LEAF_COUNT, leafOf } from '../../../src/core/hash-tree/leaf.js';
import { clusterViewOf, type ClusterView } from '../../../src/core/metadata/cluster-view.js';
import { REPAIR_LIMITS } from '../../../src/core/repair/repair-limits.js';
import type { RepairRequestBody, RepairReply } from '../../../src/core/repair/repair-messages.js';
import type { SlotRun } from '../../../src/core/repair/slot-map.js';
import { SLOT_SIZE, tokenOf } from '../../../src/core/ring/token.js';
import { DATA_KEYS, decodeDataKey, encodeDataKey } from '../../../src/core/version/data-key.js';
import { decodeRecord, encodeRecord } from '../../../src/core/version/record-codec.js';
import { pause } from '../../../src/env/pause.js';
import { RangeRepair, type RangeRepairPlan } from '../../../src/node/repair/range-repair.js';
import type { RangeRepairResult } from '../../../src/node/repair/range-result.js';
import type { RepairPartner } from '../../../src/node/repair/repair-partner.js';
import { RepairReplica } from '../../../src/node/repair/repair-replica.js';
import { RepairTimes } from '../../../src/node/repair/repair-times.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { Prng } from '../../../src/stdx/prng.js';
import { readCopy } from '../../../src/store/background-store.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import type { SpanLimits } from '../../../src/store/hash-tree/span-table.js';
import type { ApplyOutcome } from '../../../src/store/mutation.js';
import { clusterOfSize, idOf } from '../metadata/states.js';
import { TreeUnderTest } from '../store/tree-harness.js';

const NAMESPACE = 1;
const WHOLE_RING = [{ from: 0, to: LEAF_COUNT }];
/** Much later than any version that the tests write. */
const NOW_MS = 100 * 24 * 3_600_000;
const LIMIT_MS = 1_200_000;

/** A value and its timestamp. The value defaults to `v5` at 5 ms. */
interface TestValue {
  readonly ms: number;
  readonly value?: string;
}

/** Three stores that hold the same ranges and can repair each other. The first one drives. */
export class ThreeReplicas {
  readonly stores: readonly TreeUnderTest[];
  readonly #random = new Prng(1);
  readonly requests: string[] = [];
  /** Page size for a moving range. */
  pageBytes: number = REPAIR_LIMITS.batchBytes;
  minRecordBytes = 0;
  /** Bytes that the repair charged to its throttle. Each charge awaits `onPace`. */
  paced = 0;
  fetchBytes = Infinity;
  onPace = async (): Promise<void> => undefined;
  /** Progress reports from the repair. */
  readonly progress: RangeRepairResult[] = [];
  boots = [1, 1, 1];
  /** The repair times of each store. */
  readonly times: RepairTimes[] = [];
  checkpoint = (): void => undefined;
  /** Replicas that list one slot in each request, as they do if the slots are large. */
  singly: readonly number[] = [];
  /** Whether the replicas list whole slots, whichever parts differ. */
  listsWhole = false;
  hasHints: (replica: number) => boolean = () => false;
  /** Replicas that report data loss. */
  lost: readonly number[] = [];
  /** The distance to each replica. */
  distances: readonly RepairPartner['distance'][] = ['here', 'near', 'near'];
  /** The cluster view that all replicas share. */
  view: ClusterView = clusterViewOf(clusterOfSize(3));
  /** Each replica's clock, or undefined if it has not been compared with a peer's. */
  clocksMs: (number | undefined)[] = [NOW_MS, NOW_MS, NOW_MS];
  /** Number of records returned in lists. */
  listed = 0;
  /** Requested heals. */
  readonly healing: Promise<void>[] = [];
  /** Stands in for the coordinator. By default it heals nothing. */
  heal: (replica: number, dataKey: Uint8Array) => Promise<void> = async () => undefined;
  /** Sees each request before the replica does. */
  before: (replica: number, request: RepairRequestBody) => Promise<void> = async () => undefined;

  private constructor(stores: readonly TreeUnderTest[]) {
    this.stores = stores;
  }

  static async open(): Promise<ThreeReplicas> {
    return new ThreeReplicas([
      await TreeUnderTest.open(),
      await TreeUnderTest.open(),
      await TreeUnderTest.open(),
    ]);
  }

  /** Opens stores in which slots with few records count as large. */
  static async openWithSpans(limits: SpanLimits): Promise<ThreeReplicas> {
    return new ThreeReplicas(
      await Promise.all([0, 1, 2].map(() => TreeUnderTest.openWithSpans(limits))),
    );
  }

  /** Puts a record into some of the stores. */
  async put(
    key: string,
    { ms, value = `v${ms}` }: TestValue,
    where: readonly number[],
  ): Promise<void> {
    await this.#write(key, { ms, value: utf8Encode(value), tombstone: false }, where);
  }

  /** Puts a tombstone into some of the stores. */
  async putTombstone(key: string, ms: number, where: readonly number[]): Promise<void> {
    await this.#write(key, { ms, value: new Uint8Array(0), tombstone: true }, where);
  }

  /** Removes a record from one store to simulate data loss. */
  async lose(key: string, replica: number): Promise<void> {
    const { store } = this.stores[replica]!;
    await new Promise<ApplyOutcome>((done) => {
      store.swap({ ...decodeDataKey(keyOf(key)), expected: 'any', by: undefined }, done);
    });
  }

  /** Replaces a corrupt record with another replica's, as a heal does after a quorum read. */
  async healFrom(from: number, replica: number, dataKey: Uint8Array): Promise<void> {
    const parts = decodeDataKey(dataKey);
    const held = await readCopy(this.stores[from]!.store, parts, LIMIT_MS);
    assert(held.kind === 'found', 'the source replica has the record');
    const mutation = {
      ...parts,
      record: held.record.encoded,
      repair: true,
      priority: 'live',
    } as const;
    await new Promise<ApplyOutcome>((done) => {
      this.stores[replica]!.store.apply(mutation, done);
    });
  }

  /** Hides a record without an error, as a damaged index does. */
  hide(key: string, replica: number): void {
    this.stores[replica]!.disk.damage(SHARD_FOLDER, keyOf(key), () => undefined);
  }

  /** Flips a bit of a key's record. */
  corrupt(key: string, replica: number): void {
    this.stores[replica]!.disk.damage(SHARD_FOLDER, keyOf(key), (value) => {
      value[18]! ^= 4;
      return value;
    });
  }

  async raiseWatermark(watermarkMs: number, where: readonly number[]): Promise<void> {
    for (const store of where)
      await this.stores[store]!.store.watermarks.raise(NAMESPACE, WHOLE_RING, {
        deletedMs: watermarkMs,
      });
  }

  watermarkOf(key: string, replica: number): number {
    return this.stores[replica]!.store.watermarks.ofKey(keyOf(key));
  }

  /** Repairs the whole ring, in virtual time. */
  async repair(plan: Partial<RangeRepairPlan> = {}): Promise<RangeRepairResult> {
    const partners = this.stores.map((_, replica) => this.partner(replica));
    const { clock, scheduler } = this.stores[0]!;
    const repair = new RangeRepair(
      { runs: WHOLE_RING, partners, isWhole: true, watermarkMs: 0, ...plan },
      {
        pause: (delayMs) => pause(clock, delayMs),
        pace: async (bytes) => {
          this.paced += bytes;
          await this.onPace();
        },
        bulkPace: async (bytes) => {
          this.paced += bytes;
          await this.onPace();
        },
        fetchBytes: () => this.fetchBytes,
        pageBytes: () => this.pageBytes,
        minRecordBytes: () => this.minRecordBytes,
        nowMs: () => clock.monotonicMs(),
        random: this.#random,
        onDone: (soFar) => this.progress.push(soFar),
        checkpoint: () => {
          this.checkpoint();
        },
      },
    );
    return await scheduler.settle(repair.run(), LIMIT_MS);
  }

  partner(replica: number): RangeRepairPlan['partners'][number] {
    return {
      name: `n${replica + 1}`,
      distance: this.distances[replica]!,
      call: (request) => this.#send(replica, request),
    };
  }

  /** Returns each store's contents as text: `a=v5` for a value, `b=x7` for a tombstone. */
  contents(): readonly string[] {
    return this.stores.map(({ disk }) =>
      disk
        .keys(SHARD_FOLDER, DATA_KEYS)
        .map((dataKey) => {
          const value = disk.valueOf(SHARD_FOLDER, dataKey);
          assert(value !== undefined, 'the key was just listed');
          const record = decodeRecord(dataKey, value);
          const name = utf8Decode(decodeDataKey(dataKey).key);
          if (typeof record === 'string') return `${name}=${record}`;
          return `${name}=${record.tombstone ? `x${record.version.ms}` : utf8Decode(record.value)}`;
        })
        .sort()
        .join(' '),
    );
  }

  leafOf(key: string): number {
    return leafOf(decodeDataKey(keyOf(key)).token);
  }

  async #write(
    key: string,
    {
      ms,
      value,
      tombstone,
    }: { readonly ms: number; readonly value: Uint8Array; readonly tombstone: boolean },
    where: readonly number[],
  ): Promise<void> {
    const dataKey = keyOf(key);
    const version = { ms, logical: 0, writerHi: 0, writerLo: 1 };
    const record = encodeRecord(dataKey, { version, tombstone, value });
    const mutation = {
      ...decodeDataKey(dataKey),
      record,
      repair: false,
      priority: 'live',
    } as const;
    for (const store of where)
      await new Promise<ApplyOutcome>((done) => {
        this.stores[store]!.store.apply(mutation, done);
      });
  }

  async #send(replica: number, query: RepairRequestBody): Promise<RepairReply> {
    this.requests.push(`${replica + 1} ${query.kind}`);
    await this.before(replica, query);
    const under = this.stores[replica]!;
    const { view } = this;
    const own = new RepairReplica({
      ownId: idOf(replica + 1),
      boot: this.boots[replica]!,
      clock: under.clock,
      store: under.store,
      hashTree: under.hashTree,
      hlc: {
        observe: () => undefined,
        read: () => ({ ms: 0, logical: 0 }),
        ownMs: () => this.clocksMs[replica] ?? 2 * NOW_MS,
        versionMs: () => this.clocksMs[replica] ?? 2 * NOW_MS,
        leadMs: () => 0,
        follow: () => undefined,
        isCompared: () => this.clocksMs[replica] !== undefined,
        issue: () => {
          throw new Error('not here');
        },
      },
      metadata: {
        current: () => view,
        syncWithVoters: () => Promise.resolve(),
        catchUp: async () => view,
        open: async () => view,
        change: async () => view,
        subscribe: () => () => undefined,
      },
      purges: {
        purge: async (_, { watermarks }) => {
          const held = watermarks.flatMap((run) => under.store.watermarks.within(NAMESPACE, run));
          let dropped = 0;
          for (const run of held) dropped += await this.#purge(under, run, run.value);
          return { dropped, until: undefined };
        },
      },
      times: this.#timesOf(replica),
      clients: () => ({ state: 'none', pressure: 0 }),
      hasHints: () => this.hasHints(replica),
      hasLost: () => this.lost.includes(replica),
      requestRepair: () => ({ nowMs: 0, beganMs: [] }),
      heal: (copy) => {
        this.healing.push(this.heal(replica, encodeDataKey(copy)));
      },
    });
    const { epoch } = view.metadata;
    const request = { epoch, namespace: NAMESPACE, body: this.#asServed(replica, query) };
    const reply = await own.handle(request, 10_000);
    if (reply.kind === 'listed')
      for (const { copies } of [reply, ...(reply.more ?? [])]) this.listed += copies.length;
    return reply;
  }

  #asServed(replica: number, request: RepairRequestBody): RepairRequestBody {
    if (request.kind !== 'list') return request;
    if (this.listsWhole) return { ...request, parts: [], range: undefined, more: [] };
    return this.singly.includes(replica) ? { ...request, more: [] } : request;
  }

  #timesOf(replica: number): RepairTimes {
    const { store, clock, log } = this.stores[replica]!;
    this.times[replica] ??= new RepairTimes({ store, clock, log: log.logger('repair') });
    return this.times[replica];
  }

  async #purge(under: TreeUnderTest, { from, to }: SlotRun, watermarkMs: number): Promise<number> {
    let purged = 0;
    for await (const { key, value } of under.store.scan(DATA_KEYS)) {
      const record = decodeRecord(key, value);
      const leaf = leafOf(decodeDataKey(key).token);
      if (typeof record === 'string' || leaf < from || leaf >= to) continue;
      if (!record.tombstone || record.version.ms > watermarkMs) continue;
      await new Promise<ApplyOutcome>((done) => {
        under.store.swap({ ...decodeDataKey(key), expected: record, by: undefined }, done);
      });
      purged += 1;
    }
    return purged;
  }
}

/**
 * Returns the data key for a test key. Keys with the same `{tag}` share a token, and keys like
 * `@12:a` share a slot.
 */
function keyOf(name: string): Uint8Array {
  const key = utf8Encode(name);
  const offset = /^@(\d+):/.exec(name)?.[1];
  const token = offset === undefined ? tokenOf(key) : SLOT_SIZE * 7 + Number(offset);
  return encodeDataKey({ namespace: NAMESPACE, token, key });
}
