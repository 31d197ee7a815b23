import {
  RestoreRun,
  type RestoreOptions,
  type RestoreReport,
} from '../../../src/cli/restore/restore-run.js';
import type { ChangingCluster } from '../cluster/changing-cluster.js';

export type RestoreRequest = Pick<RestoreOptions, 'source'> & Partial<RestoreOptions>;

export function restore(cluster: ChangingCluster, request: RestoreRequest): Promise<RestoreReport> {
  return cluster.run(startRestore(cluster, request));
}

/** Like `restore`, but leaves it to the caller to run the cluster. */
export function startRestore(
  cluster: ChangingCluster,
  request: RestoreRequest,
  host = 'restorer',
): Promise<RestoreReport> {
  const { client, process: clock } = cluster.client(host);
  const env = {
    clients: [client],
    clock,
    random: cluster.random,
    signal: new AbortController().signal,
  };
  const batchLimits = { records: 3, bytes: 1_000, atOnce: 2 };
  const defaults = {
    dryRun: false,
    acceptsLoss: false,
    onProgress: () => undefined,
    onWaiting: () => undefined,
    batchLimits,
  };
  return new RestoreRun(env, { ...defaults, ...request }).run();
}
