import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, assert, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { backupRows } from '../../../src/cli/backup/backup-list.js';
import { verifyBackups } from '../../../src/cli/backup/verify-backups.js';
import {
  encodeManifest,
  withoutNodes,
  type BackupSegment,
  type Manifest,
} from '../../../src/core/backup/manifest.js';
import type { ClusterMetadata } from '../../../src/core/metadata/cluster-metadata.js';
import type { BackupPlace, Transfer } from '../../../src/env/backup-files.js';
import { openTarget } from '../../../src/host/backup/backup-target.js';
import { deleteParts } from '../../../src/host/backup/delete-parts.js';
import {
  manifestPath,
  nodeFolder,
  segmentPath,
  segmentsFolder,
} from '../../../src/host/backup/layout.js';
import { readBackups } from '../../../src/host/backup/read-backups.js';
import { UncachedFile } from '../../../src/host/backup/uncached-file.js';
import { DirectoryStore } from '../../../src/host/objects/directory-store.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { DiskBackupFiles } from '../../../src/node/backup/io/disk-backup-files.js';
import { verifySegment } from '../../../src/restore/io/verify-segment.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { PinnedFiles } from '../../../src/store/io/files/pinned-files.js';
import { segmentName } from '../../../src/store/log/segment.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { openLog, put } from '../../support/store/log-harness.js';

const NODE = { name: 'n1', nodeId: '00000000000000a1' };
const SCOPE = { namespaces: [], departed: [], keptFromMs: 0 };
const LINKS = { mayLink: true };
const contents = new Map<string, Uint8Array>();
let segments: readonly BackupSegment[] = [];
let metadata: ClusterMetadata;
let root: string;
let place: BackupPlace;
let folder: string;
let files: DiskBackupFiles;

beforeAll(async () => {
  ({ metadata } = (await BootedCluster.of(1)).view('n1'));
  const disk = new MemoryDisk();
  const storage = await openLog(disk, { isStarted: false });
  for (const key of ['dsmall', 'da', 'db']) {
    await put(storage, key, 1);
    ({ segments } = await storage.seal());
  }
  await storage.close();
  const log = await disk.openLog('log');
  for (const { name, bytes } of await log.list())
    contents.set(name, await log.read(name, 0, bytes));
});

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'kv-backup-'));
  mkdirSync(join(root, 'log-0'));
  for (const [name, content] of contents) writeFileSync(join(root, 'log-0', name), content);
  place = { dir: join(root, 'backups'), ...NODE };
  folder = nodeFolder(place.dir, NODE);
  files = filesWith({});
});

afterEach(() => {
  rmSync(root, { recursive: true });
});

function filesWith(
  parts: Partial<ConstructorParameters<typeof DiskBackupFiles>[0]>,
): DiskBackupFiles {
  return new DiskBackupFiles({
    clock: new SystemClock(),
    random: new SeededRandom(1),
    dataDir: root,
    diskReserveBytes: 0,
    ...parts,
  });
}

const deleteOwn = async (ids: readonly string[]) =>
  await deleteParts((await openTarget(place.dir)).folder(nodeFolder('', NODE)), ids);
const idOf = (second: number): string => `20260101-00000${second}-abcd`;
const pathOf = (number: number): string => segmentPath(folder, segments[number - 1]!);

function manifestOf(
  second: number,
  numbers: readonly number[],
  { isScheduled = true, nodes = [NODE], namespaces = ['default'] } = {},
): Manifest {
  const parts = nodes.map((node) => ({
    sealedAtMs: 0,
    segments: numbers.length,
    bytes: numbers.reduce((sum, number) => sum + segments[number - 1]!.bytes, 0),
    ...node,
  }));
  return {
    summary: {
      id: idOf(second),
      upToMs: second,
      isScheduled,
      namespaces,
      parts,
      absent: [],
      metadata,
    },
    nodeId: place.nodeId,
    segments: numbers.map((number) => segments[number - 1]!),
  };
}

/** Stores a backup without committing it, and returns what happened to each segment. */
async function store(manifest: Manifest, transfer: Partial<Transfer> = {}): Promise<string> {
  const hows: string[] = [];
  const whole: Transfer = {
    mayLink: false,
    signal: new AbortController().signal,
    paced: (_bytes, step) => step(),
    count: (how, bytes) => bytes > 0 && hows.push(how.replace('Bytes', '')),
    ...transfer,
  };
  await files.prepare(place, whole);
  await files.store(place, manifest, whole);
  for (const segment of await files.link(place, manifest.segments, whole))
    await files.copy(place, segment, whole);
  return hows.join(' ');
}

