import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { clusterViewOf } from '../../src/core/metadata/cluster-view.js';
import { REPAIR_LIMITS } from '../../src/core/repair/repair-limits.js';
import type { RepairRequestBody, RepairReply } from '../../src/core/repair/repair-messages.js';
import { SLOT_SIZE, slotOf, tokenOf } from '../../src/core/ring/token.js';
import { encodeDataKey } from '../../src/core/version/data-key.js';
import { encodeRecord } from '../../src/core/version/record-codec.js';
import { pause } from '../../src/env/pause.js';
import { RepairRequest, RepairResponse } from '../../src/generated/kv/peer/v1/peer.js';
import { PurgeRuns } from '../../src/node/repair/purge-run.js';
import { RangeRepair } from '../../src/node/repair/range-repair.js';
import { RepairReplica } from '../../src/node/repair/repair-replica.js';
import { RepairTimes } from '../../src/node/repair/repair-times.js';
import {
  repairBodyOf,
  repairReplyBody,
  repairReplyOf,
  repairRequestBody,
} from '../../src/rpc/wire/repair-message.js';
import { assert } from '../../src/stdx/assert.js';
import { eachAtOnce } from '../../src/stdx/at-once.js';
import { utf8Encode } from '../../src/stdx/bytes.js';
import { Prng } from '../../src/stdx/prng.js';
import { LevelDisk } from '../../src/store/io/level/level-disk.js';
import type { ApplyOutcome } from '../../src/store/mutation.js';
import { openStore, type OpenedStore } from '../../src/store/open-store.js';
import { clusterOfSize, idOf } from '../../test/support/metadata/states.js';
import { benchEnv } from '../storage/store.js';
import type { SizeRow } from './size-row.js';

const RECORDS_PER_SCALE = 9_500;
/** The missed write has the requested size. The others are just too large to be in the index. */
const MISSED = new Uint8Array(10_240);
const OTHER = new Uint8Array(520);
const NAMESPACE = 1;
const TAG_TOKEN = tokenOf(utf8Encode('{tag}'));
const SLOT = slotOf(TAG_TOKEN);
const VIEW = clusterViewOf(clusterOfSize(3));
const NEVER = new AbortController().signal;

type Shape = 'many tokens' | 'one hash tag';

/** One of three replicas, on a real disk that counts what is read from it. */
class CountedReplica {
  readonly distance = 'near';
  readonly name: string;
  readonly #number: number;
  readonly #env: ReturnType<typeof benchEnv>;
  costs = { heads: 0, 'value bytes': 0, 'message bytes': 0 };
  #opened: OpenedStore | undefined;
  #replica: RepairReplica | undefined;

  constructor(number: number, path: string) {
    this.name = `n${number}`;
    this.#number = number;
    const disk = new LevelDisk(path);
    const openLog = disk.openLog.bind(disk);
    disk.openLog = async (folder) => {
      const files = await openLog(folder);
      const read = files.read.bind(files);
      files.read = (name, position, length) => {
        this.costs['value bytes'] += length;
        return read(name, position, length);
      };
      return files;
    };
    this.#env = benchEnv(disk);
    const logDisk = this.#env.records;
    const open = logDisk.open.bind(logDisk);
    logDisk.open = async (options) => {
      const storage = await open(options);
      const iterate = storage.iterate.bind(storage);
      const iterateHeads = storage.iterateHeads.bind(storage);
      storage.iterate = (range) => this.#counted(iterate(range));
      storage.iterateHeads = (range) => this.#counted(iterateHeads(range));
      return storage;
    };
  }

