import { describe, expect, it } from 'vitest';
import { renderGossipMatrix } from '../../../src/cli/cluster/render-gossip.js';
import { renderStatus } from '../../../src/cli/cluster/render-status.js';
import { filteredStatus } from '../../../src/cli/node/node-filter.js';
import { KvError } from '../../../src/core/errors.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import type { StatusView } from '../../../src/core/views/status-views.js';
import { operationsVerdict } from '../../../src/wording/verdict.js';
import { PLAIN_OPTIONS } from '../../support/cli/plain-options.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { faultyLinks } from '../../support/cluster/link-faults.js';

const [DC1, DC2] = [
  ['n1', 'n2', 'n3'],
  ['n4', 'n5'],
];

/** Three nodes in dc1 and two in dc2, behind firewalls that reject the dials in `blocked`. */
async function twoCentres(blocked = new Set<string>()): Promise<BootedCluster> {
  const error = new KvError('KV_UNREACHABLE', 'connection refused', { reason: 'refused' });
  const cluster = await BootedCluster.of(5, 1, (one) => {
    one.locationOf = (host) => ({ host, rack: 'r1', dc: DC2.includes(host) ? 'dc2' : 'dc1' });
    faultyLinks((link, run) => {
      const isBlocked = (): boolean => blocked.has(`${run.machine.name}>${link.address.host}`);
      return {
        state: () => (isBlocked() ? 'broken' : link.state()),
        failure: () => (isBlocked() ? { error, sinceMs: 0 } : link.failure()),
        control: (request, ms) => (isBlocked() ? Promise.reject(error) : link.control(request, ms)),
        meta: (request, ms) => (isBlocked() ? Promise.reject(error) : link.meta(request, ms)),
      };
    })(one);
  });
  await cluster.execute('n1', { kind: 'put', key: 'k', level: 'all' });
  return cluster;
}

async function partition(cluster: BootedCluster): Promise<void> {
  for (const one of DC1)
    for (const other of DC2) {
      cluster.network.cut(one, other);
      cluster.network.cut(other, one);
    }
  await cluster.scheduler.advance(12_000);
}

function statusOf(cluster: BootedCluster, name: string): Promise<StatusView> {
  return cluster.run(cluster.at(name).node.admin.status());
}

function alertsOf({ alerts }: StatusView, code: string): readonly string[] {
  return alerts.filter((one) => one.code === code).map(({ message }) => message);
}

/** Checks the listed levels, and the level that each error suggests, against real writes. */
async function expectTrueLevels(cluster: BootedCluster, name: string): Promise<void> {
  const { working, failing } = (await statusOf(cluster, name)).levels[0]!;
  expect(working.length + failing.length).toBe(8);
  for (const level of working) await cluster.execute(name, { kind: 'put', key: 'k', level });
  for (const level of failing) {
    const { hints } = await cluster.failure(
      cluster.execute(name, { kind: 'put', key: 'k', level }),
    );
    const best = working.includes('quorum') ? 'quorum' : 'local-quorum';
    expect(hints).toEqual([`-c ${best}`, 'kv status']);
  }
}

