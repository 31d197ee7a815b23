import { join } from 'node:path';
import { expect } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { startNode } from '../processes/real-node.js';
import { SmallDisk } from '../processes/small-disk.js';
import { Stage } from '../processes/stage.js';
import {
  deleteUntilRefused,
  FullNode,
  MIB,
  namespaceOf,
  PATIENCE,
  type Shape,
} from './full-node.js';

const DISK_BYTES = { full: 128 * MIB, roomy: 4096 * MIB };
/** The reserve of that disk is 24 MiB, and writes resume at 30. */
const FREE_BYTES = 22 * MIB;
const WANTED_BYTES = 8 * MIB;
/** The node looks at its disk every 2 s, and may need a look to begin and one to notice the end. */
const POLLS_MS = 4_000;
const GRACE_MS = 60_000;

export const SHAPES = {
  'values of 20 bytes': { mode: 'lww', keyBytes: 12, valueBytes: 20, records: 200_000 },
  'values of 100 bytes': { mode: 'lww', keyBytes: 12, valueBytes: 100, records: 100_000 },
  'values of 520 bytes': { mode: 'lww', keyBytes: 12, valueBytes: 520, records: 48_000 },
  'values of 10,000 bytes': { mode: 'lww', keyBytes: 12, valueBytes: 10_000, records: 3_200 },
  'long keys': { mode: 'lww', keyBytes: 1_000, valueBytes: 20, records: 16_000 },
  serial: { mode: 'serial', keyBytes: 12, valueBytes: 2_000, records: 14_000 },
  siblings: { mode: 'siblings', keyBytes: 12, valueBytes: 2_000, records: 14_000 },
} as const satisfies Record<string, Shape>;

/** One of the ways that docs/operating/full-disk.md lists. */
interface Way {
  /** Changes the records, where their usual shape would leave nothing to free. */
  readonly shape?: (usual: Shape) => Shape;
  /** Writes the store, a day before. The default puts every record and compacts. */
  readonly write?: (node: FullNode) => Promise<unknown>;
  /** The work begins with the node's start, so the disk is filled before that. */
  readonly startsFull?: true;
  /** The time that only a full node must wait, whatever its speed. */
  readonly waitsMs?: (shape: Shape) => number;
  /** Runs before the disk is filled. */
  readonly prepare?: (node: FullNode, disk: SmallDisk) => Promise<unknown>;
  /** Does what the operator does, and waits until the node has done its part. */
  readonly take: (node: FullNode, disk: SmallDisk) => Promise<unknown>;
}

export const WAYS = {
  delete: {
    // The tombstones of long keys fill the reserve, so each round of deletes waits out the grace.
    waitsMs: ({ keyBytes }) => (keyBytes >= 1_000 ? 3 * GRACE_MS : 0),
    take: async (node) => {
      const left = new Set<number>();
      await node.forEach('doomed', async (record) => left.add(record));
      await until(node, async () => {
        await deleteUntilRefused(left, (record) => unlessFull(node.delete(record)));
        if (left.size > 0 && hasLargeTombstones(node)) await purge(node);
        return left.size === 0;
      });
      if (hasLargeTombstones(node)) await until(node, () => purge(node));
    },
  },
  expire: {
    write: (node) =>
      writeAll(node, (record) =>
        node.put(record, namespaceOf(record) === 'doomed' ? 3_600_000 : undefined),
      ),
    startsFull: true,
    take: async (node) => {
      await until(node, async () => (await doomedKeys(node)) === 0);
      if (hasLargeTombstones(node)) await until(node, () => purge(node));
    },
  },
  purge: {
    // A tombstone has no value, so only more or longer keys fill a disk with them.
    shape: (usual) =>
      hasLargeTombstones({ shape: usual }) ? usual : { ...usual, keyBytes: 600, records: 14_000 },
    write: (node) =>
      writeAll(node, async (record) => {
        await node.put(record);
        if (namespaceOf(record) === 'doomed') await node.delete(record);
      }),
    startsFull: true,
    take: (node) => until(node, () => purge(node)),
  },
  drop: {
    take: async (node) => {
      await node.kv('namespace drop doomed --confirm doomed');
      await node.kv('job watch drop-n1');
    },
  },
  join: {
    prepare: startSecondNode,
    take: async (node) => {
      await node.kv('node join n2 --yes');
      await cleanedUp(node);
    },
  },
  'fewer replicas': {
    prepare: async (node) => {
      await startSecondNode(node);
      await node.kv('node join n2 --yes');
      await cleanedUp(node);
      await replicate(node, 2);
      await node.kv('compact');
    },
    take: async (node) => {
      await replicate(node, 1);
      await cleanedUp(node);
    },
  },
  'kv compact': {
    write: async (node) => {
      await writeAll(node, (record) => node.put(record));
      await node.forEach('doomed', (record) => node.put(record));
    },
    // A running node may collect this garbage before it has seen that its disk is full.
    startsFull: true,
    take: (node) => node.kv('compact'),
  },
  'deleting a backup': {
    prepare: async (node, disk) => {
      await node.kv(`backup create ${join(disk.dir, 'backups')}`);
      await node.forEach('doomed', (record) => node.put(record));
      await node.kv('compact');
    },
    take: async (_, disk) => {
      const dir = join(disk.dir, 'backups');
      const list = disk.kv(['backup', 'list', dir, '--no-header']);
      const [id = ''] = (await list.line(/^\d{8}-/)).split(' ');
      expect(await disk.kv(['backup', 'delete', dir, id, '--yes']).ended).toMatchObject({
        code: 0,
      });
    },
  },
  'a larger disk': {
    take: async (_, disk) => disk.resize(disk.usedBytes + disk.freeBytes + 2 * WANTED_BYTES),
  },
} as const satisfies Record<string, Way>;

