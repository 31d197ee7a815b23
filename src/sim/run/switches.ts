import { expected } from '../../core/errors.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import type { Random } from '../../env/random.js';
import type { KvNode } from '../../node/node.js';
import type { SimCluster } from '../sim-cluster.js';
import { pick } from '../workload/key-space.js';

const INTERVAL_MS = 10_000;
const ON_SHARE = 2 / 3;
/** Purging pauses for a minute after a change of the grace period. */
const SETTINGS_INTERVAL_MS = 40_000;
const SETTING_CHANGES = [
  { 'tombstone-grace': '1m', 'hint-window': '40s' },
  { 'tombstone-grace': '1m', 'hint-window': '10s' },
  { 'tombstone-grace': 'default', 'hint-window': 'default' },
  { 'tombstone-grace': '90s' },
  { 'hint-window': '55s' },
];
/** The checks allow an early purge only in a run that began with it. */
const PURGE_CHANGES = [{ 'early-purge': 'off' }, { 'early-purge': 'on' }];

/** Switches a namespace's compression at intervals, and compacts the node that made the change. */
export function switchCompression(cluster: SimCluster, random: Random, forMs: number): void {
  atIntervals({ cluster, random, forMs }, INTERVAL_MS, (node) => {
    const name = node.metadata.current()?.metadata.namespaces.at(-1)?.name ?? '';
    const compression = random.nextFloat() < ON_SHARE ? 'snappy' : 'none';
    const kept = { defaultTtlMs: undefined, defaultLevel: undefined };
    return node.admin.namespaces
      .change({ action: 'alter', name, compression, ...kept }, INTERVAL_MS)
      .then(() => node.admin.upkeep.job({ kind: 'compact', action: 'start', range: undefined }));
  });
}

/** Changes the grace period, the hint window and the early purge at intervals. */
export function switchSettings(cluster: SimCluster, random: Random, forMs: number): void {
  const { isEarly } = purgePolicyOf(cluster.settings);
  const changes = [...SETTING_CHANGES, ...(isEarly ? PURGE_CHANGES : [])];
  atIntervals({ cluster, random, forMs }, SETTINGS_INTERVAL_MS, ({ admin }) =>
    admin.settings.call({ values: pick(changes, random), dryRun: false }, INTERVAL_MS),
  );
}

/** Makes a change through a random node, which may refuse it. */
function atIntervals(
  { cluster, random, forMs }: { cluster: SimCluster; random: Random; forMs: number },
  meanMs: number,
  change: (node: KvNode) => Promise<unknown>,
): void {
  for (let atMs = 0; atMs < forMs; atMs += random.nextFloat() * 2 * meanMs)
    cluster.scheduler.after(atMs, () => {
      const running = cluster.running();
      if (running.length === 0) return;
      const { process, node } = pick(running, random);
      process.run(() => void change(node).catch(expected));
    });
}
