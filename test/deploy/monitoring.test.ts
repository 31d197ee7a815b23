import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SocketClient } from '../support/redis/socket-client.js';
import { DASHBOARD, PANEL_QUERIES } from '../support/docs/grafana-dashboard.js';
import { RealCluster } from '../support/processes/real-cluster.js';
import { FAST_GOSSIP, type RealNode } from '../support/processes/real-node.js';
import { startRouter, type RealRouter } from '../support/processes/real-router.js';
import { Stage } from '../support/processes/stage.js';
import { Prometheus } from './prometheus.js';

const POLL = { timeout: 40_000, interval: 250 };
const stage = new Stage();
const cluster = new RealCluster(stage, FAST_GOSSIP);
let prometheus: Prometheus;
let router: RealRouter;

afterAll(() => stage.clear());

async function kv(line: string, exit = 0, to = cluster.running()[0]?.ready.listen): Promise<void> {
  const login = to === undefined ? [] : ['-e', to, '--context', 'prod'];
  const { code, stderr } = await stage.command([...line.split(' '), ...login]);
  expect(code, `${line}\n${stderr}`).toBe(exit);
}

/** Fills in the variables as Grafana does. By default, "All" is selected. */
function filled(query: string, chosen: Readonly<Record<string, string>> = {}): string {
  const values = { cluster: 'prod', dc: '.*', node: '.*', namespace: '.*', ...chosen };
  return Object.entries({ __rate_interval: '1m', ...values }).reduce(
    (text, [name, value]) => text.replaceAll(`$${name}`, value),
    query,
  );
}

async function panel(title: string, chosen?: Readonly<Record<string, string>>) {
  const queries = PANEL_QUERIES.filter((one) => one.title === title);
  return (
    await Promise.all(queries.map(({ expr }) => prometheus.query(filled(expr, chosen))))
  ).flat();
}

/** The descriptions of the alerts that are pending or firing, by name. */
async function alerts(): Promise<Record<string, string | undefined>> {
  // These alerts depend on the speed of the machine.
  const timed = ['KvOperationsSlow', 'KvLatencyAboveTarget', 'KvNodeSlowerThanPeers'];
  const rules = (await prometheus.rules()).filter(({ name }) => !timed.includes(name));
  const all = rules.flatMap(({ name, alerts: active = [] }) =>
    active.map(({ state, annotations }) => [
      name,
      state === 'firing' ? annotations['description'] : state,
    ]),
  );
  return Object.fromEntries(all) as Record<string, string | undefined>;
}

async function load(): Promise<void> {
  await Promise.all([
    kv('put k v -n carts --timeout 30s', 0, router.ready.listen),
    kv('get k -n carts --consistency serial --timeout 30s', 2),
  ]);
}

