import { expect, it } from 'vitest';
import { nodeConfig } from '../../../../../src/node/io/config/node-config.js';
import {
  descriptorsFor,
  nodeSizes,
  sharedMemoryBytes,
  type Machine,
  type NodeSizes,
} from '../../../../../src/node/io/config/node-sizes.js';
import { sizeWarning } from '../../../../../src/node/io/config/size-node.js';
import { gatherSettings } from '../../../../../src/server/settings/gather-settings.js';

const MIB = 1024 * 1024;
const GIB = 1024 * MIB;
const LARGE: Machine = {
  memoryBytes: 64 * GIB,
  threads: 64,
  descriptors: 65_536,
  volumeBytes: 10e12,
  indexBytes: 0,
};

function sizes(flags: Record<string, string>, machine: Partial<Machine> = {}): NodeSizes {
  const config = nodeConfig(gatherSettings({ flags, env: {}, file: undefined }));
  return nodeSizes(config, { ...LARGE, ...machine });
}

it('keeps the filters, tables and segments of a billion records at hand', () => {
  const { storage, openSegments, cacheBytes } = sizes({});
  expect(storage).toMatchObject({ maxFileBytes: 16 * MIB, diskReads: 240 });
  expect(storage.cacheBytes).toBeGreaterThan(2.2e9);
  expect(openSegments).toBe(40_960);
  expect(cacheBytes).toBe(2 * GIB);
});

it.each([
  [{}, {}, 32_768],
  [{}, { memoryBytes: 4 * GIB }, 10_069],
  [{}, { descriptors: 16_384 }, 10_240],
  [{}, { descriptors: 1_024 }, 1_024],
  [{ memory: '256MiB' }, {}, 1_024],
  [{ 'max-clients': '50' }, {}, 50],
])('limits the clients with %o on %o to %i', (flags, machine, clients) => {
  expect(sizes(flags, machine).maxClients).toBe(clients);
});

it.each([
  [{}, 10e12, 100e9],
  [{}, 100e9, 4 * GIB],
  [{}, 0, 4 * GIB],
  [{ 'hint-space': '1GiB' }, 10e12, GIB],
])('gives hints with %o on a volume of %i bytes %i', (flags, volumeBytes, bytes) => {
  expect(sizes(flags, { volumeBytes }).hintBytes).toBe(bytes);
});

it.each([
  ['25%', 16 * GIB],
  ['12.5 %', 8 * GIB],
  ['3GiB', 3 * GIB],
  ['1TiB', 64 * GIB],
])('takes --memory %s of 64 GiB', (memory, bytes) => {
  expect(sizes({ memory }).memoryBytes).toBe(bytes);
});

it.each([
  ['255MiB', /use at least 256MiB$/],
  ['0', /at least 256MiB$/],
  ['8', /add a unit or %/],
  ['0%', /more than 0%/],
  ['101%', /at most 100%/],
  ['8GB', /such as 8GiB/],
])('refuses --memory %s', (memory, advice) => {
  expect(() => sizes({ memory })).toThrow(advice);
});

it('stays within any memory and any descriptor limit', () => {
  for (let memoryBytes = 128 * MIB; memoryBytes < 2048 * GIB; memoryBytes *= 1.7)
    for (const descriptors of [64, 1024, 20_000, 2 ** 20, 2 ** 30]) {
      const { storage, ...node } = sizes({}, { memoryBytes, descriptors });
      const caches = node.cacheBytes + node.treeCacheBytes + storage.cacheBytes;
      expect(caches + 2 * storage.writeBufferBytes + 160 * MIB).toBeLessThan(node.memoryBytes);
      expect(node.openSegments + node.openTables).toBeLessThan(descriptors - 31);
      expect(Math.min(node.openSegments, node.openTables)).toBeGreaterThan(0);
    }
});

it('lets --cache-size win, at the cost of the index cache', () => {
  const given = sizes({ 'cache-size': '10GiB' });
  expect(given.cacheBytes).toBe(10 * GIB);
  expect(given.storage.cacheBytes).toBe(sizes({}).storage.cacheBytes - 4 * GIB);
  expect(sizes({ 'cache-size': '0' }).cacheBytes).toBe(0);
});

it('uses larger tables for a large index of small values', () => {
  expect(sizes({}, { volumeBytes: 1e12 }).storage.maxFileBytes).toBe(4 * MIB);
  const { storage, diskReserveBytes } = sizes({}, { volumeBytes: 1e12, indexBytes: 300e9 });
  expect([storage.maxFileBytes, diskReserveBytes]).toEqual([32 * MIB, GIB]);
});

it.each([
  { volumeBytes: 500 * MIB, flags: {}, reserveBytes: 24 * MIB },
  { volumeBytes: 64 * MIB, flags: {}, reserveBytes: 16 * MIB },
  { volumeBytes: 2_000 * MIB, flags: {}, reserveBytes: 80 * MIB },
  { volumeBytes: 500 * MIB, flags: { 'disk-reserve': '512MiB' }, reserveBytes: 512 * MIB },
  { volumeBytes: 500e9, flags: {}, reserveBytes: 512 * MIB },
  { volumeBytes: 2e12, flags: {}, reserveBytes: GIB },
  { volumeBytes: 0, flags: {}, reserveBytes: 512 * MIB },
])('only the default reserve follows the volume: %j', ({ flags, volumeBytes, reserveBytes }) => {
  expect(sizes(flags, { volumeBytes }).diskReserveBytes).toBe(reserveBytes);
});

it.each([1e8, 1e9, 16e9, 500e9, 1e12, 10e12])(
  'the default reserve of %d bytes holds four segments',
  (volumeBytes) => {
    const { storage, diskReserveBytes } = sizes({}, { volumeBytes });
    expect(storage.maxSegmentBytes).toBe(Math.ceil(diskReserveBytes / 4));
  },
);

it('shares the default among the nodes of a local cluster', () => {
  expect(sharedMemoryBytes(4, 16 * GIB)).toBe(2 * GIB);
  expect(sharedMemoryBytes(9, GIB)).toBe(256 * MIB);
});

it.each([
  { segments: 30, tables: 10, members: 3, limit: 1024, wanted: 1024 },
  { segments: 30, tables: 10, members: 300, limit: 1024, wanted: 8192 },
  { segments: 37_000, tables: 3500, members: 300, limit: 4096, wanted: 65_536 },
  { segments: 55_000, tables: 15_000, members: 1200, limit: 131_072, wanted: 131_072 },
])('names a limit on open files that is enough: %j', ({ limit, wanted, ...load }) => {
  expect(descriptorsFor(load, limit)).toBe(wanted);
});

it.each(['memory', 'hint-space'])('warns of a --%s that the machine does not have', (flag) => {
  const warningAt = (size: string): string | undefined => {
    const config = nodeConfig(
      gatherSettings({ flags: { [flag]: size }, env: {}, file: undefined }),
    );
    return sizeWarning(config, { machine: LARGE, sizes: nodeSizes(config, LARGE) });
  };
  expect(warningAt('900TiB')).toContain(`--${flag} 900 TiB is more than`);
  expect(warningAt('8GiB')).toBeUndefined();
});
