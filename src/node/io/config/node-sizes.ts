import { LIMITS } from '../../../core/limits.js';
import { DEFAULT_SETTINGS } from '../../../core/settings.js';
import { STORE_LIMITS } from '../../../core/store-limits.js';
import type { StorageOptions } from '../../../env/storage.js';
import { STORE_OPTIONS } from '../../../store/api/format.js';
import type { NodeConfig } from './node-config.js';

const MIB = 1024 * 1024;

/** The other half is left to the page cache, which serves the record log. */
const DEFAULT_MEMORY_SHARE = 1 / 2;
/** Node.js, the code and the heap of a node without caches. */
const RUNTIME_BYTES = 160 * MIB;
/** The default reserve is at most this share of the volume, so that live data can fill 85 %. */
const RESERVE_SHARE = 1 / 25;
/** LevelDB needs these bytes however small its buffers are, but gets no more than this share. */
const RESERVE_MIN = { bytes: 24 * MIB, share: 1 / 4 };
/** The default reserve holds this many tables, because a compaction deletes its inputs last. */
const RESERVE_TABLES = 32;
/** It also holds this many segments, so that deletes leave the collector the room to copy one. */
const RESERVE_SEGMENTS = 4;
/** It grows with a large volume until that allows the largest segments, which keeps their number low. */
const RESERVE_GROWN = { share: 1 / 1024, maxBytes: 1024 * MIB };
/** An index entry takes 56 bytes for a record of 10 KB. */
const INDEX_SHARE = 56 / 10_000;
/** Tables grow to keep their number below this. Each compaction lists them all. */
const TABLES = 4096;
const TABLE_BYTES_MAX = 32 * MIB;
/** Threads that reads leave to log writes, index writes, flushes and password hashing. */
const OTHER_THREADS = 4;
/** A short queue keeps each thread busy. A long one would hold up log writes, which share it. */
const READS_PER_THREAD = 4;
/** Up to half of the descriptors are left to connections, but no more than this. */
const SOCKETS_MAX = 16_384;
const SOCKETS_PER_MEMBER = 8;
/** A few clients, and what Node.js itself has open. */
const OTHER_SOCKETS = 96;
/** Memory for each client. It uses about a third, which comes from the half that the caches leave. */
const BYTES_PER_CLIENT = 192 * 1024;
/** The rest of the descriptors is for tables and peers. Idle segments close to make room. */
const CLIENT_DESCRIPTOR_SHARE = 5 / 8;
const HINT_SHARE = 1 / 100;

/** What a node has to work with. */
export interface Machine {
  /** The physical memory, or the container's limit if that is lower. */
  readonly memoryBytes: number;
  /** The size of libuv's pool, which the launcher derives from the cores. */
  readonly threads: number;
  /** The limit on open files. */
  readonly descriptors: number;
  /** The size of the data volume, or 0 if it is unknown. */
  readonly volumeBytes: number;
  /** The approximate size of the existing index. */
  readonly indexBytes: number;
}

export type SizeSettings = Pick<
  NodeConfig,
  'memory' | 'cacheBytes' | 'diskReserveBytes' | 'isDiskReserveSet' | 'maxClients' | 'hintBytes'
>;

/** The sizes that follow the machine. */
export interface NodeSizes {
  readonly memoryBytes: number;
  readonly diskReserveBytes: number;
  readonly maxClients: number;
  readonly hintBytes: number;
  /** The record cache. */
  readonly cacheBytes: number;
  readonly treeCacheBytes: number;
  /** For the pages of scans and change feeds. */
  readonly pageBudgetBytes: number;
  readonly openSegments: number;
  /** Set aside for tables, all of which stay open. */
  readonly openTables: number;
  readonly storage: StorageOptions & { readonly diskReads: number };
}

