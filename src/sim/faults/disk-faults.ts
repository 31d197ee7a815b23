import { DATA_KEYS, decodeDataKey } from '../../core/version/data-key.js';
import type { Random } from '../../env/random.js';
import { utf8Decode } from '../../stdx/bytes.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../store/api/format.js';
import type { MemoryDisk } from '../memory-disk.js';
import type { DiskStep } from '../memory-storage.js';
import type { NodeRun } from '../node-run.js';
import type { World } from '../run/world.js';
import type { SimProcess } from '../sim-process.js';
import type { FaultOf } from './fault-parts.js';
import type { Fault, ScheduledFault } from './fault.js';

/**
 * Age of the image that a clone starts from. By then the peers know about the original's later
 * writes and can detect the clone. A fresh copy may lack writes that no peer knows about yet, which
 * no store could detect.
 */
const CLONE_AGE_MS = 5_000;

/** How often a service manager restarts a refused image. */
const RETRY_MS = 2_000;

/**
 * Free space on a full disk: below any reserve, but enough that no write fails before the node
 * notices.
 */
const LEFT_BYTES = 1024 * 1024;

/**
 * A disk image and the members that were up when it was taken, which saw the node's later progress.
 */
interface Image {
  readonly disk: MemoryDisk;
  readonly witnesses: readonly string[];
}

/** Kills a node's process if it is running. */
type Kill = (node: string) => void;

export interface DiskFaultParts {
  readonly world: World;
  readonly random: Random;
  /** Duration of one operation on a healthy disk. */
  readonly stepMs: (step: DiskStep) => number;
  readonly kill: Kill;
}

/**
 * Injects slow, hung, failing and full disks and corrupt records, and starts nodes from stale or cloned
 * disks.
 */
export class DiskFaults {
  readonly #world: World;
  readonly #parts: DiskFaultParts;
  readonly #slowMs = new Map<string, number>();
  readonly #hungUntilMs = new Map<string, number>();
  readonly #images = new Map<ScheduledFault, Image>();
  readonly #impostors = new Set<SimProcess>();
  readonly #wrongDisks = new Set<MemoryDisk>();

