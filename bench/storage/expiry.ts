import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { openLoop } from '../../src/cli/bench/loops.js';
import { Tally } from '../../src/cli/bench/tally.js';
import { LIMITS } from '../../src/core/limits.js';
import { DEFAULT_SETTINGS } from '../../src/core/settings.js';
import { encodeDataKey, type DataKey } from '../../src/core/version/data-key.js';
import { encodeRecord } from '../../src/core/version/record-codec.js';
import { TaskGroup } from '../../src/env/task-group.js';
import { tuneHeap } from '../../src/server/process/heap.js';
import { MetricsRecorder } from '../../src/sim/recorders.js';
import { eachAtOnce } from '../../src/stdx/at-once.js';
import { Prng } from '../../src/stdx/prng.js';
import { Sweeper } from '../../src/store/expiry-sweeper.js';
import { LevelDisk } from '../../src/store/io/level/level-disk.js';
import { openStore } from '../../src/store/open-store.js';
import type { Store } from '../../src/store/store.js';
import { clock } from '../support/closed-loop.js';
import { numberOf } from '../support/flags.js';
import { printReport } from '../support/report.js';
import { benchEnv } from './store.js';

/**
 * Measures how expiring many keys in the same second affects other traffic. Puts and gets of other
 * keys arrive at a steady rate before, during and after the sweep. Latency is measured from each
 * operation's scheduled start to avoid coordinated omission. Data goes under TMPDIR.
 *
 *     node --import tsx bench/storage/expiry.ts [--keys 1000000] [--rate 500] [--json]
 */

// Use the same heap settings as a node.
tuneHeap();

const { values: flags } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    rate: { type: 'string', default: '500' },
    json: { type: 'boolean', default: false },
  },
});
const KEYS = numberOf('--keys', flags.keys);
/** Operations per second of the other traffic, half puts and half gets. */
const RATE = numberOf('--rate', flags.rate);
const VALUE_BYTES = 100;
const OTHER_KEYS = 10_000;
const OTHER_BYTES = 1_024;
const IN_FLIGHT = 2_048;
/** How long to measure before and after the sweep. */
const BESIDE_MS = 20_000;
const EXPIRES_AT_MS = 10_000_000;
/** Delay after expiry before a value may be dropped. */
const DUE_AFTER_MS = DEFAULT_SETTINGS.clockSkewMaxMs + LIMITS.clientTotalMs;

function keyOf(name: string, i: number): DataKey {
  const key = new TextEncoder().encode(`${name}:${i}`);
  return { namespace: 1, token: Math.imul(i, 0x9e3779b1) >>> 0, key };
}

let stamp = 0;

function put(
  store: Store,
  dataKey: DataKey,
  what: { readonly bytes: number; readonly expiresAtMs?: number },
): Promise<void> {
  stamp += 1;
  const version = {
    ms: 1 + Math.floor(stamp / 1000),
    logical: stamp % 1000,
    writerHi: 0,
    writerLo: 1,
  };
  const value = new Uint8Array(what.bytes).fill(stamp);
  const { expiresAtMs } = what;
  const content = { version, tombstone: false, value };
  const record = encodeRecord(
    encodeDataKey(dataKey),
    expiresAtMs === undefined ? content : { expiresAtMs, ...content },
  );
  return new Promise((resolve, reject) => {
    store.apply({ record, repair: false, priority: 'live', ...dataKey }, ({ kind }) => {
      if (kind === 'written') resolve();
      else reject(new Error(`${kind}, not written`));
    });
  });
}

function get(store: Store, dataKey: DataKey): Promise<void> {
  return new Promise((resolve, reject) => {
    store.read(dataKey, ({ kind }) => {
      if (kind === 'found') resolve();
      else reject(new Error(`${kind}, not found`));
    });
  });
}

/** Sends traffic at a steady rate, for a time or until `isOver` returns true. */
async function traffic(store: Store, durationMs: number, isOver = () => false) {
  const [prng, tally, over] = [new Prng(7), new Tally(), new AbortController()];
  const loop = { clock, perSecond: RATE, durationMs, signal: over.signal, tally: () => tally };
  await openLoop(loop, () => {
    if (isOver()) over.abort();
    const key = keyOf('other', prng.int(OTHER_KEYS));
    return prng.int(2) === 0 ? put(store, key, { bytes: OTHER_BYTES }) : get(store, key);
  });
  for (const { message } of tally.failures.values()) throw new Error(message);
  return tally.all().snapshot();
}

const path = await mkdtemp(join(tmpdir(), 'kv-bench-expiry-'));
const metrics = new MetricsRecorder();
const env = { ...benchEnv(new LevelDisk(path)), metrics };
const readiness = {
  fail: (error: Error) => {
    throw error;
  },
};
const { store, hashTree } = await openStore({ env, readiness });
let ownMs = (): number => 0;
const tasks = new TaskGroup(env.clock);
const sweeper = new Sweeper({
  tasks,
  env,
  store,
  hlc: { leadMs: () => 0, ownMs: () => ownMs() },
  isCompared: () => true,
  settings: () => DEFAULT_SETTINGS,
});
try {
  await eachAtOnce(Array(OTHER_KEYS).keys(), IN_FLIGHT, (i) =>
    put(store, keyOf('other', i), { bytes: OTHER_BYTES }),
  );
  await eachAtOnce(Array(KEYS).keys(), IN_FLIGHT, (i) =>
    put(store, keyOf('session', i), { bytes: VALUE_BYTES, expiresAtMs: EXPIRES_AT_MS }),
  );
  sweeper.start();
  const before = await traffic(store, BESIDE_MS);
  // Advance the clock in real time from here, because the sweeper takes larger steps when it is far
  // behind.
  const dueFromMs = performance.now();
  ownMs = () => EXPIRES_AT_MS + DUE_AFTER_MS + Math.floor(performance.now() - dueFromMs);
  const swept = (): number => metrics.value('kv_store_swept_total');
  const startMs = performance.now();
  const during = await traffic(store, Infinity, () => swept() >= KEYS);
  const tookS = (performance.now() - startMs) / 1000;
  const after = await traffic(store, BESIDE_MS);
  const rows = Object.entries({ before, 'while swept': during, after }).map(([when, phase]) => ({
    keys: KEYS,
    perSecond: RATE,
    when,
    operations: phase.count,
    p50Ms: phase.p50Ms.toFixed(2),
    p99Ms: phase.p99Ms.toFixed(2),
    p999Ms: phase.p999Ms.toFixed(2),
  }));
  const p99 = (during.p99Ms / before.p99Ms).toFixed(2);
  const title = `${KEYS} keys expire together: swept in ${tookS.toFixed(0)} s, p99 of other traffic x${p99}`;
  printReport(title, rows, { json: flags.json });
} finally {
  await tasks.stop();
  await hashTree.stop();
  await store.close();
  await rm(path, { recursive: true, force: true });
}
