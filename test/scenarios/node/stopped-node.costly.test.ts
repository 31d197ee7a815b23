import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { Clock } from '../../../src/env/clock.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { MemoryMount } from '../../support/backup/backup-cluster.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { defined } from '../../support/defined.js';
import { collect } from '../../support/scan/scan-cluster.js';

/** Wraps a clock, and keeps an error with the stack of each timer that is still set. */
function watched(clock: Clock, timers: Set<Error>): Clock {
  return {
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, run) => {
      const origin = new Error(`a timer of ${delayMs} ms`);
      timers.add(origin);
      const timer = clock.after(delayMs, () => {
        timers.delete(origin);
        run();
      });
      return {
        cancel: () => {
          timers.delete(origin);
          timer.cancel();
        },
      };
    },
  };
}

/** What n1 is busy with when it stops. */
const WORK: Record<string, (cluster: ChangingCluster) => Promise<unknown>> = {
  'its regular upkeep': (cluster) => cluster.scheduler.advance(3_000),
  'hints for a down node': async (cluster) => {
    await cluster.lose('n3');
    await cluster.put('n1', 'missed', 'v');
    await cluster.until(() => cluster.at('n1').node.hints.count > 0);
  },
  'a plan': async (cluster) => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.stepped('n1', 'write-both');
    await cluster.scheduler.advance(500);
  },
  'a repair and a verification': async (cluster) => {
    const { admin } = cluster.at('n1').node;
    await cluster.run(admin.repair({ action: 'start', scope: {} }));
    admin.upkeep.job({ kind: 'verify', action: 'start', range: undefined });
  },
  'a serial namespace': async (cluster) => {
    await createNamespace(cluster);
    await cluster.execute('n1', { kind: 'put', key: 'k', namespace: NAMESPACE, level: 'serial' });
  },
  'a consumer that waits for changes': async (cluster) => {
    const { admin } = cluster.at('n1').node;
    const kept = { defaultTtlMs: undefined, defaultLevel: undefined };
    const change = { action: 'alter', name: 'default', changesMs: 86_400_000, ...kept } as const;
    await cluster.run(admin.namespaces.change(change, 5_000));
    const endpoints = [clientAddressOf('n1')];
    const feed = cluster.client('consumer', { endpoints, routing: 'any' }).client.changes({});
    await cluster.run(feed.ready());
    collect(feed).catch((error: unknown) => expect(error).toBeInstanceOf(KvError));
    await cluster.scheduler.advance(500);
  },
  'a metadata change that the voters do not answer': async (cluster) => {
    await createNamespace(cluster);
    cluster.isolate('n1');
    const { metadata } = cluster.at('n1').node;
    const { id } = defined(cluster.view('n1').metadata.namespaces.at(-1));
    const change = metadata.change(() => ({ kind: 'drop-namespace', id }), 5_000);
    change.catch((error: unknown) => expect(error).toMatchObject({ code: 'KV_NO_VOTER_MAJORITY' }));
    await cluster.scheduler.advance(100);
  },
};

describe('a stopped node', () => {
  it.each(Object.entries(WORK))('leaves no timer or task of %s', async (_, work) => {
    let timers = new Set<Error>();
    const cluster = await ChangingCluster.of(3, 1, (prepared) => {
      withLittleUpkeep(prepared);
      const backupFiles = new MemoryMount();
      prepared.startOptions = { ...prepared.startOptions, backupFiles, countsKeys: true };
      prepared.observer = {
        launched: ({ machine }, env) =>
          machine.name === 'n1' ? { ...env, clock: watched(env.clock, (timers = new Set())) } : env,
        up: () => undefined,
        failed: () => undefined,
      };
    });
    await work(cluster);
    const { node } = cluster.at('n1');
    expect(node.tasks.running()).toContain('repair cycle');

    await cluster.run(node.stop());
    expect(node.tasks.running()).toEqual([]);
    expect([...timers].map(({ stack }) => stack)).toEqual([]);
    // Work that outlived the node without a timer would set one when it resumes.
    timers.add = (origin) => expect.unreachable(origin.stack);
    await cluster.scheduler.advance(5_000);
  });
});
