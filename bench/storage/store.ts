import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { pathToFileURL } from 'node:url';
import { closedLoop } from '../../src/cli/bench/loops.js';
import { Tally } from '../../src/cli/bench/tally.js';
import { encodeDataKey } from '../../src/core/version/data-key.js';
import { encodeRecord } from '../../src/core/version/record-codec.js';
import { LatencyMeter } from '../../src/measures/latency-meter.js';
import type { MeasuredEnv } from '../../src/measures/thread-sampler.js';
import { LogRecorder, MetricsRecorder } from '../../src/sim/recorders.js';
import { SeededRandom } from '../../src/sim/seeded-random.js';
import { medianOf } from '../../src/stdx/median.js';
import { Prng } from '../../src/stdx/prng.js';
import { LevelDisk } from '../../src/store/io/level/level-disk.js';
import { LogDisk } from '../../src/store/log/log-disk.js';
import type { Mutation } from '../../src/store/mutation.js';
import { Store } from '../../src/store/store.js';
import { clock } from '../support/closed-loop.js';
import { BadOption, positiveOf } from '../support/flags.js';
import { printReport } from '../support/report.js';

/**
 * Measures synced puts and reads per second on a standalone store, by value size and concurrency.
 * On a busy machine, CPU time per operation (including LevelDB's threads) is more reliable than
 * throughput. Data goes under TMPDIR.
 *
 *     node --import tsx bench/storage/store.ts [--rounds 3] [--only put/100/64] [--json]
 */

export interface Case {
  readonly operation: 'put' | 'overwrite' | 'get';
  readonly valueBytes: number;
  readonly inFlight: number;
}

export interface Round {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly perBatch: number;
  readonly cpuUs: number;
}

type Operation = (done: () => void) => void;

const KEYS = 100_000;
/** Maximum value bytes per round. */
const ROUND_BYTES = 32 * 1024 * 1024;

const ALL: readonly Case[] = [100, 1024, 10_240].flatMap((valueBytes) =>
  (['put', 'overwrite', 'get'] as const).flatMap((operation) =>
    [1, 64, 256, 1024].map((inFlight) => ({ operation, valueBytes, inFlight })),
  ),
);

/** Generates and times operations on a new store. */
export class Bench {
  readonly #store: Store;
  readonly #prng = new Prng(1);
  readonly #noise: Uint8Array;
  readonly #keys: number;
  #next = 0;
  #stamp = 0;

  /** `keys` limits how many distinct keys are overwritten or read. */
  constructor(store: Store, keys = KEYS) {
    this.#store = store;
    this.#keys = keys;
    this.#noise = new Uint8Array(64 * 1024).map(() => this.#prng.nextU32());
  }

