import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { NEW_CLUSTER_SETTINGS } from '../../../src/core/settings.js';
import { eachTurn } from '../../../src/host/turn.js';
import { META_FOLDER, openDirectory } from '../../../src/node/wiring/open-directory.js';
import { LogRecorder } from '../../../src/sim/recorders.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { LogDisk } from '../../../src/store/log/log-disk.js';
import { defined } from '../../support/defined.js';

const RECORD_BYTES = 925;
let path: string;

function open(acceptRollback = false): ReturnType<typeof openDirectory> {
  const env = {
    disk: new LevelDisk(path),
    clock: new SimProcess('n1', new Scheduler(eachTurn)),
    random: new SeededRandom(1),
    log: new LogRecorder().logger('n1'),
  };
  const intent = { kind: 'init', clusterName: 'kv', settings: NEW_CLUSTER_SETTINGS } as const;
  return openDirectory(
    { ...env, records: new LogDisk(env) },
    { name: 'n1', intent, acceptRollback },
  );
}

beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'kv-write-log-'));
  const directory = await open();
  for (const key of ['x1', 'x2', 'x3'].map(utf8Encode))
    await directory.meta.write([{ type: 'put', key, value: new Uint8Array(900).fill(7) }], {
      sync: true,
    });
  await directory.close();
});
afterEach(async () => {
  await rm(path, { recursive: true, force: true });
});

async function changeLog(change: (log: Buffer) => Buffer): Promise<void> {
  const folder = join(path, META_FOLDER);
  const file = join(folder, defined((await readdir(folder)).find((name) => name.endsWith('.log'))));
  await writeFile(file, change(await readFile(file)));
}

it.each([
  ['its first record', 100],
  ['the length of a record', 5],
  ['its last record', 2_500],
  ['the length of its last record', 2 * RECORD_BYTES + 5],
])('a node refuses the write-ahead log of its metadata with damage in %s', async (_, at) => {
  await changeLog((log) => log.fill(log[at]! ^ 0x40, at, at + 1));
  await expect(open()).rejects.toMatchObject({ code: 'KV_ROLLED_BACK' });
  await expect(open()).rejects.toThrow('--accept-rollback');
  await (await open(true)).close();
});

it.each([
  ['shortened', (log: Buffer) => log.subarray(0, 2_500)],
  ['left zeros at the end of', (log: Buffer) => log.fill(0, 2_560)],
  ['skipped a sector of', (log: Buffer) => log.fill(0, 1_024, 1_536)],
])('a node starts after a power cut %s that log', async (_, change) => {
  await changeLog(change);
  const directory = await open();
  expect(await directory.meta.get(utf8Encode('x1'))).toHaveLength(900);
  await directory.close();
});
