import { expected, KvError } from '../../core/errors.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { Random } from '../../env/random.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { formatDuration } from '../../stdx/duration.js';
import type { NodeRun } from '../node-run.js';
import { createNamespace } from '../serial/serial-calls.js';
import { pick } from '../workload/key-space.js';
import type { Findings } from './findings.js';
import type { World } from './world.js';

const KIB = 1024;
/** The nodes' reserve in a run with this drill. The fault `disk-full` leaves less than this. */
export const DRILL_RESERVE_BYTES = 1280 * KIB;
/** The room above the reserve. Long keys that fill it need more than the reserve for their removal. */
const ROOM_BYTES = 2560 * KIB;
const SHAPES = [
  { keyBytes: 1_000, valueBytes: 8 },
  { keyBytes: 8, valueBytes: 520 },
  { keyBytes: 8, valueBytes: 10_000 },
];
const WRITERS = 32;
/** More puts than any shape needs to fill the disks of the largest cluster. */
const MAX_PUTS_PER_NODE = 10_000;
/** The time after which a node whose data is mostly dead must accept writes. */
const RESUME_MS = 60_000;
const STEP_MS = 600_000;
const CRASH_WITHIN_MS = 500;
const NAMESPACE = 'filling';

/**
 * Gives the disks a size, and writes until one is full. It then drops or deletes those records,
 * and may kill a node meanwhile. Every node must accept writes again, with a working store.
 */
export class FullDiskDrill {
  readonly #world: World;
  readonly #random: Random;
  readonly #findings: Findings;
  readonly #shape: (typeof SHAPES)[number];
  readonly #keys: string[] = [];

  constructor(world: World, random: Random, findings: Findings) {
    this.#world = world;
    this.#random = random;
    this.#findings = findings;
    this.#shape = pick(SHAPES, random);
  }

  async run(): Promise<void> {
    const { cluster, timeline } = this.#world;
    const { scheduler } = cluster;
    const { client } = cluster.client('filler');
    await createNamespace(cluster, { name: NAMESPACE, mode: 'lww', defaultLevel: 'all' });
    const disks = cluster.running().map(({ machine }) => machine.disk);
    for (const disk of disks) disk.setFreeBytes(DRILL_RESERVE_BYTES + ROOM_BYTES);
    // Until their next look, the nodes take their disks to be endless.
    await scheduler.advance(STORE_LIMITS.diskPollMs);
    await scheduler.settle(this.#fill(client), STEP_MS);
    // The tombstone of a long key is as large as its value.
    const way = pick(this.#shape.keyBytes > 100 ? ['drop'] : ['drop', 'delete'], this.#random);
    timeline.add(
      'filler',
      `has filled a disk with ${this.#keys.length} keys, and frees them by a ${way}`,
    );
    await scheduler.settle(way === 'drop' ? this.#drop() : this.#delete(client), STEP_MS);
    if (this.#random.nextFloat() < 0.5) await this.#crashOne();
    await scheduler.advance(RESUME_MS);
    for (const run of cluster.running()) this.#check(run);
    for (const disk of disks) disk.setFreeBytes(undefined);
  }

  async #fill(client: Client): Promise<void> {
    const { cluster } = this.#world;
    const { keyBytes, valueBytes } = this.#shape;
    const maxKeys = MAX_PUTS_PER_NODE * cluster.running().length;
    while (!cluster.running().some(isFull)) {
      if (this.#keys.length > maxKeys) throw new Error('the disks did not fill');
      const keys = Array.from({ length: WRITERS }, (_, at) =>
        String(this.#keys.length + at).padEnd(keyBytes, '.'),
      );
      this.#keys.push(...keys);
      const put = (key: string): Promise<unknown> =>
        client.put(key, new Uint8Array(valueBytes), { namespace: NAMESPACE }).catch(expected);
      await Promise.all(keys.map(put));
    }
  }

  async #drop(): Promise<void> {
    const { node } = pick(this.#world.cluster.running(), this.#random);
    await node.admin.namespaces.change({ action: 'drop', name: NAMESPACE }, RESUME_MS);
  }

  /** A few deletes may fail, because most are enough. */
  async #delete(client: Client): Promise<void> {
    await eachAtOnce(this.#keys, WRITERS, async (key) => {
      await client.delete(key, { namespace: NAMESPACE }).catch(expected);
    });
  }

  async #crashOne(): Promise<void> {
    const { cluster, supervisor, timeline } = this.#world;
    await cluster.scheduler.advance(this.#random.nextFloat() * CRASH_WITHIN_MS);
    const { name } = pick(cluster.running(), this.#random).machine;
    timeline.add(name, 'crashes');
    cluster.kill(name);
    supervisor.ensure(name);
  }

  #check(run: NodeRun): void {
    const { name } = run.machine;
    const failure = run.node.readiness.failure();
    if (failure instanceof KvError)
      this.#findings.add('disk-stays-full', `freeing space has failed the store of ${name}`);
    else if (isFull(run))
      this.#findings.add(
        'disk-stays-full',
        `${name} refuses writes ${formatDuration(RESUME_MS)} after most of its data has died`,
      );
  }
}

type Client = ReturnType<World['cluster']['client']>['client'];

function isFull({ metrics }: NodeRun): boolean {
  return metrics.value('kv_disk_full') === 1;
}
