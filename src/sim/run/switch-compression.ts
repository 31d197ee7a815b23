import { KvError } from '../../core/errors.js';
import type { Random } from '../../env/random.js';
import type { SimCluster } from '../sim-cluster.js';
import { pick } from '../workload/key-space.js';

const INTERVAL_MS = 10_000;
const ON_SHARE = 2 / 3;

/** Switches a namespace's compression at intervals, and compacts the node that made the change. */
export function switchCompression(cluster: SimCluster, random: Random, forMs: number): void {
  const change = (): void => {
    const running = cluster.running();
    if (running.length === 0) return;
    const { process, node } = pick(running, random);
    const name = node.metadata.current()?.metadata.namespaces.at(-1)?.name ?? '';
    const compression = random.nextFloat() < ON_SHARE ? 'snappy' : 'none';
    const kept = { defaultTtlMs: undefined, defaultLevel: undefined };
    process.run(() => {
      void node.admin.namespaces
        .change({ action: 'alter', name, compression, ...kept }, INTERVAL_MS)
        .then(() => node.admin.upkeep.job({ kind: 'compact', action: 'start', range: undefined }))
        .catch((error: unknown) => {
          if (!(error instanceof KvError)) throw error;
        });
    });
  };
  for (let atMs = 0; atMs < forMs; atMs += random.nextFloat() * 2 * INTERVAL_MS)
    cluster.scheduler.after(atMs, change);
}