  async open(): Promise<void> {
    const env = this.#env;
    const fail = (error: Error): never => {
      throw error;
    };
    const { store, hashTree } = (this.#opened = await openStore({ env, readiness: { fail } }));
    const unused = (): never => fail(new Error('this repair does not need it'));
    this.#replica = new RepairReplica({
      ...{ ownId: idOf(this.#number), boot: 1, clock: env.clock, store, hashTree },
      ...{ heal: unused, requestRepair: unused, hasLost: () => false, hasHints: () => false },
      clients: () => ({ state: 'none', pressure: 0 }),
      hlc: {
        ...{ observe: () => undefined, read: unused, issue: unused },
        ...{ ownMs: () => Date.now(), isCompared: () => true },
        ...{ versionMs: () => Date.now(), leadMs: () => 0, follow: unused },
      },
      metadata: {
        current: () => VIEW,
        ...{
          catchUp: unused,
          syncWithVoters: () => Promise.resolve(),
          open: unused,
          change: unused,
          subscribe: () => () => undefined,
        },
      },
      purges: new PurgeRuns({ store, clock: env.clock, limit: hashTree.readLimit }, NEVER),
      times: new RepairTimes({ store, clock: env.clock, log: env.log }),
    });
  }

  /** Waits until the hash tree has caught up with the writes. */
  async settle(): Promise<void> {
    while (this.#opened?.hashTree.isSplitting() === true) await pause(this.#env.clock, 20, NEVER);
  }

  async close(): Promise<void> {
    const opened = this.#opened;
    this.#opened = undefined;
    await opened?.hashTree.stop();
    await opened?.store.close();
  }

  async put(shape: Shape, number: number, value: Uint8Array): Promise<void> {
    const isTagged = shape === 'one hash tag';
    const key = utf8Encode(`${isTagged ? '{tag}' : 'user'}:${number}`);
    const token = isTagged ? TAG_TOKEN : SLOT * SLOT_SIZE + (tokenOf(key) % SLOT_SIZE);
    const where = { namespace: NAMESPACE, token, key };
    const version = { ms: value.length, logical: 0, writerHi: 0, writerLo: 1 };
    const record = encodeRecord(encodeDataKey(where), { version, tombstone: false, value });
    const { kind } = await new Promise<ApplyOutcome>((done) => {
      this.#opened?.store.apply({ record, repair: false, priority: 'live', ...where }, done);
    });
    assert(kind === 'written', 'the store takes every write');
  }

  /** Sends the request and its reply through the codecs. */
  async call(received: RepairRequestBody): Promise<RepairReply> {
    assert(this.#replica !== undefined, 'the replica is open');
    const about = { epoch: VIEW.metadata.epoch, namespace: NAMESPACE };
    const head = { hello: undefined, remainingMs: REPAIR_LIMITS.requestMs, ...about };
    const request = RepairRequest.encode({ body: repairRequestBody(received), ...head }).finish();
    const query = repairBodyOf(RepairRequest.decode(request).body);
    const body = repairReplyBody(await this.#replica.handle({ body: query, ...about }, 60_000));
    const response = RepairResponse.encode({ hello: undefined, body }).finish();
    this.costs['message bytes'] += request.length + response.length;
    return repairReplyOf(RepairResponse.decode(response).body);
  }

  async *#counted<T>(entries: AsyncIterable<T>): AsyncIterable<T> {
    for await (const entry of entries) {
      this.costs.heads += 1;
      yield entry;
    }
  }
}

/** Fills the slot in a different order on each replica, restarts them, and lets n3 miss a write. */
async function prepare(
  replicas: readonly CountedReplica[],
  shape: Shape,
  records: number,
): Promise<void> {
  const rising = Array.from({ length: records }, (_, number) => number);
  const orders = [rising, rising.toReversed(), rising.map((number) => (number * 7919) % records)];
  for (const [place, replica] of replicas.entries()) {
    await replica.open();
    await eachAtOnce(orders[place]!, 512, (number) => replica.put(shape, number, OTHER));
    if (place < 2) await replica.put(shape, Math.floor(records * 0.37), MISSED);
    await replica.settle();
    await replica.close();
    await replica.open();
    await replica.settle();
  }
  for (const replica of replicas)
    replica.costs = { heads: 0, 'value bytes': 0, 'message bytes': 0 };
}

async function measureShape(shape: Shape, records: number): Promise<SizeRow[]> {
  const folder = await mkdtemp(join(tmpdir(), 'kv-size-repair-'));
  const partners = [1, 2, 3].map((number) => new CountedReplica(number, join(folder, `${number}`)));
  const noWait = (): Promise<void> => Promise.resolve();
  try {
    await prepare(partners, shape, records);
    const { sent } = await new RangeRepair(
      { runs: [{ from: SLOT, to: SLOT + 1 }], partners, isWhole: true, watermarkMs: 0 },
      {
        ...{ pause: noWait, pace: noWait, bulkPace: noWait, checkpoint: () => undefined },
        ...{ nowMs: () => performance.now(), random: new Prng(1), pageBytes: () => Infinity },
      },
    ).run();
    assert(sent === 1, 'the repair sends the missed write');
    return partners.map(({ name, costs }) => ({
      operation: `repair of one key, ${shape}, ${name}`,
      size: `${records.toLocaleString('en-GB')} records a slot`,
      costs: { ...costs },
    }));
  } finally {
    for (const replica of partners) await replica.close();
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Measures what each replica reads and exchanges to repair one write that n3 missed, after a
 * restart. n1 supplies the record.
 */
export async function measureRepair(scale: number): Promise<SizeRow[]> {
  const records = Math.round(RECORDS_PER_SCALE * scale);
  return [
    ...(await measureShape('many tokens', records)),
    ...(await measureShape('one hash tag', records)),
  ];
}