async function backUp(manifest: Manifest, transfer?: Partial<Transfer>): Promise<string> {
  const hows = await store(manifest, transfer);
  await files.commit(place, manifest);
  return hows;
}

/** Returns each backup's first problem, or its id if it is intact. */
async function verdicts(allowsPartial = false): Promise<readonly string[]> {
  const verified = await verifyBackups(await readBackups(place.dir), {
    allowsPartial,
    progress: () => Promise.resolve(),
  });
  return verified.map(({ id, problems }) => problems[0]?.message ?? id);
}

it('links segments into a private folder, and replaces a link when a copy is wanted', async () => {
  expect(await backUp(manifestOf(1, [1]), { mayLink: true })).toBe('linked');
  expect(statSync(pathOf(1)).nlink).toBe(2);
  expect(statSync(folder).mode & 0o777).toBe(0o700);
  expect(await backUp(manifestOf(2, [1]))).toBe('copied');
  expect(statSync(pathOf(1)).nlink).toBe(1);
});

it('counts the space that backups hold, and a segment in two directories once', async () => {
  const [first, second] = [join(root, 'a', 'b'), join(root, 'c', 'd')];
  for (const dir of [first, second]) {
    place = { dir, ...NODE };
    await backUp(manifestOf(1, [1, 2]), { mayLink: true });
  }
  rmSync(join(root, 'log-0', segmentName(1)));
  const manifestBytes = statSync(manifestPath(nodeFolder(first, NODE), idOf(1), 'manifest')).size;
  const { spaces: pinned } = await new PinnedFiles(root).measure(NODE);
  expect(pinned.filter(({ kind }) => kind === 'backup')).toMatchObject([
    { path: first, bytes: segments[0]!.bytes + manifestBytes, sharedBytes: segments[1]!.bytes },
    { path: second, bytes: manifestBytes, sharedBytes: 0 },
  ]);
});

it('measures the first backup at once, although the figures had settled', async () => {
  const { measure } = new PinnedFiles(root);
  await measure(NODE);
  utimesSync(root, 0, 0);
  expect((await measure(NODE)).spaces).toBe((await measure(NODE)).spaces);
  await backUp(manifestOf(1, [1]), { mayLink: true });
  expect((await measure(NODE)).spaces[0]?.kind).toBe('backup');
});

it('finds a backup of an earlier release near the data directory', async () => {
  await backUp(manifestOf(1, [1]), { mayLink: true });
  rmSync(join(root, 'BACKUP-DIRS'));
  expect((await new PinnedFiles(root).measure(NODE)).spaces).toContainEqual(
    expect.objectContaining({ path: place.dir, sharedBytes: segments[0]!.bytes }),
  );
});

it('copies only the segments that are new or truncated', async () => {
  await backUp(manifestOf(1, [1, 2]));
  truncateSync(pathOf(2), 100);
  expect((await verdicts())[0]).toContain('has 100 of its');
  expect(await backUp(manifestOf(2, [1, 2, 3]), { mayLink: true })).toBe('reused linked copied');
  expect(await verdicts()).toEqual([idOf(1), idOf(2)]);
});

function flipLastByte(path: string): void {
  const bytes = readFileSync(path);
  bytes[bytes.length - 1]! ^= 1;
  writeFileSync(path, bytes);
}

