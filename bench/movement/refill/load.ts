import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { leafRunsOf } from '../../../src/core/hash-tree/leaf-runs.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import { SLOT_COUNT, slotOf, tokenOf } from '../../../src/core/ring/token.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { makeRecord } from '../../../src/core/version/record-codec.js';
import type { Version } from '../../../src/core/version/version.js';
import type { RangeView } from '../../../src/core/views/ring-views.js';
import { loadNativeChecksum } from '../../../src/host/native-checksum.js';
import { compareBytes } from '../../../src/stdx/bytes.js';
import { transientBytes } from '../../../src/stdx/transient-bytes.js';
import { checkServed } from '../../../src/store/background-store.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { INLINE_BYTES } from '../../../src/store/log/index-entry.js';
import type { CheckedRecord } from '../../../src/store/mutation.js';
import { openStore } from '../../../src/store/open-store.js';
import { DataSet } from '../../support/data-set.js';
import { startRealCluster } from '../../support/real-cluster.js';
import { benchEnv } from '../../storage/store.js';

export const NODES = 4;
export const KEY_PREFIX = 'key';
const BATCH_BYTES = 512 * 1024;

/** What a directory holds. */
interface Contents {
  readonly keys: number;
  readonly valueBytes: number;
  readonly version: Version;
  readonly ranges: readonly RangeView[];
  readonly isLoaded: boolean;
}

/**
 * Creates a loaded cluster in `dir`, or finishes one. It writes to the stores of the stopped nodes,
 * which is many times faster than puts.
 */
export async function loadInto(dir: string, data: DataSet, launcher: string): Promise<void> {
  const note = join(dir, 'contents.json');
  if (readdirSync(dir).length === 0)
    writeFileSync(note, JSON.stringify(await create(dir, data, launcher)));
  const contents = existsSync(note) && (JSON.parse(readFileSync(note, 'utf8')) as Contents);
  if (!contents || contents.keys !== data.keys || contents.valueBytes !== data.value(0).length)
    throw new Error(`${dir} holds other data: pass an empty --dir`);
  if (contents.isLoaded) return;
  process.stderr.write(`loading ${data.keys} keys\n`);
  const loading = Array.from({ length: NODES }, async (_, at) => {
    const child = fork(fileURLToPath(import.meta.url), [dir, `n${at + 1}`]);
    const [code] = (await once(child, 'exit')) as [number | null];
    if (code !== 0) throw new Error(`n${at + 1} was not loaded`);
  });
  await Promise.all(loading);
  writeFileSync(note, JSON.stringify({ ...contents, isLoaded: true }));
}

async function create(dir: string, data: DataSet, launcher: string): Promise<Contents> {
  const cluster = await startRealCluster(NODES, launcher, { keptIn: dir });
  const client = cluster.client();
  await client.put(data.key(0), data.value(0), { level: 'all' });
  const { ranges } = await client.askAny((node, ms) => node.ring({ all: true }, ms));
  await client.close();
  await cluster.stop();
  const version = { ms: Date.now(), logical: 0, writerHi: 0, writerLo: 1 };
  return { keys: data.keys, valueBytes: data.value(0).length, version, ranges, isLoaded: false };
}

/** Large values lie in no order, as after puts. Small ones are read from the index, which sorts them. */
function orderOf(data: DataSet): Uint32Array {
  const order = new Uint32Array(data.keys).map((_, n) => n);
  if (data.value(0).length >= INLINE_BYTES) return order;
  const tokens = order.map((n) => tokenOf(data.key(n)));
  return order.sort((a, b) => tokens[a]! - tokens[b]! || compareBytes(data.key(a), data.key(b)));
}

function* batchesOf(
  data: DataSet,
  order: Uint32Array,
  { ranges, version }: Contents,
): Generator<readonly CheckedRecord[]> {
  const isOwn = new Uint8Array(SLOT_COUNT);
  for (const { from, to } of ranges.flatMap(({ start, end }) => leafRunsOf(start, end)))
    isOwn.fill(1, from, to);
  let batch: CheckedRecord[] = [];
  for (const n of order) {
    const key = data.key(n);
    const token = tokenOf(key);
    if (isOwn[slotOf(token)] === 0) continue;
    const parts = { namespace: DEFAULT_NAMESPACE.id, token, key };
    const dataKey = encodeDataKey(parts, transientBytes);
    const content = { version, tombstone: false, expiresAtMs: undefined, value: data.value(n) };
    const record = makeRecord(dataKey, content, transientBytes);
    if (batch.push({ dataKey, record }) * record.encodedBytes < BATCH_BYTES) continue;
    yield batch;
    batch = [];
  }
  yield batch;
}

async function write(path: string, batches: Iterable<readonly CheckedRecord[]>): Promise<void> {
  const fail = (error: Error): never => {
    throw error;
  };
  const env = benchEnv(new LevelDisk(path));
  const { store, hashTree } = await openStore({ env, readiness: { fail } });
  for (const batch of batches) (await store.applyRun(batch, {})).forEach(checkServed);
  await hashTree.stop();
  await store.close();
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const [dir = '', name = ''] = process.argv.slice(2);
  const contents = JSON.parse(readFileSync(join(dir, 'contents.json'), 'utf8')) as Contents;
  const data = new DataSet(KEY_PREFIX, contents.keys, contents.valueBytes);
  const ranges = contents.ranges.filter(({ replicas }) => replicas.includes(name));
  await loadNativeChecksum(undefined);
  await write(join(dir, name), batchesOf(data, orderOf(data), { ...contents, ranges }));
  process.exit();
}
