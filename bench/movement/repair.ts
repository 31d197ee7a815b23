import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { clusterViewOf } from '../../src/core/metadata/cluster-view.js';
import type { RepairRequestBody, RepairReply } from '../../src/core/repair/repair-messages.js';
import { repairReplyBytes, repairRequestBytes } from '../../src/core/repair/repair-size.js';
import { SLOT_COUNT, SLOT_SIZE } from '../../src/core/ring/token.js';
import { encodeDataKey } from '../../src/core/version/data-key.js';
import { encodeRecord } from '../../src/core/version/record-codec.js';
import { RangeRepair } from '../../src/node/repair/range-repair.js';
import { RepairReplica } from '../../src/node/repair/repair-replica.js';
import { RepairTimes } from '../../src/node/repair/repair-times.js';
import { Prng } from '../../src/stdx/prng.js';
import { LevelDisk } from '../../src/store/io/level/level-disk.js';
import { openStore, type OpenedStore } from '../../src/store/open-store.js';
import { clusterOfSize, idOf } from '../../test/support/metadata/states.js';
import { numberOf } from '../support/flags.js';
import { printReport } from '../support/report.js';
import { benchEnv } from '../storage/store.js';

/**
 * Measures the cost of a repair between two LevelDB stores. It varies whether records differ, the
 * number of records per hash tree leaf, and whether slots are summed first or listed in full. There
 * is no network; byte counts are the message sizes. Data goes under TMPDIR.
 *
 *     node --import tsx bench/movement/repair.ts [--records 1000000] [--differing 1000] [--per-leaf 100]
 *       [--value-bytes 1024] [--json]
 */

const { values: flags } = parseArgs({
  options: {
    records: { type: 'string', default: '1000000' },
    differing: { type: 'string', default: '1000' },
    'value-bytes': { type: 'string', default: '0' },
    'per-leaf': { type: 'string', default: '0' },
    json: { type: 'boolean', default: false },
  },
});
const RECORDS = numberOf('--records', flags.records);
const DIFFERING = numberOf('--differing', flags.differing);
/** Value size of the matching records, whose values are not read. */
const VALUE_BYTES = 100;
const IN_FLIGHT = 2_048;
/** The two methods alternate in one run, so adjacent rows have comparable CPU times. */
const DIFFERENCES = listFlag('value-bytes', [100, 1_024, 10_240]).flatMap((valueBytes) =>
  [false, true, false, true].map((sums) => ({ valueBytes, sums })),
);
const NAMESPACE = 1;
const RUNS = [{ from: 0, to: SLOT_COUNT }];
const VIEW = clusterViewOf(clusterOfSize(2));

function listFlag(name: 'value-bytes' | 'per-leaf', typical: readonly number[]): readonly number[] {
  const one = numberOf(`--${name}`, flags[name]);
  return one === 0 ? typical : [one];
}

/** Counts the requests to both replicas. */
interface Effort {
  bytes: number;
  asks: number;
  /** Whether the replicas support sums. */
  sums: boolean;
}

/** Returns the request as a replica without support for sums would interpret it. */
function withoutSums(request: RepairRequestBody): RepairRequestBody {
  if (request.kind !== 'sums') return request;
  const runs = request.slots.map((slot) => ({ from: slot, to: slot + 1 }));
  return { kind: 'hashes', runs, pieces: runs.length };
}

/**
 * Returns the token of record `i`. Each used leaf holds `perLeaf` records, spread evenly like
 * hashed keys.
 */
function tokenOf(i: number, perLeaf: number): number {
  const leaves = Math.max(1, Math.floor(RECORDS / perLeaf));
  const leaf = Math.floor((i % leaves) * (SLOT_COUNT / leaves));
  const place = Math.floor(((Math.floor(i / leaves) % perLeaf) * SLOT_SIZE) / perLeaf);
  return leaf * SLOT_SIZE + place;
}