describe('a segment that was found damaged', () => {
  it('is copied again, which mends the older backups too', async () => {
    await backUp(manifestOf(1, [1, 2]));
    flipLastByte(pathOf(2));
    await verdicts();
    await deleteOwn([]);
    expect(await backUp(manifestOf(2, [1, 2]))).toBe('reused copied');
    expect(await verdicts()).toEqual([idOf(1), idOf(2)]);
    expect(await backUp(manifestOf(3, [1, 2]))).toBe('reused reused');
  });

  it('makes the node give up its part if the log has the damage too', async () => {
    await backUp(manifestOf(1, [1]), LINKS);
    flipLastByte(pathOf(1));
    await verdicts();
    const damaged: number[] = [];
    const transfer = { onLogDamage: (segment: number) => void damaged.push(segment), ...LINKS };
    await expect(backUp(manifestOf(2, [1]), transfer)).rejects.toMatchObject({
      code: 'KV_UNAVAILABLE',
    });
    expect(damaged).toEqual([1]);
    await deleteOwn([1, 2].map(idOf));
    expect(readdirSync(segmentsFolder(folder))).toEqual([]);
  });

  it('fails a backup that had already reused it', async () => {
    await backUp(manifestOf(1, [1]));
    await store(manifestOf(2, [1]));
    flipLastByte(pathOf(1));
    await verdicts();
    await expect(files.commit(place, manifestOf(2, [1]))).rejects.toThrow('found damaged');
  });
});

it('closes a folder that was open to other accounts', async () => {
  mkdirSync(folder, { recursive: true });
  chmodSync(folder, 0o755);
  await backUp(manifestOf(1, [1]), LINKS);
  expect(statSync(folder).mode & 0o777).toBe(0o700);
});

it('creates no directory for copies inside a mount point without its mount', async () => {
  mkdirSync(join(root, 'nfs'));
  chmodSync(join(root, 'nfs'), 0o755);
  place = { ...place, dir: join(root, 'nfs', 'kv') };
  await expect(store(manifestOf(1, [1]))).rejects.toThrow('nothing is mounted');
  expect(readdirSync(join(root, 'nfs'))).toEqual([]);
  mkdirSync(place.dir);
  expect(await store(manifestOf(1, [1]))).toBe('copied');
});

it('does not mistake a segment with another salt for one that it has', async () => {
  await backUp(manifestOf(1, [1]));
  expect(await store({ ...manifestOf(2, []), segments: [{ ...segments[0]!, seed: 7 }] })).toBe(
    'copied',
  );
});

it('rejects a copy that reads back differently', async () => {
  const paced: Transfer['paced'] = async (bytes, step) => {
    await step();
    if (bytes > 0) writeFileSync(`${pathOf(1)}.copying`, 'x', { flag: 'r+' });
  };
  await expect(store(manifestOf(1, [1]), { paced })).rejects.toThrow('differs from its original');
  expect(existsSync(pathOf(1))).toBe(false);
  await files.discard(place, idOf(1), { mayLink: false });
  expect(readdirSync(folder, { recursive: true })).toEqual(['RESERVE', 'segments']);
});

it('keeps the reserve of the data disk, and stays out of the store', async () => {
  files = filesWith({ diskReserveBytes: Number.MAX_SAFE_INTEGER });
  await expect(store(manifestOf(1, [1]))).rejects.toThrow('is on the data disk');
  await expect(files.prepare({ ...place, dir: join(root, 'shard-0/b') }, LINKS)).rejects.toThrow(
    "inside the node's store",
  );
});

it.each([
  ['a link to the data directory', { target: '.', link: 'link' }, 'link/shard-0/b'],
  ['a link to a folder of the store', { target: 'log-0', link: 'link' }, 'link/b'],
  ['the target of a linked folder of the store', { target: 'disk', link: 'log-1' }, 'disk/b'],
])('refuses a directory inside the store through %s', async (_, { target, link }, dir) => {
  mkdirSync(join(root, target), { recursive: true });
  symlinkSync(join(root, target), join(root, link));
  await expect(files.prepare({ ...place, dir: join(root, dir) }, LINKS)).rejects.toThrow(
    "inside the node's store",
  );
  expect(existsSync(join(root, dir))).toBe(false);
});

it('shows a crashed backup as unfinished, and the next one reuses and removes it', async () => {
  await store(manifestOf(1, [1, 2]));
  expect(await readBackups(place.dir)).toMatchObject([{ state: 'unfinished' }]);
  expect(await backUp(manifestOf(2, [2, 3]))).toBe('reused copied');
  expect(await verdicts()).toEqual([idOf(2)]);
  expect(existsSync(pathOf(1))).toBe(false);
});

