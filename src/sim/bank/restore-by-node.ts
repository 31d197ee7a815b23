import { KvError } from '../../core/errors.js';
import { restoreDirectory } from '../../node/wiring/restore-directory.js';
import { drawClusterId } from '../../restore/by-node/cluster-id.js';
import { restoredCluster, withoutPlan } from '../../restore/by-node/restored-cluster.js';
import { STORE_OPTIONS } from '../../store/api/format.js';
import { LogDisk } from '../../store/api/open.js';
import { NAMESPACE } from '../serial/serial-calls.js';
import { SimCluster } from '../sim-cluster.js';
import { peerAddressOf } from '../sim-machine.js';
import { SimProcess } from '../sim-process.js';
import type { Restored } from './check-books.js';
import type { FinishedBackup } from './memory-backups.js';

const CHOICE = { clusterName: undefined, hasCertificate: false };
const AGE_MS = 60_000;
const STEP_MS = 300_000;

/** Starts a second cluster as `kv node start --restore` does, and reads what it serves. @throws KvError */
export async function restoreByNode(
  original: SimCluster,
  backup: FinishedBackup,
): Promise<Restored> {
  const { summary } = backup;
  const scheduler = original.scheduler.separate();
  const cluster = new SimCluster(scheduler, summary.metadata.epoch);
  cluster.locationOf = original.locationOf;
  cluster.logLimits = original.logLimits;
  const names = withoutPlan(summary.metadata).members.map(({ name }) => name);
  const [first = ''] = names;
  const atMs = Math.max(summary.upToMs, summary.cutMs ?? 0) + AGE_MS;
  await scheduler.advance(Math.max(0, atMs - cluster.machine(first).clock.wallMs()));
  const clusterId = drawClusterId(restoredCluster(summary, CHOICE), cluster.random);
  for (const name of names) await fill(cluster, backup, { name, clusterId });
  await scheduler.settle(Promise.all(names.map((name) => cluster.launch(name).up())), STEP_MS);
  for (const name of names.slice(1))
    cluster.at(name).node.peers.setAddress(cluster.at(first).node.nodeId, peerAddressOf(first));
  const serves = (): boolean =>
    cluster.running().every(({ node }) => node.readiness.refusesClients() === undefined);
  if (!(await scheduler.reached(serves, STEP_MS)))
    throw new KvError('KV_NOT_READY', `the restored cluster does not serve after ${STEP_MS} ms`);
  return await scheduler.settle(readAll(cluster), STEP_MS);
}

async function fill(
  cluster: SimCluster,
  { summary, logs }: FinishedBackup,
  { name, clusterId }: { readonly name: string; readonly clusterId: string },
): Promise<void> {
  const machine = cluster.machine(name);
  const clock = new SimProcess(name, cluster.scheduler, machine.clock);
  const disk = machine.disk.session(() => undefined);
  const base = { disk, clock, random: cluster.random, log: machine.log.logger(name) };
  const filled = restoreDirectory({
    env: { records: new LogDisk(base, cluster.logLimits), ...base },
    options: STORE_OPTIONS,
    name,
    summary,
    lanes: [logs],
    confirm: () => Promise.resolve({ clusterId }),
    clusterId,
    isFilled: false,
    ...CHOICE,
  });
  await cluster.scheduler.settle(filled, STEP_MS);
  clock.kill();
  machine.disk.crash('lost');
}

async function readAll(cluster: SimCluster): Promise<Restored> {
  const counters = new Map<string, number>();
  for await (const entry of cluster.client('reader').client.scan({ namespace: NAMESPACE }))
    counters.set(entry.keyText(), Number(entry.text()));
  return { counters };
}
