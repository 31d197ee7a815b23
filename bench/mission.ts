import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { KvClient } from '../src/client/client.js';
import { letHeapGrow } from '../src/node/io/process/heap.js';
import { STORE_OPTIONS } from '../src/node/store/store-options.js';
import { utf8Encode } from '../src/stdx/bytes.js';
import { formatSize } from '../src/stdx/size.js';
import { numberOf, sizeOf } from './flags.js';
import { startRealCluster, type RealCluster } from './real-cluster.js';
import { printReport } from './report.js';
import { Figures, StallMeter } from './sustained/figures.js';
import { bytesIn, cpuSeconds, stealMeter } from './usage.js';

/**
 * Runs one node's share of the design load on three nodes and a client on this machine. The design
 * load is 100,000 quorum writes and 500,000 quorum reads of 10 KB per second on 300 nodes. The loop
 * is open: each operation starts on schedule, whether or not earlier ones have completed, and its
 * latency is measured from the scheduled start.
 */
interface Options {
  readonly minutes: number;
  readonly warmUpS: number;
  readonly writes: number;
  readonly reads: number;
  readonly valueBytes: number;
  readonly keys: number;
  /** Leaves out the V8 flag that docs/client.md recommends for such a client. */
  readonly defaultHeap: boolean;
  readonly json: boolean;
}

const USAGE = `npm run bench -- mission [--minutes 30] [--warm-up SECONDS] [--writes PER_SECOND] [--reads PER_SECOND] [--size 10000] [--data 512MiB] [--default-heap] [--json]
`;
/**
 * Minimum data size as a multiple of a node's caches, so that reads are not all cache hits.
 */
const DATA_PER_CACHE = 4;
const RECORD_CACHE_BYTES = 96 * 1024 * 1024;
const CACHE_BYTES = STORE_OPTIONS.cacheBytes + RECORD_CACHE_BYTES;
/** Maximum operations in flight. Further operations count as failed. */
const IN_FLIGHT = 50_000;
const LOAD_IN_FLIGHT = 64;
const TIMEOUT_MS = 10_000;
const MINUTE_MS = 60_000;
const TICK_MS = 1;

type Kind = 'write' | 'read';

/** Results for one kind of operation in one minute. */
interface Shown {
  readonly figures: Figures;
  failed: number;
}

interface Minute {
  readonly write: Shown;
  readonly read: Shown;
}

function parseOptions(words: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...words],
    options: {
      minutes: { type: 'string', default: '30' },
      'warm-up': { type: 'string', default: '20' },
      writes: { type: 'string', default: '333' },
      reads: { type: 'string', default: '1667' },
      size: { type: 'string', default: '10000' },
      data: { type: 'string', default: '512MiB' },
      'default-heap': { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  });
  const valueBytes = sizeOf('--size', values.size);
  const dataBytes = sizeOf('--data', values.data);
  if (dataBytes < DATA_PER_CACHE * CACHE_BYTES)
    throw new Error(
      `--data must be at least ${formatSize(DATA_PER_CACHE * CACHE_BYTES)}, ${DATA_PER_CACHE} times the cache of a node`,
    );
  return {
    minutes: numberOf('--minutes', values.minutes),
    warmUpS: numberOf('--warm-up', values['warm-up']),
    writes: numberOf('--writes', values.writes),
    reads: numberOf('--reads', values.reads),
    valueBytes,
    keys: Math.ceil(dataBytes / valueBytes),
    defaultHeap: values['default-heap'],
    json: values.json,
  };
}

/** Returns one of `keys` keys. Successive operations use keys that are far apart. */
function keyOf(n: number, keys: number): Uint8Array {
  return utf8Encode(`mission:${(n * 7_919) % keys}`);
}

/** Issues operations on schedule and groups their results by the minute in which they were due. */
class Mission {
  readonly minutes: Minute[] = [];
  readonly #client: KvClient;
  readonly #options: Options;
  readonly #value: Uint8Array;
  #beganMs = 0;
  #underWay = 0;
  #issued = 0;

  constructor(client: KvClient, options: Options) {
    this.#client = client;
    this.#options = options;
    // Use incompressible values so that the stored size equals the sent size.
    this.#value = new Uint8Array(options.valueBytes);
    let state = 1;
    for (let i = 0; i < this.#value.length; i++) {
      state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
      this.#value[i] = state >>> 16;
    }
  }

