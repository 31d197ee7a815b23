import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../src/client/client.js';
import { KvError } from '../../src/core/errors.js';
import type { TopologyChange, TopologyView } from '../../src/core/rebalance/topology-views.js';

export async function request(client: KvClient, change: TopologyChange): Promise<TopologyView> {
  return await client.askAny((node, ms) =>
    node.changeTopology({ change, checks: 'enabled', commit: false, dryRun: false }, ms),
  );
}

/** Retries a change: the cluster refuses it until gossip has seen a new node as up, or a dead one as down. */
export async function changeWhenAccepted(client: KvClient, change: TopologyChange): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      await request(client, change);
      return;
    } catch (error) {
      if (!(error instanceof KvError) || tries === 60) throw error;
      await sleep(500);
    }
  }
}

export async function hasNoPlan(client: KvClient): Promise<boolean> {
  return (await client.askAny((node, ms) => node.topology(ms))).plan === undefined;
}