/** Shares out a node's memory, threads and descriptors. Every cache fills only as it is used. */
export function nodeSizes(settings: SizeSettings, machine: Machine): NodeSizes {
  const memoryBytes = Math.max(
    STORE_LIMITS.memoryBytesMin,
    memoryOf(settings, machine.memoryBytes),
  );
  const share = (parts: number, maxBytes: number): number =>
    Math.min(maxBytes, Math.floor(memoryBytes / parts));
  const volumeScale = volumeScaleOf(machine.volumeBytes);
  // The reserve must cover the buffers, so they shrink with it on a small volume.
  const writeBufferBytes = share(16, Math.ceil(STORE_OPTIONS.writeBufferBytes * volumeScale));
  const cacheBytes = settings.cacheBytes ?? share(16, STORE_LIMITS.recordCacheBytesMax);
  const treeCacheBytes = share(32, 256 * MIB);
  const leftBytes =
    memoryBytes - RUNTIME_BYTES - 2 * writeBufferBytes - cacheBytes - treeCacheBytes;
  const indexBytes = Math.max(machine.indexBytes, machine.volumeBytes * INDEX_SHARE);
  const tableBytes = tableBytesFor(indexBytes);
  const { openTables, openSegments } = shareDescriptors(
    machine.descriptors,
    indexBytes / tableBytes,
  );
  const grownBytes = Math.min(RESERVE_GROWN.maxBytes, machine.volumeBytes * RESERVE_GROWN.share);
  const typicalBytes = Math.max(
    STORE_LIMITS.diskReserveBytes,
    grownBytes,
    RESERVE_TABLES * tableBytes,
  );
  const defaultBytes = Math.ceil(typicalBytes * volumeScale);
  return {
    memoryBytes,
    diskReserveBytes: settings.isDiskReserveSet ? settings.diskReserveBytes : defaultBytes,
    maxClients:
      settings.maxClients ?? Math.min(LIMITS.clientsMax, clientsFor(memoryBytes, machine)),
    hintBytes:
      settings.hintBytes ??
      Math.max(DEFAULT_SETTINGS.hintTotalBytes, Math.floor(machine.volumeBytes * HINT_SHARE)),
    cacheBytes,
    treeCacheBytes,
    pageBudgetBytes: share(8, Infinity),
    openSegments,
    openTables,
    storage: {
      // The other half is for requests, their queues and garbage on the heap.
      cacheBytes: Math.max(share(16, Infinity), Math.floor(leftBytes / 2)),
      writeBufferBytes,
      maxFileBytes: Math.max(MIB, Math.min(tableBytes, Math.ceil(defaultBytes / RESERVE_TABLES))),
      maxSegmentBytes: Math.ceil(defaultBytes / RESERVE_SEGMENTS),
      diskReads: READS_PER_THREAD * Math.max(2, machine.threads - OTHER_THREADS),
    },
  };
}

/** Returns the number of clients that a node has the memory and the descriptors for. */
export function clientsFor(memoryBytes: number, { descriptors }: Machine): number {
  const byMemory = (memoryBytes - RUNTIME_BYTES) / BYTES_PER_CLIENT;
  const clients = Math.min(byMemory, descriptors * CLIENT_DESCRIPTOR_SHARE);
  return Math.max(LIMITS.clientsMin, Math.floor(clients));
}

/** Returns the bytes that `--memory` stands for. It is never more than the machine has. */
export function memoryOf({ memory }: Pick<NodeConfig, 'memory'>, machineBytes: number): number {
  if (typeof memory === 'number') return Math.min(memory, machineBytes);
  return Math.floor(machineBytes * (memory?.share ?? DEFAULT_MEMORY_SHARE));
}

/** Returns the `--memory` of each of several nodes that together use what one would by default. */
export function sharedMemoryBytes(nodes: number, machineBytes: number): number {
  return Math.max(
    STORE_LIMITS.memoryBytesMin,
    Math.floor((machineBytes * DEFAULT_MEMORY_SHARE) / nodes),
  );
}

/** Returns `limit` if it keeps all files and connections open, and otherwise a multiple that does. */
export function descriptorsFor(
  load: { readonly segments: number; readonly tables: number; readonly members: number },
  limit: number,
): number {
  const { sockets, openTables, openSegments } = shareDescriptors(limit, load.tables);
  const isEnough =
    sockets >= Math.min(SOCKETS_MAX, SOCKETS_PER_MEMBER * load.members + OTHER_SOCKETS) &&
    openTables >= load.tables &&
    openSegments >= load.segments;
  return isEnough ? limit : descriptorsFor(load, 2 * limit);
}

function shareDescriptors(
  limit: number,
  tables: number,
): { readonly sockets: number; readonly openTables: number; readonly openSegments: number } {
  const sockets = Math.min(SOCKETS_MAX, Math.ceil(limit / 2));
  const openTables = Math.ceil(Math.min((limit - sockets) / 4, 2 * Math.max(TABLES, tables)));
  return { sockets, openTables, openSegments: limit - sockets - openTables };
}

/** Returns the share of the usual reserve that a volume gets. */
function volumeScaleOf(volumeBytes: number): number {
  const minBytes = Math.min(RESERVE_MIN.bytes, volumeBytes * RESERVE_MIN.share);
  const maxBytes = Math.max(minBytes, volumeBytes * RESERVE_SHARE);
  return Math.min(1, maxBytes / STORE_LIMITS.diskReserveBytes) || 1;
}

function tableBytesFor(indexBytes: number): number {
  const bytes = 2 ** Math.ceil(Math.log2(indexBytes / TABLES));
  return Math.min(TABLE_BYTES_MAX, Math.max(STORE_OPTIONS.maxFileBytes, bytes));
}