describe('a Prometheus that scrapes a secured cluster', () => {
  beforeAll(async () => {
    const certs = join(stage.dir, '.config/kv/certs/prod');
    await kv('cert init --name prod');
    await kv('cert router edge');
    for (const name of ['n1', 'n2', 'n3', 'n4']) await kv(`cert node ${name}`);
    const start = (name: string, ...flags: string[]): Promise<RealNode> =>
      cluster.startNode(name, ['--tls-dir', join(certs, 'nodes', name), ...flags]);
    const seed = ['--join', (await start('n1', '--dc', 'east', '--init')).ready.listen];
    await Promise.all(['n2', 'n3'].map((name) => start(name, '--dc', 'east', ...seed)));
    await start('n4', '--dc', 'west', ...seed);
    await kv('namespace create carts');
    const tls = ['--tls-dir', join(certs, 'routers/edge')];
    router = await startRouter(stage, 'r1', [...seed, ...tls, '--redis-listen', '127.0.0.1:0']);
    await kv('user create prometheus --role reader --cert');
    for (const file of ['ca.crt', 'users/prometheus.crt', 'users/prometheus.key'])
      cpSync(join(certs, file), join(stage.dir, 'tls', file.replace('users/', '')));
    prometheus = await Prometheus.start(stage, {
      nodes: cluster.running().map(({ ready }) => ready.http),
      routers: [router.ready.http],
    });
    await load();
  });

  it('raises only the alerts of `kv status` while all nodes are up', async () => {
    await expect.poll(() => prometheus.query('kv_cluster_health == 0'), POLL).toHaveLength(4);
    await expect
      .poll(alerts, POLL)
      .toEqual({ KvOtherAlert: 'KV_FEWER_COPIES: cluster; see kv status.' });
  });

  it('warns once about a node that was killed', async () => {
    await load();
    await cluster.node('n3').process.kill();
    await expect.poll(alerts, POLL).toEqual({
      KvOtherAlert: expect.any(String) as string,
      KvNodeDown: 'KV_NODE_DOWN: node n3; see kv status.',
    });
  });

  it('returns data for every query of the dashboard', async () => {
    await load();
    const pem = (file: string): string => readFileSync(join(stage.dir, 'tls', file), 'utf8');
    const tls = { ca: pem('ca.crt'), cert: pem('prometheus.crt'), key: pem('prometheus.key') };
    const redis = await SocketClient.open(router.ready.redis, tls);
    const empty = async (): Promise<readonly string[]> => {
      const titles: string[] = [];
      // A rate needs two samples, and a refused call has no latency.
      await Promise.all([redis.pipeline(['GET k', 'NO-SUCH-COMMAND']), kv('get k -n carts')]);
      for (const { title, expr } of PANEL_QUERIES) {
        const samples = await prometheus.query(filled(expr));
        if (samples.every(({ value }) => value[1] === 'NaN')) titles.push(title);
      }
      return titles;
    };
    await expect.poll(empty, POLL).toEqual([]);
    expect((await panel('Nodes down')).map(({ value }) => value[1])).toEqual(['1']);
  });

  it("offers values for the dashboard's variables, and filters by them", async () => {
    const offered: Record<string, unknown> = {};
    for (const { name, query } of DASHBOARD.templating.list.slice(1)) {
      const [, selector = '', label = name] =
        /^label_values\((.*), (\w+)\)$/.exec(query) ?? /^query_result\((.*)\)$/.exec(query) ?? [];
      const samples = await prometheus.query(filled(selector));
      offered[name] = [...new Set(samples.map(({ metric }) => metric[label] ?? ''))].sort();
    }
    expect(offered).toEqual({
      cluster: ['prod'],
      dc: ['east', 'west'],
      node: ['n1', 'n2', 'n4'],
      namespace: ['carts', 'default'],
    });
    const west = await panel('Nodes', { dc: 'west' });
    expect(new Set(west.map(({ metric }) => metric['node']))).toEqual(new Set(['n4']));
    expect(await panel('Operations by level', { namespace: 'default' })).toEqual([]);
    expect(await panel('Health', { cluster: 'other' })).toEqual([]);
  });

  it('knows every metric that a query names, and evaluates every rule', async () => {
    const rules = await prometheus.rules();
    const metadata = (await prometheus.get('metadata')) as object;
    const known = new Set([...Object.keys(metadata), ...rules.map(({ name }) => name)]);
    const queries = [...rules.map(({ query }) => query), ...PANEL_QUERIES.map(({ expr }) => expr)];
    const named = queries.join(' ').match(/\b(?:\w+:)?(?:kv|process|nodejs)_[\w:]+/g) ?? [];
    expect(named.filter((name) => !known.has(name.replace(/_(?:bucket|sum)$/, '')))).toEqual([]);
    expect(rules.filter(({ health }) => health !== 'ok')).toEqual([]);
    expect(await prometheus.query('kv_gossip_phi')).toEqual([]);
  });

  it('pages once when ranges lose their quorum, and once when no node is left', async () => {
    const pages = async (): Promise<unknown> =>
      (await prometheus.query('ALERTS{severity="critical"}')).map(
        ({ metric }) => `${metric['alertname']} ${metric['alertstate']}`,
      );
    await kv('security revoke n2 --confirm n2');
    await expect.poll(pages, POLL).toEqual(['KvRangesWithoutQuorum firing']);
    await expect.poll(alerts, POLL).toMatchObject({
      KvRangesWithoutQuorum: expect.stringContaining('KV_NODE_DOWN n3;') as string,
      KvLinkRefused: expect.stringContaining('link n2;') as string,
    });
    await Promise.all(cluster.running().map(({ process }) => process.kill()));
    await expect.poll(pages, POLL).toEqual(['KvClusterUnreachable firing']);
  });
});
