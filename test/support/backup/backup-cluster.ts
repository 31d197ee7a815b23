import type { BackupSpec } from '../../../src/core/backup/backup-spec.js';
import type {
  BackupResult,
  BackupCall,
  BackupJobView,
} from '../../../src/core/backup/backup-views.js';
import type { BackupSegment, Manifest } from '../../../src/core/backup/manifest.js';
import { KvError } from '../../../src/core/errors.js';
import type {
  BackupFiles,
  BackupPlace,
  Pruned,
  Retention,
  RetentionScope,
  Transfer,
} from '../../../src/env/backup-files.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { assert } from '../../../src/stdx/assert.js';
import { onAbort } from '../../../src/stdx/on-abort.js';
import type { BootedCluster } from '../cluster/booted-cluster.js';
import { ChangingCluster } from '../cluster/changing-cluster.js';

export const SPEC: BackupSpec = { dir: '/backups', namespaces: [], bytesPerSecond: 1 << 20 };

/** A shared mount in memory, which holds manifests but no segments. */
export class MemoryMount implements BackupFiles {
  /** Manifests by `id node`. */
  readonly pending = new Map<string, Manifest>();
  readonly finished = new Map<string, Manifest>();
  readonly retentions: Retention[] = [];
  /** By node: the scope of its latest pruning, and the time that it finds. */
  readonly scopes = new Map<string, RetentionScope>();
  readonly keptFromMs = new Map<string, number>();
  /** Pruning ends when this resolves. */
  pruning: Promise<void> | undefined;
  /** The node whose disk is full. */
  full: string | undefined;
  /** The node whose copy goes on until this is unset. */
  slow: string | undefined;
  /** The node whose mount does not respond. */
  hung: string | undefined;
  /** Each finished copy, as `node number`. */
  readonly copies: string[] = [];
  onCopy: ((node: string, segment: BackupSegment, transfer: Transfer) => Promise<void>) | undefined;
  /** The key that the nodes encrypt with. */
  keyId: string | undefined;
  backsUpUsers = false;
  #ids = 0;

  newId(): string {
    return `20260101-000000-${String(this.#ids++).padStart(4, '0')}`;
  }

  async resolve(spec: BackupSpec): Promise<BackupSpec> {
    return { ...spec, keyId: this.keyId };
  }

  prepare(): Promise<void> {
    return Promise.resolve();
  }

  async store({ name }: BackupPlace, manifest: Manifest): Promise<void> {
    this.pending.set(`${manifest.summary.id} ${name}`, manifest);
  }

  async load({ name }: BackupPlace, id: string): Promise<Manifest> {
    const manifest = this.pending.get(`${id} ${name}`) ?? this.finished.get(`${id} ${name}`);
    if (manifest === undefined) throw new KvError('KV_IO_FAILED', 'the manifest is gone');
    return manifest;
  }

  async link(
    { name }: BackupPlace,
    segments: readonly BackupSegment[],
    { count }: Transfer,
  ): Promise<readonly BackupSegment[]> {
    const has = ({ number }: BackupSegment): boolean => this.copies.includes(`${name} ${number}`);
    for (const { bytes } of segments.filter(has)) count('reusedBytes', bytes);
    return segments.filter((segment) => !has(segment));
  }

  async copy({ name }: BackupPlace, segment: BackupSegment, transfer: Transfer): Promise<void> {
    const { paced, count, signal } = transfer;
    while (this.slow === name) await paced(SPEC.bytesPerSecond, () => Promise.resolve());
    if (this.hung === name)
      await new Promise((resolve) => onAbort(signal, () => resolve(undefined)));
    await this.onCopy?.(name, segment, transfer);
    signal.throwIfAborted();
    if (this.full === name) throw new KvError('KV_IO_FAILED', 'the disk is full');
    this.copies.push(`${name} ${segment.number}`);
    count('copiedBytes', segment.bytes);
  }

  async commit({ name }: BackupPlace, manifest: Manifest): Promise<void> {
    this.pending.delete(`${manifest.summary.id} ${name}`);
    this.finished.set(`${manifest.summary.id} ${name}`, manifest);
  }

  async discard({ name }: BackupPlace, id: string): Promise<void> {
    this.pending.delete(`${id} ${name}`);
    this.finished.delete(`${id} ${name}`);
  }

  async prune({ name }: BackupPlace, retention: Retention, scope: RetentionScope): Promise<Pruned> {
    this.retentions.push(retention);
    this.scopes.set(name, scope);
    await this.pruning;
    return { ids: [], keptFromMs: this.keptFromMs.get(name) ?? 0 };
  }

  ids(): readonly string[] {
    return [...new Set([...this.finished.values()].map(({ summary }) => summary.id))];
  }
}

export class BackupCluster extends ChangingCluster {
  readonly mount = new MemoryMount();

  static override async of(size: number): Promise<BackupCluster> {
    const cluster = new BackupCluster(new Scheduler(eachTurn), 1);
    cluster.startOptions = { vnodes: 4, repairCycleMs: 86_400_000, backupFiles: cluster.mount };
    await cluster.boot(size);
    await cluster.put('n1', 'k', 'v');
    return cluster;
  }

  /** Returns the running or latest backup, whichever node drives it. */
  async job(): Promise<BackupJobView | undefined> {
    const jobs: BackupJobView[] = [];
    for (const { machine } of this.running()) {
      const { job } = await this.call(machine.name, { action: 'status' });
      if (job !== undefined) jobs.push(job);
    }
    return (
      jobs.find(({ state }) => state === 'running') ?? jobs.sort((a, b) => b.upToMs - a.upToMs)[0]
    );
  }

  /** Waits until some node reports the end of a backup. */
  async outcome(): Promise<BackupJobView> {
    for (let waitMs = 100; waitMs < 300_000; waitMs *= 1.2) {
      const job = await this.job();
      if (job !== undefined && job.state !== 'running') return job;
      await this.scheduler.advance(waitMs);
    }
    throw new Error('the backup did not end');
  }

  call(name: string, call: BackupCall): Promise<BackupResult> {
    return this.run(this.at(name).node.backups.call(call, 5_000));
  }
}

/** Makes a backup through a node, and returns it once it has ended. */
export async function backUp(
  cluster: BootedCluster,
  name: string,
  spec = SPEC,
): Promise<BackupJobView> {
  await cluster.run(cluster.at(name).node.backups.call({ action: 'create', order: spec }, 5_000));
  return await endOfBackup(cluster, name);
}

export async function endOfBackup(cluster: BootedCluster, name: string): Promise<BackupJobView> {
  for (let waitMs = 10; waitMs < 1_000_000; waitMs *= 1.2) {
    const { job } = await cluster.at(name).node.backups.call({ action: 'status' }, 5_000);
    assert(job !== undefined, 'the node has started a backup');
    if (job.state !== 'running') return job;
    await cluster.scheduler.advance(waitMs);
  }
  throw new Error('the backup did not end');
}