class Replica {
  readonly #opened: OpenedStore;
  readonly #replica: RepairReplica;
  readonly #effort: Effort;
  readonly name: string;
  readonly distance = 'near';

  constructor(n: number, opened: OpenedStore, { env, effort }: { env: Env; effort: Effort }) {
    this.name = `n${n}`;
    this.#opened = opened;
    this.#effort = effort;
    const { store, hashTree } = opened;
    this.#replica = new RepairReplica({
      ownId: idOf(n),
      boot: 1,
      clients: () => ({ state: 'none', pressure: 0 }),
      hasLost: () => false,
      hasHints: () => false,
      heal: () => {
        throw new Error('unexpected corrupt record');
      },
      clock: env.clock,
      store,
      hashTree,
      hlc: {
        observe: () => undefined,
        read: () => ({ ms: 0, logical: 0 }),
        ownMs: () => Date.now(),
        versionMs: () => Date.now(),
        leadMs: () => 0,
        follow: () => undefined,
        isCompared: () => true,
        issue: () => {
          throw new Error('a repair must not issue timestamps');
        },
      },
      metadata: {
        current: () => VIEW,
        syncWithVoters: () => Promise.resolve(),
        catchUp: async () => VIEW,
        open: async () => VIEW,
        change: async () => VIEW,
        subscribe: () => () => undefined,
      },
      purges: { purge: async () => ({ dropped: 0, until: undefined }) },
      times: new RepairTimes({ store, clock: env.clock, log: env.log }),
      requestRepair: () => ({ nowMs: 0, beganMs: [] }),
    });
  }

  /** Index entries and records read so far. */
  get recordsRead(): number {
    return this.#opened.hashTree.readLimit.total.entries;
  }

  async call(received: RepairRequestBody): Promise<RepairReply> {
    const body = this.#effort.sums ? received : withoutSums(received);
    const request = { epoch: VIEW.metadata.epoch, namespace: NAMESPACE, body };
    const reply = await this.#replica.handle(request, 60_000);
    this.#effort.asks += 1;
    // n1 coordinates the repair, so requests to it do not cross the network.
    if (this.name !== 'n1')
      this.#effort.bytes += repairRequestBytes(request) + repairReplyBytes(reply);
    return reply;
  }

  /** Writes the numbered records, all with the same version. */
  async write(
    records: readonly number[],
    what: { readonly perLeaf: number; readonly ms: number; readonly valueBytes: number },
  ): Promise<number> {
    const { store } = this.#opened;
    const value = new Uint8Array(what.valueBytes).fill(7);
    const version = { ms: what.ms, logical: 0, writerHi: 0, writerLo: 1 };
    let [begun, ended, bytes] = [0, 0, 0];
    await new Promise<void>((resolve, reject) => {
      const begin = (): void => {
        const i = records[begun];
        if (i === undefined) return;
        begun += 1;
        const key = new TextEncoder().encode(`user:${i}`);
        const dataKey = { namespace: NAMESPACE, token: tokenOf(i, what.perLeaf), key };
        const record = encodeRecord(encodeDataKey(dataKey), { version, tombstone: false, value });
        bytes += record.length;
        store.apply({ ...dataKey, record, repair: false, priority: 'live' }, ({ kind }) => {
          if (kind !== 'written') reject(new Error(`${kind}, not written`));
          ended += 1;
          if (ended === records.length) resolve();
          else begin();
        });
      };
      for (let n = 0; n < IN_FLIGHT; n++) begin();
    });
    return bytes;
  }
}

type Env = ReturnType<typeof benchEnv>;

interface Repaired {
  readonly ms: number;
  readonly cpuMs: number;
  readonly differing: number;
  readonly sent: number;
  readonly sentBytes: number;
  readonly asks: number;
  readonly recordsRead: number;
  readonly bytes: number;
}

