import { beforeEach, expect, it } from 'vitest';
import { SLOT_COUNT } from '../../../src/core/ring/token.js';
import { LatencyMeter } from '../../../src/measures/latency-meter.js';
import { Pacer } from '../../../src/pacing/pacer.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { Removal } from '../../../src/store/clear/removal.js';
import { buildIndexes } from '../../../src/store/indexes/index-builder.js';
import { expiryBound } from '../../../src/store/indexes/index-keys.js';
import { LogDisk } from '../../../src/store/log/log-disk.js';
import { Store } from '../../../src/store/store.js';
import { INDEXED_KEY } from '../../../src/store/system-keys.js';
import { StoreUnderTest } from '../../support/store/store-harness.js';

const KEYS = 100;
const NEVER = new AbortController().signal;
const EXPIRY_ENTRIES = { gte: expiryBound(0), lt: expiryBound(2e12) };

let under: StoreUnderTest;
let parts: Parameters<typeof buildIndexes>[0];
let logReads: number;

beforeEach(async () => {
  under = new StoreUnderTest();
  const { clock, metrics } = under;
  const memory = new MemoryDisk().session(() => undefined);
  const openLog: typeof memory.openLog = async (folder) => {
    const files = await memory.openLog(folder);
    const read = files.read.bind(files);
    files.read = (...part) => {
      logReads += 1;
      return read(...part);
    };
    return files;
  };
  const random = new SeededRandom(1);
  const env = { clock, metrics, random, log: under.log.logger('store'), buggify: () => false };
  const disk = { ...memory, openLog };
  const records = new LogDisk({ ...env, disk });
  under.store = await Store.open({
    env: { ...env, disk, records, meter: new LatencyMeter(clock) },
    readiness: { fail: () => undefined },
  });
  const value = new Uint8Array(10_000);
  for (let i = 0; i < KEYS; i++)
    await under.apply({ key: `k${i}`, ms: 1, value, expiresAtMs: 1e12 });
  const pace = new Pacer({ clock }, { bytesPerSecond: Infinity });
  parts = { store: under.store, clock, pace };
  logReads = 0;
});

async function expiryEntries(): Promise<readonly Uint8Array[]> {
  const keys: Uint8Array[] = [];
  for await (const { key } of under.store.scan(EXPIRY_ENTRIES)) keys.push(key);
  return keys;
}

it('removing a range reads no values', async () => {
  const scope = { namespace: 1, runs: [{ from: 0, to: SLOT_COUNT }] };
  const removalParts = { ...parts, store: under.store, onRemoved: () => undefined };
  const removing = new Removal(removalParts, 'unowned', [scope]).runWithoutCollecting(NEVER);
  expect(await under.scheduler.settle(removing, 60_000)).toBe(KEYS);
  expect(logReads).toBe(0);
});

it('building the expiry index neither reads nor rewrites values', async () => {
  const entries = await expiryEntries();
  const operations = [INDEXED_KEY, ...entries].map((key) => ({ type: 'del', key }) as const);
  await under.writeSystem({ operations, priority: 'live' });
  const writtenBytes = under.store.writtenBytes();
  await under.scheduler.settle(buildIndexes(parts, NEVER), 60_000);
  expect(await expiryEntries()).toEqual(entries);
  expect(logReads).toBe(0);
  expect(under.store.writtenBytes() - writtenBytes).toBeLessThan(KEYS * 100);
});
