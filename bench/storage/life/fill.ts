import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { STORE_OPTIONS } from '../../../src/store/store-options.js';
import { defined } from '../../../test/support/defined.js';
import { fill as fillStore, openStoreIn } from '../../size/filled-store.js';
import { memoryBytes } from '../../support/usage.js';
import {
  BESIDE,
  meterOf,
  NAMESPACE,
  namespaceIdOf,
  round,
  storeBytes,
  type Figures,
  type Life,
} from './life.js';

const CHUNK_KEYS = 1_000_000;
const BATCH_BYTES = 256 * 1024;
const BATCHES_AT_ONCE = 4;
/** The cache must hold the filters of the whole index. */
const OPTIONS = { ...STORE_OPTIONS, cacheBytes: 2 ** 30 };

/** Clients put the first and the last keys. The others go straight into the store, which is faster. */
export async function fill(life: Life): Promise<Figures> {
  const { cluster, client, data, progress } = life;
  if ((await namespaceIdOf(life)) === undefined)
    await cluster.kv('namespace', 'create', NAMESPACE, '--replication', '1');
  await BESIDE.data.load(client);
  const putKeys = Math.min(CHUNK_KEYS, Math.ceil(data.keys / 5));
  await putUpTo(life, putKeys);
  await storeUpTo(life, data.keys - putKeys);
  await putUpTo(life, data.keys);
  progress.fullBytes = storeBytes(life);
  return {
    records: data.keys,
    'store MB': round(progress.fullBytes / 1e6),
    'memory MB': round(memoryBytes(defined(cluster.pids[0])) / 1e6),
    'CPU µs for a put, at first': round(defined(progress.putUs[0])),
    'CPU µs for a put, at last': round(defined(progress.putUs.at(-1))),
  };
}

/** The CPU time that the node would have needed for a put of every key. */
export function putsCpuSeconds({ data, progress: { putUs } }: Life): number {
  return ((data.keys / 1e6) * putUs.reduce((sum, us) => sum + us, 0)) / putUs.length;
}

async function putUpTo(life: Life, end: number): Promise<void> {
  const { client, data, progress, save } = life;
  if (progress.filled >= end) return;
  const batchKeys = Math.ceil(BATCH_BYTES / data.value(0).length);
  const meter = meterOf(life);
  await eachAtOnce(numbers(progress.filled, end, batchKeys), BATCHES_AT_ONCE, async (first) => {
    const batch = numbers(first, Math.min(end, first + batchKeys));
    const entries = batch.map((n) => [data.key(n), data.value(n)] as const);
    await client.putMany(entries, { namespace: NAMESPACE, timeoutMs: 120_000 });
  });
  progress.putUs.push((1e6 * meter().cpuSeconds) / (end - progress.filled));
  progress.filled = end;
  save();
}

/** The keys come in the random order of their tokens, so the log and the index are as after puts. */
async function storeUpTo(life: Life, end: number): Promise<void> {
  const { cluster, data, progress, save } = life;
  if (progress.filled >= end) return;
  const namespace = defined(await namespaceIdOf(life));
  await cluster.kill('n1', 'SIGTERM');
  const opened = await openStoreIn(new LevelDisk(cluster.directoryOf('n1')), OPTIONS);
  while (progress.filled < end) {
    const first = progress.filled;
    const count = Math.min(CHUNK_KEYS, end - first);
    await fillStore(opened.store, { count, namespace, ms: Date.now() }, (n) => ({
      key: data.key(first + n),
      value: data.value(first + n),
    }));
    progress.filled += count;
    save();
  }
  await opened.close();
  await cluster.restart('n1');
}

function numbers(from: number, to: number, step = 1): readonly number[] {
  return Array.from({ length: Math.ceil((to - from) / step) }, (_, i) => from + i * step);
}