  constructor(parts: DiskFaultParts) {
    this.#world = parts.world;
    this.#parts = parts;
    parts.world.cluster.diskDelayMs = (machine, step) =>
      (step === 'probe' ? 0 : parts.stepMs(step)) +
      (this.#slowMs.get(machine) ?? 0) +
      this.#hungMs(machine);
  }

  /** True if the process runs from a stale or cloned disk. */
  isImpostor(process: SimProcess): boolean {
    return this.#impostors.has(process);
  }

  /** True for a stale image or a clone, which does not hold the node's current data. */
  isWrongDisk(disk: MemoryDisk): boolean {
    return this.#wrongDisks.has(disk);
  }

  /** Schedules taking the disk image that the fault will need, if any. */
  prepare(scheduled: ScheduledFault): void {
    const { atMs, fault } = scheduled;
    const ageMs = imageAgeOf(fault);
    if (ageMs === undefined || !('node' in fault)) return;
    this.#after(Math.max(0, atMs - ageMs), () => {
      const { cluster } = this.#world;
      const others = cluster.running().filter((run) => run.machine.name !== fault.node);
      const witnesses = others.filter(isMember).map((run) => run.machine.name);
      this.#images.set(scheduled, { disk: cluster.machine(fault.node).disk.copy(), witnesses });
    });
  }

  /** Restores normal disk speed. */
  heal(): void {
    this.#slowMs.clear();
    this.#hungUntilMs.clear();
  }

  slow({ node, stepMs, forMs }: FaultOf<'disk-slow'>): void {
    this.#slowMs.set(node, (this.#slowMs.get(node) ?? 0) + stepMs);
    this.#after(forMs, () => {
      const left = (this.#slowMs.get(node) ?? 0) - stepMs;
      if (left > 0) this.#slowMs.set(node, left);
      else this.#slowMs.delete(node);
    });
  }

  hang({ node, forMs }: FaultOf<'disk-hang'>): void {
    this.#hungUntilMs.set(
      node,
      this.#world.cluster.scheduler.nowMs() + Math.max(forMs, this.#hungMs(node)),
    );
  }

  #hungMs(node: string): number {
    return Math.max(0, (this.#hungUntilMs.get(node) ?? 0) - this.#world.cluster.scheduler.nowMs());
  }

  fail({ node, how, forMs }: FaultOf<'disk-fail'>): void {
    const { cluster, supervisor } = this.#world;
    const { disk } = cluster.machine(node);
    for (const folder of [SHARD_FOLDER, LOG_FOLDER]) disk.failWrites(folder, how);
    this.#after(forMs, () => {
      this.#record(node, 'restarts with a working disk');
      for (const folder of [SHARD_FOLDER, LOG_FOLDER]) disk.healWrites(folder);
      this.#parts.kill(node);
      supervisor.ensure(node);
    });
  }

  fill({ node, forMs }: FaultOf<'disk-full'>): void {
    const { disk } = this.#world.cluster.machine(node);
    disk.setFreeBytes(LEFT_BYTES);
    this.#after(forMs, () => {
      this.#record(node, 'has free disk space again');
      disk.setFreeBytes(undefined);
    });
  }

  /** Returns whether there was a record to corrupt. */
  rot({ node }: FaultOf<'rot'>): boolean {
    // Until recovery has run, the index may point to positions that are no longer in the log.
    if (this.#world.cluster.find(node)?.isUp() !== true) return false;
    const key = damageOneRecord(this.#world.cluster.machine(node).disk, this.#parts.random);
    this.#record(
      node,
      key === undefined ? 'has no record to corrupt' : `a bit of ${key} flips on its disk`,
    );
    return key !== undefined;
  }

  /**
   * Starts a node from a stale image, and returns whether it did. Skips a node that is down,
   * because the image may be as recent as its disk. The node would then make valid promises, and
   * swapping the disk back would lose them undetectably.
   */
  rollBack(scheduled: ScheduledFault, { node, forMs }: FaultOf<'rollback'>): boolean {
    const { cluster, supervisor } = this.#world;
    const image = this.#takeImage(scheduled);
    if (image === undefined || cluster.find(node)?.isUp() !== true) return false;
    supervisor.hold(node);
    this.#parts.kill(node);
    const right = cluster.machine(node).disk;
    this.#wrongDisks.add(image);
    cluster.addMachine(node, image);
    let run = cluster.launch(node);
    this.#impostors.add(run.process);
    for (let atMs = RETRY_MS; atMs < forMs; atMs += RETRY_MS)
      this.#after(atMs, () => {
        if (run.ended() === undefined || cluster.machine(node).disk !== image) return;
        run = cluster.launch(node);
        this.#impostors.add(run.process);
      });
    this.#after(forMs, () => {
      this.#record(node, 'gets its current disk back');
      this.#parts.kill(node);
      cluster.addMachine(node, right);
      supervisor.release(node);
    });
    return true;
  }

  /** Returns whether the node was up. */
  restore(scheduled: ScheduledFault, { kind, node }: FaultOf<'restore' | 'copy'>): boolean {
    const { cluster, supervisor } = this.#world;
    const image = this.#images.get(scheduled);
    this.#images.delete(scheduled);
    if (image === undefined || cluster.find(node)?.isUp() !== true) return false;
    this.#parts.kill(node);
    if (kind === 'copy') {
      cluster.copyDirectory(node, image.disk);
      supervisor.acceptRollbackIfRefused(node);
    } else {
      cluster.addMachine(node, image.disk);
      cluster.acceptingRollback.add(node);
    }
    supervisor.ensure(node);
    return true;
  }

  /** Returns whether there was a node to clone. */
  clone(scheduled: ScheduledFault, { node, forMs }: FaultOf<'clone'>): boolean {
    const { cluster, supervisor } = this.#world;
    const image = this.#takeImage(scheduled);
    const copy = `${node}-copy`;
    const original = cluster.find(node);
    if (original?.isUp() !== true || image === undefined || cluster.find(copy) !== undefined)
      return false;
    supervisor.hold(node);
    supervisor.hold(copy);
    this.#wrongDisks.add(image);
    cluster.addMachine(copy, image);
    this.#impostors.add(cluster.launch(copy).process);
    this.#after(forMs, () => {
      // If the original was out of reach and wrote nothing after the image was taken, the later
      // start wins and its disk becomes the current one.
      const took = cluster.find(copy)?.isUp() === true && !original.process.alive();
      this.#record(node, took ? 'continues with the disk of its clone' : 'has its clone removed');
      this.#parts.kill(copy);
      cluster.removeMachine(copy);
      if (took) {
        this.#wrongDisks.delete(image);
        cluster.addMachine(node, image);
      }
      supervisor.release(node);
    });
    return true;
  }

  /**
   * Returns the fault's image only if a peer that can recognise it as stale is up. A node cannot
   * detect that alone.
   */
  #takeImage(scheduled: ScheduledFault): MemoryDisk | undefined {
    const image = this.#images.get(scheduled);
    this.#images.delete(scheduled);
    const { cluster } = this.#world;
    return image?.witnesses.some((name) => cluster.find(name)?.isUp() === true) === true
      ? image.disk
      : undefined;
  }

  #after(delayMs: number, run: () => void): void {
    this.#world.cluster.scheduler.after(delayMs, run);
  }

  #record(who: string, what: string): void {
    this.#world.timeline.add(who, what);
  }
}

function isMember({ node }: NodeRun): boolean {
  const members = node.metadata.current()?.metadata.members ?? [];
  return members.some(
    ({ nodeId, state }) => nodeId === node.nodeId && state !== 'removed' && state !== 'joining',
  );
}

/** Age of the disk image that the fault needs, or undefined if it needs none. */
function imageAgeOf(fault: Fault): number | undefined {
  if ('ageMs' in fault) return fault.ageMs;
  return fault.kind === 'clone' ? CLONE_AGE_MS : undefined;
}

/** Flips one bit in a stored record. Returns its key, or undefined if the store is empty. */
function damageOneRecord(disk: MemoryDisk, random: Random): string | undefined {
  const keys = disk.keys(SHARD_FOLDER, DATA_KEYS);
  const key = keys[Math.floor(random.nextFloat() * keys.length)];
  if (key === undefined) return undefined;
  disk.damage(SHARD_FOLDER, key, (value) => {
    const at = Math.floor(random.nextFloat() * value.length);
    value[at]! ^= 1 << Math.floor(random.nextFloat() * 8);
    return value;
  });
  return utf8Decode(decodeDataKey(key).key);
}
