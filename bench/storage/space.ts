import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { LevelDisk } from '../../src/store/io/level/level-disk.js';
import { Store } from '../../src/store/store.js';
import { positiveOf, sizeOf } from '../support/flags.js';
import { printReport } from '../support/report.js';
import { Bench, benchEnv } from './store.js';
import { bytesIn } from '../support/usage.js';

/**
 * Measures a store's disk use under uniform overwrites at full speed. Loads the data, then
 * overwrites it `--times` times.
 *
 *     npm run bench -- space [--size 10KiB] [--data 800MiB] [--times 3] [--json]
 */
const IN_FLIGHT = 64;
const PARTS_PER_TIME = 2;

const { values } = parseArgs({
  options: {
    size: { type: 'string', default: '10KiB' },
    data: { type: 'string', default: '800MiB' },
    times: { type: 'string', default: '3' },
    json: { type: 'boolean', default: false },
  },
});
const valueBytes = sizeOf('--size', values.size);
const dataBytes = sizeOf('--data', values.data);
const times = positiveOf('--times', values.times);
const keys = Math.floor(dataBytes / valueBytes);
const path = await mkdtemp(join(tmpdir(), 'kv-bench-space-'));
const readiness = {
  fail: (error: Error) => {
    throw error;
  },
};
try {
  const store = await Store.open({ env: benchEnv(new LevelDisk(path)), readiness });
  const bench = new Bench(store, keys);
  const rows: object[] = [];
  const row = async (
    what: string,
    operation: 'put' | 'overwrite',
    count: number,
  ): Promise<void> => {
    const round = await bench.run({ operation, valueBytes, inFlight: IN_FLIGHT }, count);
    const log = store.engine.logFigures();
    rows.push({
      what,
      diskOverRecords: (bytesIn(path) / store.recordBytes()).toFixed(2),
      logOverNeeded: (log.bytes / log.neededBytes).toFixed(2),
      movedShare: (log.movedBytes / log.writtenBytes).toFixed(2),
      perSecond: Math.round(round.perSecond),
      p50Ms: round.p50Ms.toFixed(1),
      p99Ms: round.p99Ms.toFixed(1),
    });
  };
  await row('loaded', 'put', keys);
  const parts = times * PARTS_PER_TIME;
  for (let part = 1; part <= parts; part++)
    await row(
      `overwritten ${part / PARTS_PER_TIME} times`,
      'overwrite',
      Math.floor(keys / PARTS_PER_TIME),
    );
  await store.close();
  printReport('disk use of a store under overwrites', rows, { json: values.json });
} finally {
  await rm(path, { recursive: true, force: true });
}
