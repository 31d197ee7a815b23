import type { BootedCluster } from './booted-cluster.js';

/** Keeps the budget of background work low beside clients, however promptly they are served. */
export async function favourClients(cluster: BootedCluster): Promise<void> {
  const call = { values: { favour: 'clients' }, dryRun: false };
  await cluster.run(cluster.running()[0]!.node.admin.settings.call(call, 5_000));
  await cluster.scheduler.advance(1_000);
}