it('keeps the copies of a backup that is given up, but not its links', async () => {
  await store(manifestOf(1, [1, 2]));
  await files.discard(place, idOf(1), { mayLink: false });
  expect(await store(manifestOf(2, [1, 2]))).toBe('reused reused');
  await files.discard(place, idOf(2), { mayLink: false });
  expect(await readBackups(place.dir)).toMatchObject([{ id: idOf(2), state: 'unfinished' }]);
  expect(await store(manifestOf(3, [1, 2, 3]), { mayLink: true })).toBe('reused reused linked');
  await files.discard(place, idOf(3), { mayLink: true });
  expect(readdirSync(folder, { recursive: true })).toEqual(['RESERVE', 'segments']);
});

it.each([
  ['continues an interrupted copy', 0, 1],
  ['starts again if the interrupted copy is damaged', 1, 1 + 2 ** 20 + 1],
])('%s', async (_name, flip, written) => {
  const content = new SeededRandom(1).bytes(2 ** 20 + 1);
  const segment = { number: 9, seed: 1, bytes: content.length };
  writeFileSync(join(root, 'log-0', segmentName(9)), content);
  await files.prepare(place, LINKS);
  const kept = content.slice(0, -1).with(5, content[5]! ^ flip);
  writeFileSync(`${segmentPath(folder, segment)}.copying`, kept);
  let pacedBytes = 0;
  const paced: Transfer['paced'] = (bytes, step) => {
    pacedBytes += bytes;
    return step();
  };
  await backUp({ ...manifestOf(1, []), segments: [segment] }, { paced });
  expect(pacedBytes).toBe(written);
  expect(Buffer.compare(readFileSync(segmentPath(folder, segment)), content)).toBe(0);
});

it('copies to the data disk in the steps of its pacer, and reuses its buffer', async () => {
  const content = new SeededRandom(1).bytes(2 ** 20);
  const segment = { number: 9, seed: 1, bytes: content.length };
  writeFileSync(join(root, 'log-0', segmentName(9)), content);
  const steps = new Set<number>();
  const paced: Transfer['paced'] = (bytes, step, usesDisk) => {
    steps.add(bytes);
    expect(usesDisk === true).toBe(bytes > 0);
    return step();
  };
  const pacer = { turnsIn: () => 1, step: () => 2 ** 17 };
  await backUp({ ...manifestOf(1, []), segments: [segment] }, { paced, pacer });
  expect([...steps]).toEqual([2 ** 17, 0]);
  expect(Buffer.compare(readFileSync(segmentPath(folder, segment)), content)).toBe(0);
  const bufferOf = async (): Promise<unknown> => {
    const file = await UncachedFile.open(segmentPath(folder, segment));
    return (await file.borrow(0, 1).finally(() => file.close())).buffer;
  };
  expect(new Set([await bufferOf(), await bufferOf()]).size).toBe(1);
});

it('deletes neither foreign files nor segments of finished or running backups', async () => {
  await backUp(manifestOf(1, [1, 2, 3]));
  await backUp(manifestOf(2, [2]));
  await store(manifestOf(3, [3]));
  const foreign = [join(folder, 'notes.manifest'), join(segmentsFolder(folder), '1.seg')];
  for (const path of foreign) writeFileSync(path, 'mine');
  expect((await deleteOwn([idOf(1)])).freedBytes).toBe(segments[0]!.bytes);
  await files.commit(place, manifestOf(3, [3]));
  expect(await verdicts()).toEqual([idOf(2), idOf(3)]);
  expect(foreign.filter((path) => existsSync(path))).toEqual(foreign);
});

it('waits for a running deletion before it relies on a segment', async () => {
  await backUp(manifestOf(1, [1]));
  const marker = manifestPath(folder, idOf(0), 'deleting');
  writeFileSync(marker, '');
  const clock = new SystemClock();
  const after = clock.after.bind(clock);
  clock.after = (_delayMs, run) => {
    for (const path of [pathOf(1), marker]) rmSync(path);
    return after(0, run);
  };
  files = filesWith({ clock });
  expect(await backUp(manifestOf(2, [1]))).toBe('copied');
});

it('does not commit a backup that has lost a segment', async () => {
  await store(manifestOf(1, [1]));
  rmSync(pathOf(1));
  await expect(files.commit(place, manifestOf(1, [1]))).rejects.toThrow('was deleted');
});

it('retains manual backups, the newest ones, and those that the cluster knows to be good', async () => {
  for (const second of [1, 2, 3, 4])
    await backUp(manifestOf(second, [1], { isScheduled: second > 1 }));
  await files.prune(place, { keep: 1, kept: [idOf(2)] }, SCOPE);
  expect(await verdicts()).toEqual([1, 2, 4].map(idOf));
});

