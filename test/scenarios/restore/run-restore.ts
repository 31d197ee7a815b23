import {
  RestoreRun,
  type RestoreOrder,
  type RestoreReport,
} from '../../../src/cli/restore/restore-run.js';
import type { ChangingCluster } from '../cluster/changing-cluster.js';

export type Order = Pick<RestoreOrder, 'source'> & Partial<RestoreOrder>;

export function restore(cluster: ChangingCluster, order: Order): Promise<RestoreReport> {
  const { client, process: clock } = cluster.client('restorer');
  const env = {
    clients: [client],
    clock,
    random: cluster.random,
    signal: new AbortController().signal,
  };
  const batchLimits = { records: 3, bytes: 1_000, atOnce: 2 };
  const defaults = { dryRun: false, acceptsLoss: false, onProgress: () => undefined, batchLimits };
  return cluster.run(new RestoreRun(env, { ...defaults, ...order }).run());
}