  /** Writes every key once. */
  async load(): Promise<void> {
    const { keys } = this.#options;
    let next = 0;
    const worker = async (): Promise<void> => {
      while (next < keys)
        await this.#client.put(utf8Encode(`mission:${next++}`), this.#value, {
          timeoutMs: 60_000,
        });
    };
    await Promise.all(Array.from({ length: LOAD_IN_FLIGHT }, worker));
  }

  /** Runs reads and writes for `durationMs`, then waits for all operations to complete. */
  async run(durationMs: number): Promise<void> {
    this.minutes.length = 0;
    this.#beganMs = performance.now();
    const { writes, reads } = this.#options;
    await Promise.all([
      this.#issue('write', writes, durationMs),
      this.#issue('read', reads, durationMs),
    ]);
    while (this.#underWay > 0) await sleep(TICK_MS);
  }

  async #issue(kind: Kind, perSecond: number, durationMs: number): Promise<void> {
    const stalls = new StallMeter((ms) => {
      this.#at(performance.now())[kind].figures.stalled(ms);
    });
    const total = Math.floor((perSecond * durationMs) / 1_000);
    for (let n = 0; n < total;) {
      const nowMs = performance.now();
      for (; n < total; n++) {
        const dueMs = this.#beganMs + (n * 1_000) / perSecond;
        if (dueMs > nowMs) break;
        stalls.due(dueMs);
        void this.#operate(kind, dueMs).then(() => {
          stalls.acknowledged(performance.now());
        });
      }
      await sleep(TICK_MS);
    }
  }

  async #operate(kind: Kind, dueMs: number): Promise<void> {
    const shown = this.#at(dueMs)[kind];
    if (this.#underWay >= IN_FLIGHT) {
      shown.failed += 1;
      return;
    }
    this.#underWay += 1;
    const key = keyOf(this.#issued++, this.#options.keys);
    try {
      if (kind === 'write') await this.#client.put(key, this.#value, { timeoutMs: TIMEOUT_MS });
      else if (!(await this.#client.get(key, { timeoutMs: TIMEOUT_MS })).found) shown.failed += 1;
      shown.figures.latencies.record(performance.now() - dueMs);
    } catch {
      shown.failed += 1;
    } finally {
      this.#underWay -= 1;
    }
  }

  #at(ms: number): Minute {
    const index = Math.floor((ms - this.#beganMs) / MINUTE_MS);
    while (this.minutes.length <= index)
      this.minutes.push({
        write: { figures: new Figures(), failed: 0 },
        read: { figures: new Figures(), failed: 0 },
      });
    return this.minutes[index]!;
  }
}

function rowOf(minute: number | 'all', kind: Kind, { figures, failed }: Shown): object {
  const { count, p50Ms, p99Ms, p999Ms, maxMs } = figures.latencies.snapshot();
  return {
    ...{ minute, operation: kind, answered: count, failed },
    ...{ p50Ms: p50Ms.toFixed(1), p99Ms: p99Ms.toFixed(1), p999Ms: p999Ms.toFixed(1) },
    ...{ maxMs: maxMs.toFixed(0), stalls: figures.stalls },
    longestMs: figures.longestStallMs.toFixed(0),
  };
}

function rowsOf(minutes: readonly Minute[]): readonly object[] {
  const all: Minute = {
    write: { figures: new Figures(), failed: 0 },
    read: { figures: new Figures(), failed: 0 },
  };
  for (const minute of minutes)
    for (const kind of ['write', 'read'] as const) {
      all[kind].figures.merge(minute[kind].figures);
      all[kind].failed += minute[kind].failed;
    }
  return [...minutes.entries(), ['all', all] as const].flatMap(([index, minute]) => {
    const label = index === 'all' ? index : index + 1;
    return [rowOf(label, 'write', minute.write), rowOf(label, 'read', minute.read)];
  });
}

/** Reports garbage collection activity and the resulting disk use for each node. */
async function diskRows(cluster: RealCluster, client: KvClient): Promise<readonly object[]> {
  return (await client.status()).nodes.map(({ name, report }) => ({
    node: name,
    diskOverRecords: (bytesIn(cluster.directoryOf(name)) / (report?.loadBytes ?? NaN)).toFixed(2),
    freedSegments: report?.log?.freedSegments,
    written: formatSize(report?.log?.writtenBytes ?? 0),
    moved: formatSize(report?.log?.movedBytes ?? 0),
  }));
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}

/** Prints each minute as it ends, because the report comes only after the last one. */
function showProgress({ minutes }: Mission): NodeJS.Timeout {
  let shown = 0;
  const stolen = stealMeter();
  const p99Of = ({ figures }: Shown): string => figures.latencies.snapshot().p99Ms.toFixed(1);
  return setInterval(() => {
    const minute = minutes[shown++];
    if (minute !== undefined)
      process.stderr.write(
        `minute ${shown}: p99 ${p99Of(minute.write)} ms for writes, ${p99Of(minute.read)} ms for reads; steal ${percent(stolen())}\n`,
      );
  }, MINUTE_MS);
}

async function measure(options: Options): Promise<void> {
  if (!options.defaultHeap) letHeapGrow();
  process.env['KV_NODE_CACHE_SIZE'] = String(RECORD_CACHE_BYTES);
  const cluster = await startRealCluster(3);
  const client = cluster.client();
  try {
    const mission = new Mission(client, options);
    process.stderr.write(
      `loading ${options.keys} values of ${formatSize(options.valueBytes)}, then warming up for ${options.warmUpS} s\n`,
    );
    await mission.load();
    await mission.run(options.warmUpS * 1_000);
    process.stderr.write(`measuring for ${options.minutes} minutes\n`);
    const [nodesS, own] = [cpuSeconds(cluster.pids), process.cpuUsage()];
    const stolen = stealMeter();
    const progress = showProgress(mission);
    await mission.run(options.minutes * MINUTE_MS).finally(() => clearInterval(progress));
    const seconds = options.minutes * 60;
    const { user, system } = process.cpuUsage(own);
    const cores = {
      nodes: ((cpuSeconds(cluster.pids) - nodesS) / seconds).toFixed(2),
      client: ((user + system) / 1e6 / seconds).toFixed(2),
    };
    const title = `${options.writes} quorum writes and ${options.reads} quorum reads of ${formatSize(options.valueBytes)} a second, ${options.keys} keys, three nodes and the client; cores used: nodes ${cores.nodes}, client ${cores.client}; steal ${percent(stolen())}`;
    printReport(title, rowsOf(mission.minutes), options);
    printReport('the record logs at the end', await diskRows(cluster, client), options);
  } finally {
    await client.close();
    await cluster.stop();
  }
}

try {
  await measure(parseOptions(process.argv.slice(2)));
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n${USAGE}`);
  process.exitCode = 1;
}
