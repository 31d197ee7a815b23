import { describe, expect, it } from 'vitest';
import { NEW_CLUSTER_SETTINGS } from '../../../src/core/settings.js';
import { eachTurn } from '../../../src/host/turn.js';
import type { NodeIntent } from '../../../src/node/wiring/open-directory.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const INIT: NodeIntent = { kind: 'init', clusterName: 'sim', settings: NEW_CLUSTER_SETTINGS };

/**
 * Kills the first start with --init after `events` events, then repeats the command. Returns false
 * if the node was already up.
 */
async function crashedAfter(events: number, left: 'lost' | 'kept'): Promise<boolean> {
  const cluster = new BootedCluster(new Scheduler(eachTurn), 1);
  cluster.diskDelayMs = () => 1;
  const first = cluster.launch('n1', INIT);
  let passed = 0;
  await cluster.until(() => first.isUp() || passed++ === events);
  const wasUp = first.isUp();
  cluster.kill('n1', left);
  const second = await cluster.start('n1', INIT);
  const clusterId = second.node.clusterId();
  expect(clusterId).toMatch(/^[0-9a-f]{16}$/);
  cluster.kill('n1');
  expect((await cluster.start('n1', INIT)).node.clusterId()).toBe(clusterId);
  return !wasUp;
}

describe('a node that crashes during its first start with --init', () => {
  it.each(['lost', 'kept'] as const)(
    'always restarts with the same command (unsynced data is %s)',
    async (left) => {
      let events = 0;
      while (await crashedAfter(events, left)) events += 1;
      expect(events).toBeGreaterThan(10);
    },
  );
});