it('verifies the other backups if retention deletes one meanwhile', async () => {
  await backUp(manifestOf(1, [1, 2, 3]));
  await backUp(manifestOf(2, [1]));
  let pruned: Promise<unknown> | undefined;
  const verified = await verifyBackups(await readBackups(place.dir), {
    allowsPartial: false,
    progress: async () => {
      await (pruned ??= files.prune(place, { keep: 1, kept: [] }, SCOPE));
    },
  });
  expect(verified).toMatchObject([{ id: idOf(2), problems: [] }]);
});

it('counts the bytes that each backup adds to the one before it, whichever that is', async () => {
  const lists = [[1], [1, 2], [2], [2], [2, 3]];
  for (const [at, numbers] of lists.entries()) await backUp(manifestOf(at + 1, numbers));
  const added = async () =>
    (await backupRows(await readBackups(place.dir))).map((row) => row.addedBytes);
  const [a, b = 0, c = 0] = segments.map(({ bytes }) => bytes);
  expect(await added()).toEqual([a, b, 0, 0, c]);
  await deleteOwn([2, 3, 4].map(idOf));
  expect(await added()).toEqual([a, b + c]);
});

it('names only the first of many missing segments', async () => {
  const many = Array.from({ length: 50 }, (_, number) => ({ number, seed: 1, bytes: 100 }));
  await files.prepare(place, LINKS);
  const content = encodeManifest({ ...manifestOf(1, []), segments: many });
  writeFileSync(manifestPath(folder, idOf(1), 'manifest'), content);
  const options = { allowsPartial: false, progress: () => Promise.resolve() };
  const [verified] = await verifyBackups(await readBackups(place.dir), options);
  expect(verified?.problems).toHaveLength(21);
  expect(verified?.problems.at(-1)?.message).toContain('30 more segments');
});

it('retention counts and deletes only the backups that its namespaces replace', async () => {
  const [first] = metadata.namespaces;
  assert(first !== undefined);
  const all = [first, ...['a', 'b'].map((name, id) => ({ ...first, name, id: id + 2 }))];
  const of = [['a'], ['b'], ['default', 'a', 'b'], ['a'], ['b'], ['a']];
  for (const [at, namespaces] of of.entries()) {
    const { summary, ...rest } = manifestOf(at + 1, [1], { namespaces });
    await backUp({ ...rest, summary: { ...summary, metadata: { ...metadata, namespaces: all } } });
  }
  await files.prune(place, { keep: 2, kept: [] }, { ...SCOPE, namespaces: ['a'] });
  expect(await verdicts()).toEqual([2, 3, 4, 5, 6].map(idOf));
  await files.prune(place, { keep: 1, kept: [] }, SCOPE);
  expect(await verdicts()).toEqual([3, 4, 5, 6].map(idOf));
});

it('retention neither counts nor deletes the backups of a twin', async () => {
  for (const number of [1, 2, 3, 4]) await backUp(manifestOf(number, [1]));
  const isOwn = ({ id }: { readonly id: string }): boolean => [2, 3].map(idOf).includes(id);
  await files.prune(place, { keep: 1, kept: [] }, { ...SCOPE, isOwn });
  expect(await verdicts()).toEqual([1, 3, 4].map(idOf));
});

