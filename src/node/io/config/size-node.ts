import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { KvError } from '../../../core/errors.js';
import { STORE_LIMITS } from '../../../core/store-limits.js';
import { descriptorLimit, machineMemoryBytes, poolThreads } from '../../../host/machine-limits.js';
import { volumeFor } from '../../../host/volume.js';
import { formatSize } from '../../../stdx/size.js';
import { SHARD_FOLDER } from '../../../store/api/format.js';
import type { NodeConfig } from './node-config.js';
import {
  clientsFor,
  memoryOf,
  nodeSizes,
  type Machine,
  type NodeSizes,
  type SizeSettings,
} from './node-sizes.js';

/** Tables whose sizes stand for all. */
const SAMPLED_TABLES = 32;

/** A node's sizes, and the machine that they follow. */
export interface SizedNode {
  readonly machine: Machine;
  readonly sizes: NodeSizes;
}

/** A derived value, in the words of the log and of `kv node config`. */
export interface DescribedSize {
  readonly name: string;
  readonly value: string;
  readonly from: string;
}

/**
 * Measures the machine and the data, and derives the sizes.
 * @throws KvError KV_CONFIG_INVALID if a percentage of this machine's memory is too little
 */
export async function sizeNode(config: NodeConfig): Promise<SizedNode> {
  const machine = {
    memoryBytes: machineMemoryBytes(),
    threads: poolThreads(),
    descriptors: descriptorLimit(),
    volumeBytes: (await volumeFor(config.dataDir))?.totalBytes ?? 0,
    indexBytes: await estimateIndexBytes(join(config.dataDir, SHARD_FOLDER)),
  };
  const bytes = memoryOf(config, machine.memoryBytes);
  if (typeof config.memory === 'object' && bytes < STORE_LIMITS.memoryBytesMin)
    throw new KvError(
      'KV_CONFIG_INVALID',
      `--memory is ${formatSize(bytes)} of this machine's ${formatSize(machine.memoryBytes)}: use at least ${STORE_LIMITS.memoryBytesMin / 2 ** 20}MiB`,
    );
  return { machine, sizes: nodeSizes(config, machine) };
}

/** Lists the derived values that have no setting of their own. */
export function describeSizes({ machine, sizes }: SizedNode): readonly DescribedSize[] {
  const { storage } = sizes;
  const limit = `the limit of ${machine.descriptors} open files`;
  return [
    { name: 'index cache', value: formatSize(storage.cacheBytes), from: 'memory' },
    { name: 'hash tree cache', value: formatSize(sizes.treeCacheBytes), from: 'memory' },
    { name: 'write buffer', value: formatSize(storage.writeBufferBytes), from: 'memory' },
    { name: 'table size', value: formatSize(storage.maxFileBytes), from: 'the volume and index' },
    { name: 'open tables', value: String(sizes.openTables), from: limit },
    { name: 'open segments', value: String(sizes.openSegments), from: limit },
    { name: 'I/O threads', value: String(machine.threads), from: 'cores or UV_THREADPOOL_SIZE' },
    { name: 'disk reads', value: String(storage.diskReads), from: 'I/O threads' },
  ];
}

/** Returns the line of the startup log that shows the sizes. */
export function sizesText(sized: SizedNode): string {
  const { memoryBytes, cacheBytes, maxClients, hintBytes } = sized.sizes;
  const derived = describeSizes(sized).map(({ name, value }) => `${name} ${value}`);
  return `sized for ${formatSize(memoryBytes)} of memory: record cache ${formatSize(cacheBytes)}, ${derived.join(', ')}, clients ${maxClients}, hint space ${formatSize(hintBytes)}`;
}

/** Returns a warning if the settings ask for more memory or disk space than there is. */
export function sizeWarning(
  { memory, hintBytes = 0 }: SizeSettings,
  { machine, sizes }: SizedNode,
): string | undefined {
  if (typeof memory === 'number' && memory > machine.memoryBytes)
    return `--memory ${formatSize(memory)} is more than the ${formatSize(machine.memoryBytes)} that this machine allows: lower it`;
  if (sizes.cacheBytes > sizes.memoryBytes / 2)
    return `--cache-size ${formatSize(sizes.cacheBytes)} is more than half of --memory ${formatSize(sizes.memoryBytes)}, so the node may use more than that: lower the first or raise the second`;
  const clients = clientsFor(sizes.memoryBytes, machine);
  if (sizes.maxClients > clients)
    return `--max-clients ${sizes.maxClients} is more than the ${clients} that --memory ${formatSize(sizes.memoryBytes)} and ${machine.descriptors} open files allow: lower it or raise those`;
  if (machine.volumeBytes > 0 && hintBytes > machine.volumeBytes)
    return `--hint-space ${formatSize(hintBytes)} is more than the ${formatSize(machine.volumeBytes)} of the data volume: lower it`;
  return undefined;
}

/** A folder or table that cannot be examined counts as empty. Opening the store reports why. */
async function estimateIndexBytes(folder: string): Promise<number> {
  const tables = (await readdir(folder).catch(() => [])).filter((name) => name.endsWith('.ldb'));
  const step = Math.ceil(tables.length / SAMPLED_TABLES);
  const sampled = tables.filter((_, at) => at % step === 0);
  const found = await Promise.all(
    sampled.map((name) => stat(join(folder, name)).catch(() => ({ size: 0 }))),
  );
  return step * found.reduce((bytes, { size }) => bytes + size, 0);
}