/** The stores that the ways start from. Each is written once, and every run takes a copy. */
export class Images {
  readonly #stages: Stage[] = [];
  readonly #written = new Map<Way['write'], Map<string, Stage>>();

  async of({ write }: Way, shape: Shape): Promise<Stage> {
    const byShape = this.#written.get(write) ?? new Map<string, Stage>();
    const known = byShape.get(JSON.stringify(shape));
    if (known !== undefined) return known;
    const image = new Stage();
    this.#stages.push(image);
    const node = await FullNode.yesterday(image, shape);
    await (write?.(node) ?? writeAll(node, (record) => node.put(record)));
    await node.stop();
    this.#written.set(write, byShape.set(JSON.stringify(shape), image));
    return image;
  }

  async clear(): Promise<void> {
    for (const stage of this.#stages) await stage.clear();
  }
}

/**
 * Takes one way out, on a roomy disk and then on a full one. The full node must accept writes again,
 * in at most three times the time in which the roomy one frees as much.
 */
export async function checkWayOut(
  way: Way,
  usual: Shape,
  images: Images,
): Promise<{ roomyMs: number; fullMs: number }> {
  const shape = way.shape?.(usual) ?? usual;
  const image = await images.of(way, shape);
  const roomyMs = await timeOf(way, { image, shape, size: 'roomy' });
  const fullMs = await timeOf(way, { image, shape, size: 'full' });
  expect(fullMs).toBeLessThan(3 * roomyMs + POLLS_MS + (way.waitsMs?.(shape) ?? 0));
  return { roomyMs, fullMs };
}

async function timeOf(
  way: Way,
  { image, shape, size }: { image: Stage; shape: Shape; size: keyof typeof DISK_BYTES },
): Promise<number> {
  const stage = new Stage();
  let node: FullNode | undefined;
  try {
    const disk = await SmallDisk.mount(stage, 'disk', DISK_BYTES[size]);
    const isFull = size === 'full';
    FullNode.copy(image, disk);
    if (isFull && way.startsFull) disk.leaveFree(FREE_BYTES);
    let { freeBytes } = disk;
    const started = (node = await FullNode.start(stage, shape, disk));
    await way.prepare?.(node, disk);
    if (isFull && !way.startsFull) disk.leaveFree(FREE_BYTES);
    if (!way.startsFull) ({ freeBytes } = disk);
    if (isFull) await node.node.process.line(/writes need \S+ \S+ more/);
    const startMs = performance.now();
    await way.take(node, disk);
    // With room, the garbage of a small store waits for the operator.
    if (!isFull && disk.freeBytes < freeBytes + WANTED_BYTES) await node.kv('compact');
    await until(node, () => started.acceptsWrites());
    const ms = performance.now() - startMs;
    await node.put(0);
    expect(await node.count('kept')).toBe(shape.records / 4);
    expect(await node.acceptsWrites()).toBe(true);
    return ms;
  } catch (cause) {
    throw new Error(`on the ${size} disk:\n${node?.log.slice(-4_000)}`, { cause });
  } finally {
    await node?.client.close();
    await stage.clear();
  }
}

async function writeAll(node: FullNode, write: (record: number) => Promise<void>): Promise<void> {
  await node.forEach('all', write);
  await node.kv('compact');
}

/** Polls, but fails at once with the store. */
async function until(node: FullNode, isDone: () => Promise<boolean>): Promise<void> {
  const hasFailed = (): boolean => node.log.includes('KV_STORE_FAILED');
  await expect.poll(async () => hasFailed() || (await isDone()), PATIENCE).toBe(true);
  expect(hasFailed()).toBe(false);
}

/** Resolves to whether the node had room for the change. */
async function unlessFull(change: Promise<void>): Promise<boolean> {
  try {
    await change;
    return true;
  } catch (error) {
    if (error instanceof KvError && error.code === 'KV_DISK_FULL') return false;
    throw error;
  }
}

/** A tombstone keeps its key twice in the index, so it can take more space than a tiny value did. */
function hasLargeTombstones({ shape }: Pick<FullNode, 'shape'>): boolean {
  return shape.valueBytes < 100;
}

async function doomedKeys(node: FullNode): Promise<number | undefined> {
  const { usage } = await node.client.status();
  return usage?.namespaces.find(({ name }) => name === 'doomed')?.keys;
}

/** Repairs, and returns whether that has purged all tombstones. */
async function purge(node: FullNode): Promise<boolean> {
  await node.kv('repair');
  const { namespaces } = await node.client.askNode(node.node.client, (calls, ms) =>
    calls.tombstones(ms),
  );
  return namespaces.every(({ tombstones }) => tombstones === 0);
}

async function startSecondNode(full: FullNode): Promise<void> {
  // While a namespace lacks replicas, the node would not wait.
  await full.kv('namespace alter default --replication 1 --yes');
  await startNode(full.stage, 'n2', ['--join', full.node.ready.listen]);
}

async function replicate(node: FullNode, replicas: number): Promise<void> {
  await node.kv(`namespace alter doomed --replication ${replicas} --yes`);
}

/** Waits for the event of the cleanup that follows a plan. */
async function cleanedUp(node: FullNode): Promise<void> {
  const ends = (): number => node.log.split('removed the records of unowned ranges').length;
  const before = ends();
  await until(node, async () => ends() > before);
}
