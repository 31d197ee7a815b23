import { existsSync, readFileSync } from 'node:fs';
import type { BackupSummary } from '../../../src/core/backup/manifest.js';
import type { StoredPart } from '../../../src/host/backup/read-backups.js';
import { eachTurn } from '../../../src/host/turn.js';
import { readIdentity } from '../../../src/node/identity/identity-file.js';
import { restoreDirectory, type Admission } from '../../../src/node/wiring/restore-directory.js';
import { damagedPart, type BackupLog } from '../../../src/restore/backup-log.js';
import { drawClusterId } from '../../../src/restore/by-node/cluster-id.js';
import { restoredCluster } from '../../../src/restore/by-node/restored-cluster.js';
import { findBackup } from '../../../src/restore/io/open-parts.js';
import { RestoreFiles } from '../../../src/restore/io/restore-files.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { LogDisk } from '../../../src/store/log/log-disk.js';
import { STORE_OPTIONS } from '../../../src/store/store-options.js';
import { ChangingCluster } from '../cluster/changing-cluster.js';
import { nowOf, type BackupDir, type Content } from './backup-dir.js';

const CHOICE = { clusterName: undefined, hasCertificate: false };

/** Reads files without waiting, because virtual time does not wait for real I/O. */
async function logOf(part: StoredPart): Promise<BackupLog> {
  const log = new RestoreFiles().logOf(part);
  const segments = await log.segments();
  const read: BackupLog['read'] = async (segment, position, length) => {
    const path = log.pathOf(segment);
    if (!existsSync(path)) throw damagedPart(log.name, `${path} is missing`);
    return new Uint8Array(readFileSync(path)).subarray(position, position + length);
  };
  const readInto: BackupLog['readInto'] = async (segment, position, bytes) => {
    bytes.set(await read(segment, position, bytes.length));
    return bytes;
  };
  return {
    ...log,
    read,
    readInto,
    segments: async () => segments,
    checkSizes: async () => undefined,
  };
}

/** Empty simulated machines, which restore one backup by node. */
export class RestoredCluster extends ChangingCluster {
  readonly names: readonly string[];
  readonly #summary: BackupSummary;
  logs: readonly BackupLog[];
  clusterId: string;
  confirm = (): Promise<Admission> => Promise.resolve({ clusterId: this.clusterId });

  private constructor(summary: BackupSummary, logs: readonly BackupLog[]) {
    super(new Scheduler(eachTurn), summary.upToMs % 1000);
    this.#summary = summary;
    this.logs = logs;
    const random = new SeededRandom(summary.metadata.epoch);
    this.clusterId = drawClusterId(restoredCluster(summary, CHOICE), random);
    this.names = summary.metadata.members.flatMap((one) =>
      one.state === 'removed' ? [] : one.name,
    );
    this.startOptions = { repairCycleMs: 3_600_000 };
  }

  /** Returns the machines `ageMs` after the backup. */
  static async before({ dir }: BackupDir, id: string, ageMs = 60_000): Promise<RestoredCluster> {
    const { summary, parts } = await findBackup(dir, id, {});
    const cluster = new RestoredCluster(summary, await Promise.all(parts.map(logOf)));
    await cluster.scheduler.advance(summary.upToMs + ageMs - nowOf(cluster));
    return cluster;
  }

  /** Fills a machine's directory. Returns false if the power failed first, after `steps` of the disk. */
  async fill(name: string, steps = Infinity): Promise<boolean> {
    const machine = this.machine(name);
    if ((await readIdentity(machine.disk)) !== undefined) return true;
    const clock = new SimProcess(name, this.scheduler, machine.clock);
    const crashed = Promise.withResolvers<boolean>();
    let left = steps;
    const disk = machine.disk.session(() => {
      if (--left >= 0) return undefined;
      crashed.resolve(false);
      return Promise.withResolvers<void>().promise;
    });
    const base = { disk, clock, random: this.random, log: machine.log.logger(name) };
    const filled = restoreDirectory({
      env: { records: new LogDisk(base, this.logLimits), ...base },
      options: STORE_OPTIONS,
      name,
      summary: this.#summary,
      lanes: [this.logs, this.logs],
      confirm: this.confirm,
      clusterId: this.clusterId,
      isFilled: false,
      ...CHOICE,
    });
    try {
      return await this.run(Promise.race([filled.then(() => true), crashed.promise]));
    } finally {
      clock.kill();
      machine.disk.crash(steps % 2 === 0 ? 'lost' : 'kept');
    }
  }

  /** Fills and starts these nodes, and tells them of n1 as `--join` would. */
  async bringUp(names = this.names): Promise<void> {
    for (const name of names) await this.fill(name);
    await this.run(Promise.all(names.map((name) => this.launch(name).up())));
    for (const name of names.filter((one) => one !== 'n1'))
      this.at(name).node.peers.setAddress(this.at('n1').node.nodeId, peerAddressOf('n1'));
  }

  serves(): boolean {
    return this.running().every(({ node }) => node.readiness.refusesClients() === undefined);
  }

  /** Finishes the restore, and returns what the cluster serves at that very moment. */
  async content(): Promise<Content> {
    await this.bringUp(this.names.filter((name) => this.find(name) === undefined));
    await this.until(() => this.serves(), 300_000);
    return await served(this);
  }
}

/** Reads all namespaces as a client. */
export async function served(cluster: ChangingCluster): Promise<Content> {
  const { client } = cluster.client('reader');
  const content: Content = {};
  const read = async (): Promise<void> => {
    for (const { name: namespace, mode } of cluster.view('n1').metadata.namespaces)
      for await (const entry of client.scan({
        namespace,
        ...(mode === 'lww' && { level: 'one' }),
      })) {
        const key = entry.keyText();
        const values =
          mode === 'siblings' ? (await client.get(key, { namespace })).values : [entry];
        content[`${namespace}/${key}`] = values.map((one) => utf8Decode(one.value).trim()).join();
      }
  };
  await cluster.run(read());
  client.close();
  return content;
}

/** Restores a backup by node, and returns its content. */
export async function contentByNode(
  backups: BackupDir,
  id: string,
  ageMs?: number,
): Promise<Content> {
  return await (await RestoredCluster.before(backups, id, ageMs)).content();
}
