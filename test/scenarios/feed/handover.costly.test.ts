import { expect, it } from 'vitest';
import { pause } from '../../../src/env/pause.js';
import { favourClients } from '../../support/cluster/favour.js';
import { faultyLinks } from '../../support/cluster/link-faults.js';
import { FeedCluster } from '../../support/feed/feed-cluster.js';

const HEIR_MS = 100;

it.each([
  ['pauses after each step of its handover while clients write', 10, true],
  ['hands its notes over without a pause if it has no clients', 0, false],
])('a leaving node %s', async (_name, keys, pauses) => {
  let takenMs = 0;
  const slowHeir = faultyLinks((link, run) => ({
    repair: async (request, remainingMs) => {
      if (request.body.kind !== 'inherit') return await link.repair(request, remainingMs);
      await pause(run.process, HEIR_MS, new AbortController().signal);
      takenMs = cluster.scheduler.nowMs();
      return await link.repair(request, remainingMs);
    },
  }));
  const cluster: FeedCluster = await FeedCluster.withFeed(2, { replication: { dc1: 1 } }, slowHeir);
  await cluster.create({ name: 'load', replication: { dc1: 2 }, changesMs: undefined });
  await favourClients(cluster);
  await cluster.write('k', 30);
  await cluster.change('n1', { action: 'leave', node: 'n2' }, { commit: true, checks: 'skip' });
  await cluster.stepped('n1', 'write-both');
  const isHandedOver = (): boolean =>
    cluster.view('n1').metadata.namespaces.some(({ feed }) => feed?.handovers.length === 1);
  await cluster.beside({ kind: 'writes', keys, namespace: 'load' }, () =>
    cluster.until(isHandedOver, 10_000),
  );
  expect(takenMs).toBeGreaterThan(0);
  expect(cluster.scheduler.nowMs() - takenMs > HEIR_MS).toBe(pauses);
});