  /** Runs `count` operations in a closed loop. They are built before timing starts. */
  async run(what: Case, count: number): Promise<Round> {
    const operations = Array.from({ length: count }, () => this.#compose(what));
    const [tally, over] = [new Tally(), new AbortController()];
    const loop = { clock, durationMs: Infinity, signal: over.signal, tally: () => tally };
    const before = this.#store.sequence();
    const startMs = performance.now();
    const cpuBefore = process.cpuUsage();
    await closedLoop({ inFlight: what.inFlight, ...loop }, (n) => {
      if (n >= count - 1) over.abort();
      return new Promise<void>(operations[n]!);
    });
    const cpu = process.cpuUsage(cpuBefore);
    const tookMs = performance.now() - startMs;
    for (const { message } of tally.failures.values()) throw new Error(message);
    const batches = Math.max(1, this.#store.sequence() - before);
    return {
      perSecond: (count / tookMs) * 1000,
      p50Ms: tally.all().percentile(50),
      p99Ms: tally.all().percentile(99),
      perBatch: what.operation === 'get' ? 0 : count / batches,
      cpuUs: (cpu.user + cpu.system) / count,
    };
  }

  #compose({ operation, valueBytes }: Case): Operation {
    if (operation === 'put') this.#next += 1;
    const index =
      operation === 'put' ? this.#next : 1 + this.#prng.int(Math.min(this.#keys, this.#next));
    const key = keyOf(index);
    if (operation === 'get') return (done) => this.#store.read(key, expect('found', done));
    this.#stamp += 1;
    const version = { ms: this.#stamp, logical: 0, writerHi: 1, writerLo: 2 };
    const start = this.#prng.int(this.#noise.length - valueBytes);
    const value = this.#noise.subarray(start, start + valueBytes);
    const record = encodeRecord(encodeDataKey(key), { version, tombstone: false, value });
    const mutation: Mutation = { record, repair: false, priority: 'live', ...key };
    return (done) => this.#store.apply(mutation, expect('written', done));
  }
}

function expect(kind: string, done: () => void): (outcome: { readonly kind: string }) => void {
  return (outcome) => {
    if (outcome.kind !== kind) throw new Error(`${outcome.kind}, not ${kind}`);
    done();
  };
}

function keyOf(index: number): { namespace: number; token: number; key: Uint8Array } {
  const key = new TextEncoder().encode(`user:${index}`);
  return { namespace: 1, token: Math.imul(index, 0x9e3779b1) >>> 0, key };
}

type StoreEnv = Pick<
  MeasuredEnv,
  'clock' | 'random' | 'disk' | 'records' | 'meter' | 'metrics' | 'log' | 'buggify'
>;

export function benchEnv(disk: LevelDisk): StoreEnv {
  const timers = {
    wallMs: () => Date.now(),
    monotonicMs: () => performance.now(),
    after: (delayMs: number, call: () => void) => {
      const timer = setTimeout(call, delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
  };
  const log = new LogRecorder().logger('bench');
  const [metrics, random] = [new MetricsRecorder(), new SeededRandom(1)];
  const base = { clock: timers, meter: new LatencyMeter(timers), random, disk, log };
  return { ...base, records: new LogDisk(base), metrics, buggify: () => false };
}

/**
 * Returns the operations per round. A serial run is slow, and its result is stable after a few
 * hundred.
 */
function countOf({ inFlight: width, valueBytes }: Case): number {
  return Math.min(width === 1 ? 500 : 60_000, Math.floor(ROUND_BYTES / valueBytes));
}

async function measure(cases: readonly Case[], rounds: number): Promise<(Case & Round)[]> {
  const path = await mkdtemp(join(tmpdir(), 'kv-bench-store-'));
  const disk = new LevelDisk(path);
  const readiness = {
    fail: (error: Error) => {
      throw error;
    },
  };
  const results: (Case & Round)[] = [];
  try {
    const store = await Store.open({ env: benchEnv(disk), readiness });
    const bench = new Bench(store);
    await bench.run({ ...cases[0]!, operation: 'put', inFlight: 64 }, 5000);
    for (const what of cases) {
      const all: Round[] = [];
      for (let round = 0; round < rounds; round++) all.push(await bench.run(what, countOf(what)));
      const of = (pick: (round: Round) => number): number => medianOf(all.map(pick));
      results.push({
        ...what,
        perSecond: of((round) => round.perSecond),
        p50Ms: of((round) => round.p50Ms),
        p99Ms: of((round) => round.p99Ms),
        perBatch: of((round) => round.perBatch),
        cpuUs: of((round) => round.cpuUs),
      });
    }
    await store.close();
  } finally {
    await rm(path, { recursive: true, force: true });
  }
  return results;
}

/** Measures all cases, or those named by --only, and prints them. */
async function run(): Promise<void> {
  const { values: flags } = parseArgs({
    options: {
      rounds: { type: 'string', default: '3' },
      only: { type: 'string', default: '' },
      json: { type: 'boolean', default: false },
    },
  });
  const rounds = positiveOf('--rounds', flags.rounds);
  const cases = ALL.filter(({ operation, valueBytes, inFlight }) =>
    `${operation}/${valueBytes}/${inFlight}`.startsWith(flags.only),
  );
  if (cases.length === 0) throw new BadOption(`--only "${flags.only}" matches no case`);
  const { json } = flags;
  const results: (Case & Round)[] = [];
  for (const valueBytes of new Set(cases.map((each) => each.valueBytes)))
    results.push(
      ...(await measure(
        cases.filter((each) => each.valueBytes === valueBytes),
        rounds,
      )),
    );
  const rows = results.map(({ operation, valueBytes, inFlight, ...round }) => ({
    operation,
    valueBytes,
    inFlight,
    perSecond: Math.round(round.perSecond),
    mbPerSecond: ((round.perSecond * valueBytes) / 1e6).toFixed(1),
    p50Ms: round.p50Ms.toFixed(2),
    p99Ms: round.p99Ms.toFixed(2),
    perBatch: round.perBatch.toFixed(1),
    cpuUs: round.cpuUs.toFixed(1),
  }));
  printReport('the store alone, every put synced', json ? results : rows, { json });
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) await run();