/** Repairs the whole ring. Skips the wait for the write deadline, which only adds idle time. */
async function repair(replicas: readonly Replica[], effort: Effort): Promise<Repaired> {
  Object.assign(effort, { bytes: 0, asks: 0 });
  const readSoFar = (): number => replicas.reduce((sum, one) => sum + one.recordsRead, 0);
  const readBefore = readSoFar();
  const startMs = performance.now();
  const cpuBefore = process.cpuUsage();
  const job = new RangeRepair(
    { runs: RUNS, partners: replicas, isWhole: true, watermarkMs: 0 },
    {
      nowMs: () => performance.now(),
      random: new Prng(1),
      pause: async () => undefined,
      pace: async () => undefined,
      bulkPace: async () => undefined,
      pageBytes: () => Infinity,
      checkpoint: () => undefined,
    },
  );
  const { differing, sent, sentBytes } = await job.run();
  const cpu = process.cpuUsage(cpuBefore);
  const { bytes, asks } = effort;
  return {
    ms: Math.round(performance.now() - startMs),
    cpuMs: Math.round((cpu.user + cpu.system) / 1000),
    differing,
    sent,
    sentBytes,
    asks,
    recordsRead: readSoFar() - readBefore,
    bytes,
  };
}

async function measure(perLeaf: number): Promise<readonly object[]> {
  const paths = [1, 2].map(() => mkdtemp(join(tmpdir(), 'kv-bench-repair-')));
  const made = await Promise.all(paths);
  const effort: Effort = { bytes: 0, asks: 0, sums: true };
  const readiness = {
    fail: (error: Error) => {
      throw error;
    },
  };
  const envs = made.map((path) => benchEnv(new LevelDisk(path)));
  const open = (): Promise<OpenedStore[]> =>
    Promise.all(envs.map((env) => openStore({ env, readiness })));
  const replicasOf = (opened: readonly OpenedStore[]): Replica[] =>
    opened.map((one, i) => new Replica(i + 1, one, { env: envs[i]!, effort }));
  let opened = await open();
  const close = async (): Promise<void> => {
    for (const { hashTree, store } of opened) {
      await hashTree.stop();
      await store.close();
    }
  };
  const rows: object[] = [];
  try {
    let replicas = replicasOf(opened);
    const all = Array.from({ length: RECORDS }, (_, i) => i);
    for (const replica of replicas)
      await replica.write(all, { perLeaf, ms: 1_000, valueBytes: VALUE_BYTES });
    await close();
    opened = await open();
    replicas = replicasOf(opened);
    for (const { hashTree } of opened) while (hashTree.isSplitting()) await setTimeout(20);
    const row = { records: RECORDS, perLeaf };
    rows.push({ ...row, what: 'equal, cold', ...(await repair(replicas, effort)) });
    rows.push({ ...row, what: 'equal, warm', ...(await repair(replicas, effort)) });
    const prng = new Prng(1);
    let ms = 2_000;
    for (const { valueBytes, sums } of DIFFERENCES) {
      const some = [...new Set(Array.from({ length: DIFFERING }, () => prng.int(RECORDS)))];
      // Each replica gets the newer version of half the records.
      let newer = 0;
      for (const [side, replica] of replicas.entries()) {
        const half = some.filter((_, i) => i % 2 === side);
        newer += await replica.write(half, { perLeaf, ms, valueBytes });
      }
      ms += 1_000;
      effort.sums = sums;
      const result = await repair(replicas, effort);
      const over = (result.bytes / newer).toFixed(2);
      const what = `differ by ${valueBytes} B values, ${sums ? 'summed' : 'listed'}`;
      rows.push({ ...row, what, ...result, over });
    }
  } finally {
    await close();
    for (const path of made) await rm(path, { recursive: true, force: true });
  }
  return rows;
}

const rows: object[] = [];
for (const perLeaf of listFlag('per-leaf', [1, 100, 10_000]))
  rows.push(...(await measure(perLeaf)));
printReport('a repair of the whole ring between two stores', rows, {
  json: flags.json,
});
