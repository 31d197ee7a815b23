import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { faultyLinks, type LinkFault } from '../../support/cluster/link-faults.js';
import { collect } from '../../support/scan/scan-cluster.js';

const WHERE = { namespace: NAMESPACE };
const MODES = ['lww', 'siblings', 'serial'] as const;

/**
 * Restarts n1 and n2 after a value has expired. They exchange data, but their gossip and probes fail
 * until `resumeGossip`, so neither compares its clock.
 */
async function afterOutage(mode: 'lww' | 'siblings' | 'serial' = 'lww') {
  let losesGossip = false;
  const loseGossip: LinkFault = (link) => ({
    control: async (request, remainingMs) => {
      const reply = await link.control(request, remainingMs);
      if (losesGossip) throw new KvError('KV_UNREACHABLE', 'the reply was lost');
      return reply;
    },
  });
  const cluster = await BootedCluster.of(3, 1, faultyLinks(loseGossip));
  const level = mode === 'serial' ? 'serial' : 'quorum';
  await createNamespace(cluster, { mode, defaultLevel: level });
  await cluster.scheduler.advance(1_000);
  const put = { kind: 'put', value: 'v', level, ...WHERE } as const;
  await cluster.execute('n1', { ...put, key: 'session', ttlMs: 30_000 });
  await cluster.execute('n1', { ...put, key: 'lasting', ttlMs: 600_000 });
  await cluster.scheduler.advance(1_000);
  for (const name of ['n1', 'n2', 'n3']) cluster.kill(name);
  await cluster.scheduler.advance(60_000);
  losesGossip = true;
  for (const name of ['n1', 'n2']) cluster.launch(name);
  await cluster.until(() => cluster.running().length === 2);
  expect(cluster.running().map(({ node }) => node.hasComparedClock())).toEqual([false, false]);
  const { client } = cluster.client('c1', { endpoints: [clientAddressOf('n1')], routing: 'any' });
  return { cluster, client, resumeGossip: () => (losesGossip = false) };
}

describe('a node that has not compared its clock', () => {
  it('refuses a quorum read of a value that has expired by that clock', async () => {
    const { cluster } = await afterOutage();

    const refusal = await cluster.failure(
      cluster.execute('n1', { kind: 'get', key: 'session', ...WHERE }),
    );

    expect(refusal.code).toBe('KV_NOT_READY');
  });

  it('serves a value that has not', async () => {
    const { cluster } = await afterOutage();

    expect(await cluster.execute('n1', { kind: 'get', key: 'lasting', ...WHERE })).toMatchObject({
      found: true,
    });
  });

  it.each(MODES)(
    'makes a client retry until it finds the value expired, in mode %s',
    async (mode) => {
      const { cluster, client, resumeGossip } = await afterOutage(mode);
      cluster.scheduler.after(100, resumeGossip);

      expect(await cluster.run(client.exists('session', WHERE))).toMatchObject({ found: false });
    },
  );

  it.each(MODES)('never lists the value in a scan, in mode %s', async (mode) => {
    const { cluster, client, resumeGossip } = await afterOutage(mode);
    cluster.scheduler.after(100, resumeGossip);

    const entries = await cluster.run(collect(client.scan(WHERE)));

    expect(entries.map((entry) => entry.keyText())).toEqual(['lasting']);
  });

  it('reads and scans by that clock while it is alone', async () => {
    const { cluster, client } = await afterOutage();
    cluster.kill('n2');
    await cluster.until(() => ['n2', 'n3'].every((name) => cluster.sees('n1', name) === 'down'));

    const read = await cluster.run(client.get('session', { level: 'one', ...WHERE }));
    const entries = await cluster.run(collect(client.scan({ level: 'one', ...WHERE })));

    expect(read.found).toBe(false);
    expect(entries.map((entry) => entry.keyText())).toEqual(['lasting']);
  });
});
