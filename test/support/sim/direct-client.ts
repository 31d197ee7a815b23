import type { KvClient } from '../../../src/client/client.js';
import type { ClientRequest } from '../../../src/core/operations.js';
import type { SimClientOptions } from '../../../src/sim/sim-cluster.js';
import type { SimProcess } from '../../../src/sim/sim-process.js';
import type { BootedCluster } from '../cluster/booted-cluster.js';

export interface DirectClient {
  readonly client: KvClient;
  readonly process: SimProcess;
  /** The requests since the client was warm. */
  readonly sent: { readonly request: ClientRequest; readonly node: string }[];
}

/** Returns a client that has made enough calls to use direct quorums. */
export async function warmClient(
  cluster: BootedCluster,
  name = 'c1',
  options: SimClientOptions = {},
): Promise<DirectClient> {
  // The first write changes the epoch.
  await cluster.execute('n1', { kind: 'put', key: 'first' });
  await cluster.scheduler.advance(1_000);
  const sent: DirectClient['sent'] = [];
  const { client, process } = cluster.client(name, {
    ...options,
    onRequest: (request, node) => {
      sent.push({ request, node });
      return options.onRequest?.(request, node);
    },
  });
  for (let i = 0; i < 20; i++) {
    await cluster.run(client.put(`warm${i}`, 'up'));
    await cluster.run(client.get(`warm${i}`));
  }
  await cluster.scheduler.advance(1_000);
  sent.length = 0;
  return { client, process, sent };
}

/** Sums the series of a counter over the running nodes, or only those with the text in their labels. */
export function totalOf(cluster: BootedCluster, metric: string, labels = ''): number {
  return cluster
    .running()
    .flatMap(({ metrics }) => Object.entries(metrics.series(metric)))
    .reduce((sum, [name, value]) => sum + (name.includes(labels) ? value : 0), 0);
}