describe('a one-way firewall', () => {
  it('between data centres shows on both sides, with what operations really do', async () => {
    const blocked = new Set<string>();
    const cluster = await twoCentres(blocked);
    for (const from of DC2) for (const to of DC1) blocked.add(`${from}>${to}`);
    await cluster.scheduler.advance(8_000);

    const [outside, inside] = [await statusOf(cluster, 'n1'), await statusOf(cluster, 'n4')];
    for (const status of [outside, inside])
      expect(alertsOf(status, 'KV_LINK_BROKEN')).toEqual([
        expect.stringMatching(
          /^data centre dc2 \(n4 n5\) cannot dial data centre dc1 \(n1 n2 n3\) .*connection refused.*through n4, local-one, local-quorum and one work, but quorum,/,
        ),
      ]);
    expect([outside.health, inside.health]).toEqual(['DEGRADED', 'CRITICAL']);
    expect(operationsVerdict(outside).text).toBe('reads OK writes OK');
    expect(operationsVerdict(inside).text).toBe('local-quorum OK in dc2, level quorum fails');
    expect(renderStatus(inside, PLAIN_OPTIONS)).toContain('5 nodes: 2 up, 3 unreachable');
    await expectTrueLevels(cluster, 'n4');

    blocked.clear();
    expect((await statusOf(cluster, 'n2')).health).toBe('HEALTHY');
  });

  it('between two nodes is one cell of the matrix, from any node', async () => {
    const blocked = new Set<string>();
    const cluster = await twoCentres(blocked);
    blocked.add('n2>n3');
    await cluster.scheduler.advance(8_000);

    for (const name of ['n1', 'n2', 'n3']) {
      const view = await cluster.run(cluster.at(name).node.admin.gossip());
      expect(view.brokenLinks).toMatchObject([{ from: ['n2'], to: ['n3'], cause: 'refused' }]);
      expect(renderGossipMatrix(view, PLAIN_OPTIONS)).toMatch(/^n2 +\. +\. +! +\. +\.$/m);
    }
  });

  it('is not reported for a node that crashes and restarts', async () => {
    const cluster = await twoCentres();
    cluster.kill('n3');
    for (let step = 0; step < 40; step++) {
      if (step === 28) cluster.launch('n3');
      await cluster.scheduler.advance(300);
      const status = await statusOf(cluster, 'n1');
      expect(alertsOf(status, 'KV_LINK_BROKEN')).toEqual([]);
      if (step === 27) expect(alertsOf(status, 'KV_NODE_DOWN')[0]).toMatch('connection refused');
    }
  });
});

describe('a partition', () => {
  it('raises one alert on each side, with the levels that work and the hints that wait', async () => {
    const cluster = await twoCentres();
    await partition(cluster);
    await expectTrueLevels(cluster, 'n1');
    await expectTrueLevels(cluster, 'n4');
    await cluster.scheduler.advance(3_000);

    const [larger, smaller] = [await statusOf(cluster, 'n1'), await statusOf(cluster, 'n4')];
    expect(alertsOf(larger, 'KV_NODE_DOWN')).toEqual([
      expect.stringMatching(
        /^data centre dc2 \(n4 n5\) is unreachable for \S+; in dc1, local-one, local-quorum, one and quorum work, but each-quorum and all fail; 12 hints/,
      ),
    ]);
    expect(smaller.alerts[0]).toMatchObject({ dc: { name: 'dc1', nodes: DC1 } });
    expect(renderStatus(smaller, PLAIN_OPTIONS)).not.toMatch(/no quorum|cluster recover/);
    expect(filteredStatus(smaller, { dc: 'dc2' }).nodes.map(({ name }) => name)).toEqual(DC2);
    expect(() => filteredStatus(smaller, { dc: 'dc3' })).toThrow('the data centres are dc1 dc2');
  });

  it('tells namespaces apart, and does not count one with a local level as lost', async () => {
    const cluster = await twoCentres();
    const { id: _, ...spec } = DEFAULT_NAMESPACE;
    for (const namespace of [
      { ...spec, name: 'carts', defaultLevel: 'local-quorum' },
      { ...spec, name: 'far', replication: { dc2: 2 } },
      { ...spec, name: 'ledger', mode: 'serial', defaultLevel: 'serial', home: 'dc2' } as const,
    ]) {
      const { namespaces } = cluster.at('n1').node.admin;
      await cluster.run(namespaces.change({ action: 'create', namespace }, 5_000));
    }
    await partition(cluster);

    const status = await statusOf(cluster, 'n1');
    expect(status.ranges.noQuorumIn).toEqual(['far', 'ledger']);
    expect(alertsOf(status, 'KV_NODE_DOWN')[0]).toMatch(
      'all fail (default, carts); no level works (far); serial fails (ledger)',
    );
  });
});

it('a lost rack raises one alert', async () => {
  const cluster = await BootedCluster.of(6, 1, (one) => {
    one.locationOf = (host) => ({ host, rack: `r${Number(host.slice(1)) % 3}`, dc: 'dc1' });
  });
  for (const name of ['n3', 'n6']) cluster.kill(name);
  await cluster.scheduler.advance(12_000);

  const status = await statusOf(cluster, 'n1');
  expect(status.alerts).toMatchObject([{ code: 'KV_NODE_DOWN', rack: { name: 'r0' } }]);
  expect(status.alerts[0]?.message).toMatch(
    /^rack r0 \(n3 n6\) .*one and quorum work, but all fails/,
  );
});
