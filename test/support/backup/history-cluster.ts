import type { Manifest } from '../../../src/core/backup/manifest.js';
import type { BackupPlace } from '../../../src/env/backup-files.js';
import { openTarget } from '../../../src/host/backup/backup-target.js';
import { readBackups } from '../../../src/host/backup/read-backups.js';
import { eachTurn } from '../../../src/host/turn.js';
import { pruneBackups } from '../../../src/node/backup/io/prune-backups.js';
import { periodRows } from '../../../src/restore/io/list-periods.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { assert } from '../../../src/stdx/assert.js';
import { ChangingCluster } from '../cluster/changing-cluster.js';
import { addNamespace, BackupDir, nowOf } from '../restore/backup-dir.js';
import { MemoryMount, SPEC } from './backup-cluster.js';

export const EVERY_MS = 60_000;

/** Puts each part into a real directory. */
class DirMount extends MemoryMount {
  dir: BackupDir | undefined;

  override async store(place: BackupPlace, manifest: Manifest): Promise<void> {
    await super.store(place, manifest);
    this.dir?.store(place.name, manifest);
  }
}

/** A cluster with scheduled backups, a balance in `bank`, and another team's namespace. */
export class HistoryCluster extends ChangingCluster {
  readonly mount = new DirMount();
  readonly backups = new BackupDir(this);
  /** The balance at each noted moment. */
  readonly moments = new Map<number, string>();
  #writes = 0;

  static async with(historyMs: number | undefined, size = 3): Promise<HistoryCluster> {
    const cluster = new HistoryCluster(new Scheduler(eachTurn), 1);
    cluster.mount.dir = cluster.backups;
    cluster.startOptions = { vnodes: 2, repairCycleMs: 86_400_000, backupFiles: cluster.mount };
    await cluster.boot(size);
    await addNamespace(cluster, 'bank', { mode: 'serial' });
    await addNamespace(cluster, 'other');
    await cluster.overwrite();
    const offsetMs = Math.floor(nowOf(cluster)) % EVERY_MS;
    const schedule = { order: SPEC, everyMs: EVERY_MS, offsetMs, keep: 1, historyMs };
    const { backups } = cluster.at('n1').node;
    await cluster.nextBackup(backups.call({ action: 'schedule', schedule }, 5_000));
    return cluster;
  }

  /** Overwrites the balance, and returns a moment after that. */
  async overwrite(): Promise<number> {
    const value = String(this.moments.size);
    await this.execute('n1', {
      kind: 'put',
      namespace: 'bank',
      key: 'balance',
      value,
      level: 'serial',
    });
    await this.scheduler.advance(50);
    const atMs = Math.floor(nowOf(this));
    this.moments.set(atMs, value);
    await this.scheduler.advance(50);
    return atMs;
  }

  /** Writes enough to the other namespace that the collector drops the latest segments. */
  async churn(writes = 15): Promise<void> {
    for (let i = 0; i < writes; i++) {
      const value = String((this.#writes += 1)).padEnd(2_000);
      await this.execute('n1', { kind: 'put', namespace: 'other', key: 'noise', value });
    }
    await this.scheduler.advance(1_000);
  }

  /** Waits until a scheduled backup has succeeded, and its nodes have heard of that. */
  async nextBackup(after: Promise<unknown> = Promise.resolve()): Promise<void> {
    const before = this.mount.retentions.length;
    await this.run(after);
    await this.until(() => this.mount.retentions.length > before, 3 * EVERY_MS);
    await this.scheduler.advance(1_000);
  }

  /** Applies the latest retention to the directory, as each running node does. */
  async prune(): Promise<void> {
    const { dir } = this.backups;
    const target = await openTarget(dir);
    const retention = this.mount.retentions.at(-1);
    for (const { nodeId, name } of this.view('n1').metadata.members) {
      const scope = this.mount.scopes.get(name);
      assert(retention !== undefined && scope !== undefined, `${name} has pruned`);
      const site = { place: { dir, nodeId, name }, target, nowMs: nowOf(this) };
      await pruneBackups(site, retention, scope);
    }
  }

  async balanceAt(atMs: number, without: readonly string[] = []): Promise<string | undefined> {
    const request = { atMs, without, namespaces: ['bank'], pieceBytes: 64_000 };
    return (await this.backups.content(request))['bank/balance'];
  }

  /** The periods of `kv backup list`. */
  async periods(): Promise<readonly (readonly [fromMs: number, toMs: number])[]> {
    const rows = periodRows(await readBackups(this.backups.dir));
    return rows.map(({ from, to }) => [Date.parse(from), Date.parse(to)]);
  }
}