describe('a backup of two nodes, followed by a newer one', () => {
  const other = { name: 'n2', nodeId: '00000000000000a2' };
  const retention = { keep: 1, kept: [] };
  const states = async () => (await readBackups(place.dir)).map(({ state }) => state);

  async function backUpOn(second: number, nodes: (typeof NODE)[]): Promise<void> {
    for (const node of nodes.toReversed()) {
      place = { ...place, ...node };
      await backUp(manifestOf(second, [1], { nodes }));
    }
  }

  it('is expired while only an absent node has it, and pruned once that has left', async () => {
    await backUpOn(1, [NODE, other]);
    await backUpOn(2, [NODE]);
    await files.prune(place, retention, SCOPE);
    expect(await states()).toEqual(['expired', 'complete']);
    await Promise.all(
      [1, 2, 3].map(() => files.prune(place, retention, { ...SCOPE, departed: [other] })),
    );
    expect(await states()).toEqual(['complete']);
    expect(existsSync(nodeFolder(place.dir, other))).toBe(false);
  });

  it('stays whole within the retention, although a node has left', async () => {
    await backUpOn(1, [NODE, other]);
    await backUpOn(2, [NODE]);
    await files.prune(place, { keep: 2, kept: [] }, { ...SCOPE, departed: [other] });
    expect(await states()).toEqual(['complete', 'complete']);
  });

  it('is complete once a node is left out, whatever that node has written', async () => {
    await backUpOn(1, [NODE, other]);
    const manifest = await files.load(place, idOf(1));
    const summary = withoutNodes(manifest.summary, [{ ...other, reason: 'n2 stopped responding' }]);
    await files.commit(place, { ...manifest, summary });
    expect(await readBackups(place.dir)).toMatchObject([
      { state: 'complete', parts: [{ folder: { path: folder } }] },
    ]);
    await files.discard({ ...place, ...other }, idOf(1), { mayLink: false });
    expect(await states()).toEqual(['complete']);
  });

  it('is expired, not partial, while the nodes prune it one after another', async () => {
    await backUpOn(1, [NODE, other]);
    await backUpOn(2, [NODE, other]);
    await files.prune(place, retention, SCOPE);
    expect(await states()).toEqual(['expired', 'complete']);
  });

  it('is partial if a part is lost for another reason', async () => {
    await backUpOn(1, [NODE, other]);
    await backUpOn(2, [NODE, other]);
    await deleteOwn([idOf(1)]);
    expect(await states()).toEqual(['partial', 'complete']);
  });
});

it('an uncached file gives the same bytes at any position', async () => {
  const content = new SeededRandom(1).bytes(1_200_001);
  writeFileSync(join(root, 'file'), content);
  const file = await UncachedFile.open(join(root, 'file'));
  for (const position of [0, 1, 65_535, 65_536, 1_200_000, 1_300_000])
    for (const length of [1, 65_536, 900_000]) {
      const wanted = content.subarray(position, position + length);
      expect(Buffer.compare(await file.borrow(position, length), wanted)).toBe(0);
    }
  await file.close();
});

it.each([
  ['"kvBackup":1', '"kvBackup":2', 'has backup format 2'],
  ['"upToMs":1', '"upToMs":7', 'fails its checksum'],
  ['"seed":', '"seed":1', 'fails its checksum'],
  ['{', '', 'does not start like a manifest'],
])('keeps the segments of a manifest in which %s became %j', async (from, to, problem) => {
  await backUp(manifestOf(1, [1]));
  await backUp(manifestOf(2, [1]));
  const path = manifestPath(folder, idOf(1), 'manifest');
  writeFileSync(path, readFileSync(path, 'utf8').replace(from, to));
  expect(await verdicts()).toEqual([expect.stringContaining(problem), idOf(2)]);
  expect((await deleteOwn([idOf(2)])).blockedBy?.message).toContain(problem);
  expect(existsSync(pathOf(1))).toBe(true);
});

it('is partial until the folders of all hosts are gathered', async () => {
  const other = { name: 'n2', nodeId: '00000000000000a2' };
  const manifest = manifestOf(1, [1], { nodes: [NODE, other] });
  await backUp(manifest);
  expect((await verdicts())[0]).toContain('lacks the data of n2');
  expect(await verdicts(true)).toEqual([idOf(1)]);
  const first = place.dir;
  place = { dir: join(root, 'other-host'), ...other };
  await backUp({ ...manifest, nodeId: other.nodeId });
  cpSync(first, place.dir, { recursive: true });
  expect(await verdicts()).toEqual([idOf(1)]);
});

it('finds a flipped bit in any byte of a segment', async () => {
  const content = contents.get('1.seg');
  assert(content !== undefined);
  const path = join(root, 'log-0/1.seg');
  expect(await verifySegment(new DirectoryStore(''), path, segments[0]!)).toBeUndefined();
  for (const [at, byte] of content.entries()) {
    writeFileSync(path, content.with(at, byte ^ (1 << (at % 8))), { flag: 'r+' });
    expect(
      await verifySegment(new DirectoryStore(''), path, segments[0]!),
      `byte ${at}`,
    ).toBeDefined();
  }
});
