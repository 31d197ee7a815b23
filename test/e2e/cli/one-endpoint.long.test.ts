import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DashboardSource } from '../../../src/cli/cluster/dashboard-source.js';
import { connect } from '../../../src/cli/connect.js';
import type { WatchTick } from '../../../src/core/views/event-views.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import type { CommandEnd } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';
import { WarmStage } from '../../support/processes/warm-stage.js';
import { HiddenCluster, openTunnel } from './hidden-cluster.js';

/**
 * A command, its exit code and a pattern for its output. `JOB` and `REPAIR` stand for the latest
 * job and repair ids.
 */
type Row = readonly [command: string, code: number, says: RegExp];

/** Independent groups of commands. The commands within a group run in order. */
const GROUPS: readonly (readonly Row[])[] = [
  [
    ['put k v -c all', 0, /^k written by n\d n\d n\d /],
    ['get k -c all', 0, /^v$/],
    ['exists k', 0, /^yes$/m],
    ['scan k --keys', 0, /^k$/m],
    ['hot', 0, /key/i],
    ['latency', 0, /the target is/],
  ],
  [
    ['repair --key k --dry-run', 0, /range/],
    ['repair --key k', 0, /r-[0-9a-f]+/],
    ['repair list', 0, /r-[0-9a-f]+/],
    ['repair status REPAIR', 0, /REPAIR/],
    ['repair watch REPAIR', 0, /REPAIR/],
    ['repair cancel REPAIR', 0, /REPAIR/],
  ],
  [
    ['namespace create orders --default-ttl 1h', 0, /orders/],
    ['namespace list', 0, /orders/],
    ['namespace show orders', 0, /orders/],
    ['namespace alter orders --no-default-ttl', 0, /orders/],
    ['namespace alter orders --replication 3', 0, /already/],
    ['namespace abandon-restore orders', 2, /no unfinished restore/],
    ['namespace accept-copy orders', 0, /not marked/],
    ['namespace drop orders --confirm orders', 0, /orders/],
  ],
  [
    ['compact --node n3', 0, /n3/],
    ['compact --detach', 0, /n1[^]*n2[^]*n3/],
    ['compact status', 0, /n1[^]*n2[^]*n3/],
    ['compact cancel', 0, /no compaction is running|is stopping/],
  ],
  [
    ['hints pause n3', 0, /^no hints are stored yet/],
    ['hints resume n3', 0, /^0 hints resumed/],
    ['hints replay', 0, /^0 hints scheduled for replay/],
    ['hints purge n3 --confirm n3', 0, /^0 hints purged/],
    ['hints list', 0, /no hints/],
  ],
  [
    ['namespace create accounts --mode serial', 0, /accounts/],
    ['add k 41 -n accounts', 0, /41/],
    ['txn --if k>=41 --add k=1 -n accounts', 0, /42/],
    ['snapshot open -n accounts --lease 1s', 0, /^[0-9a-f]+$/m],
    ['snapshot close 00 -n accounts', 2, /token/],
  ],
  [
    ['namespace create carts --mode siblings', 0, /carts/],
    ['put k milk -n carts', 0, /^k written/],
    ['put k eggs -n carts', 0, /^k written/],
    ['siblings show k -n carts', 0, /milk[^]*eggs/],
    ['siblings resolve k --keep 1 -n carts --causal-context 00', 4, /context/],
  ],
  [
    ['backup create BACKUPS', 0, /is complete[^]*n3/],
    ['restore BACKUPS -n default --as copy --dry-run', 0, /would restore/],
    ['backup status', 0, /is complete/],
    ['backup cancel', 0, /^no backup is running/],
    ['backup schedule', 0, /^no backups are scheduled/],
  ],
  [
    ['namespace create fed --changes 1h', 0, /fed/],
    ['namespace create mirrored', 0, /mirrored/],
    ['put k v -n fed', 0, /^k written/],
    ['changes -n fed --history', 0, /"change":"put","key":"k"/],
    [
      'mirror -n fed --to-namespace mirrored --to ENDPOINT --cursor-file BACKUPS.cursor',
      0,
      /^copied 1 change/,
    ],
  ],
  [['delete gone', 0, /^gone deleted by /]],
  [
    ['import examples/products.csv --key product:{sku}', 0, /^imported 5 rows/m],
    ['export --prefix product:', 0, /product:00417/],
  ],
  [['status', 0, /\n. n3 +up /]],
  [['shell', 0, /^$/]],
  [['debug profile n3 BACKUPS.cpuprofile --duration 100ms', 0, /100ms of n3/]],
  [['latency --slow', 0, /on 3 nodes/]],
  [['debug bundle BACKUPS.tar.gz', 0, /from 3 of 3 nodes/]],
  [['node join n3', 0, /^n3 has already joined/]],
  [['whoami', 0, /anonymous/]],
  [['user list', 0, /admin +enabled/]],
  [['user show admin', 0, /roles +admin/]],
  [['node list', 0, /\n. n3 +up /]],
  [['node show n3', 0, /^n3 /]],
  [['gossip', 0, /n3/]],
  [['gossip matrix', 0, /n3/]],
  [['events --since 1h', 0, / n1 [^]* n2 [^]* n3 /]],
  [['events --audit --node n3', 0, / n3 ok /]],
  [['events --node n3', 0, / n3 /]],
  [['ring show', 0, /n3/]],
  [['ring owners k', 0, /n3/]],
  [['ring ranges n3', 0, /0x/]],
  [['ring balance', 0, /n3/]],
  [['ring diff', 0, /no staged changes/]],
  [['ring simulate --add 1', 0, /nothing was changed/]],
  [['storage show', 0, /n1[^]*n2[^]*n3/]],
  [['storage show --node n3', 0, /n3/]],
  [['storage tombstones', 0, /n1[^]*n2[^]*n3/]],
  [['storage flush', 0, /n1[^]*n2[^]*n3/]],
  [['storage verify', 0, /n1[^]*n2[^]*n3/]],
  [['cluster show', 0, /n3/]],
  [['dc list', 0, /dc1 +up +3\/3/]],
  [['dc add dc1 --yes', 0, /^dc1 is already in the cluster/]],
  [['dc retire dc1 --confirm dc1', 6, /no data centre would remain/]],
  [['dc abandon dc9 --confirm dc9', 2, /no data centre named dc9/]],
  [['security audit', 0, /not recorded/]],
  [['security status', 0, /n3 +up +off +none/]],
  [['security stage optional', 77, /TLS/]],
  [['security revoke n3 --confirm n3', 77, /TLS/]],
  [['cluster upgrade --check', 0, /upgrade is complete/]],
  [['cluster recover --confirm kv', 6, /no recovery is needed/]],
  [['cluster rebalance', 0, /^Already balanced/]],
  [['node set-rack --as-started', 0, /nothing was changed/]],
  [['node replace n3 --with n9', 2, /n9/]],
];

/** Commands that affect the output of others. */
const IN_TURN: readonly Row[] = [
  ['node safe-to-stop n3 --wait', 0, /^Safe to stop n3/],
  ['cluster restart --dry-run', 0, /n3/],
  ['bench --endpoints-only --keys 20 --rate 50 --warmup 0 --duration 200ms', 0, /; 0 failed/],
  ['cluster settings --latency-target 1s --dry-run', 0, /would change from 10ms to 1s/],
  ['cluster heal', 0, /^healing is off/],
  ['node drain n3', 0, /^n3 is drained/],
  ['node resume n3', 0, /^n3 is accepting clients/],
  ['node maintenance n3 on', 0, /^n3 is in maintenance/],
  ['node maintenance n3 off', 0, /n3/],
  ['node decommission n3 --stage --confirm n3', 0, /^n3 is staged to leave/],
  ['cluster plan', 0, /n3/],
  ['node recommission n3', 0, /^n3 stays/],
  ['node remove n3 --stage --confirm n3', 0, /^n3 is staged to be removed/],
  ['cluster discard --yes', 0, /n3/],
  ['stream limit 64KiB', 0, /64 KiB/],
  ['stream list', 0, /64 KiB/],
];

/** Commands on a plan that adds n4 and runs long enough to outlast them. */
const PLAN_ROWS: readonly Row[] = [
  ['cluster commit --yes --detach', 0, /started: n4 joins/],
  ['node join n4 --detach', 0, /job watch JOB/],
  ['job pause JOB', 0, /^Paused JOB/],
  ['job list', 0, /JOB/],
  ['job resume JOB', 0, /JOB/],
  ['job cancel JOB --yes', 0, /^Cancelled JOB/],
  ['job watch JOB', 1, /^JOB cancelled: n4 joins/],
  ['job show JOB', 0, /^JOB cancelled: n4 joins/],
];

/**
 * Commands that contact no cluster or run their own. The dashboard and the router have their own
 * tests, and so have user changes, which need TLS and are never forwarded.
 */
const ELSEWHERE =
  /^(user:(?!list|show).*|dev(:.*)?|(cert|context|sim):.*|backup:(list|verify|delete|keygen)|node:(start|config|health)|version|explain|dashboard|router)$/;

describe('a cluster with only one reachable address', () => {
  const stage = new WarmStage();
  const cluster = new HiddenCluster(stage);
  const named = { JOB: 'p-?', REPAIR: 'r-?' };
  let tunnel: Awaited<ReturnType<typeof openTunnel>>;

  beforeAll(async () => {
    await cluster.start('n1');
    await Promise.all([cluster.start('n2'), cluster.start('n3')]);
    tunnel = await openTunnel(cluster.endpointOf('n2'));
    const ready = await kv('status --until healthy --timeout 60s');
    expect(ready.code).toBe(0);
  }, 120_000);

  afterAll(async () => {
    tunnel.close();
    cluster.close();
    await stage.clear();
  });

  const kv = (command: string): Promise<CommandEnd> => {
    const { host, port } = tunnel.endpoint;
    return stage.command([...command.split(' '), '-e', `${host}:${port}`]);
  };

  const fill = (text: string): string =>
    text
      .replaceAll('BACKUPS', `${stage.dir}/backups`)
      .replaceAll('ENDPOINT', `${tunnel.endpoint.host}:${tunnel.endpoint.port}`)
      .replaceAll('JOB', named.JOB)
      .replaceAll('REPAIR', named.REPAIR);

  /** Runs the command of a row and checks that it dials no advertised address. */
  async function check([command, code, message]: Row): Promise<void> {
    const { dials } = cluster;
    const end = await kv(fill(command));
    const output = `${end.stdout}${end.code === 0 ? '' : end.stderr}`;
    if (command.startsWith('cluster commit')) named.JOB = /p-\d+/.exec(output)?.[0] ?? '';
    if (command.startsWith('repair --key')) named.REPAIR = /r-[0-9a-f]+/.exec(output)?.[0] ?? '';
    expect(output, command).toMatch(new RegExp(fill(message.source), message.flags));
    expect(end.code, command).toBe(code);
    expect(cluster.dials, command).toBe(dials);
  }

  for (const rows of GROUPS)
    it(`supports kv ${rows.map(([command]) => command).join(', ')}`, async () => {
      for (const row of rows) await check(row);
    });

  for (const row of IN_TURN) it(`supports kv ${row[0]}`, () => check(row));

  describe('with a staged node, and enough data to make streaming slow', () => {
    beforeAll(async () => {
      const client = connect({
        endpoints: [tunnel.endpoint],
        dialTimeoutMs: undefined,
        timeoutMs: undefined,
      });
      const keys = Array.from({ length: 16 }, (_, i) => utf8Encode(`large-${i}`));
      await Promise.all(keys.map((key) => client.put(key, new Uint8Array(256 * 1024))));
      client.close();
      await cluster.start('n4');
    });

    for (const row of PLAN_ROWS) it(`supports kv ${row[0]}`, () => check(row));
  });

  it('is tested with every command that contacts a cluster', () => {
    const manifest = JSON.parse(readFileSync(`${ROOT}/oclif.manifest.json`, 'utf8')) as {
      readonly commands: Readonly<Record<string, unknown>>;
    };
    const callers = Object.keys(manifest.commands).filter((id) => !ELSEWHERE.test(id));
    const tested = [...GROUPS.flat(), ...IN_TURN, ...PLAN_ROWS].map(([command]) =>
      ` ${command} `.replace(/^ (\S+) (\S+) .*/, '$1:$2 $1'),
    );
    const missing = callers.filter((id) => !tested.some((words) => words.split(' ').includes(id)));
    expect(missing).toEqual([]);
  });

  it('is shown by the dashboard as each of its nodes sees it', async () => {
    const source = new DashboardSource([tunnel.endpoint], (endpoints) =>
      connect({ endpoints, dialTimeoutMs: undefined, timeoutMs: undefined }),
    );
    try {
      const { status } = await firstTick(source, undefined);
      expect(status.viewedFrom).toBe('n2');
      for (const { name, address } of status.nodes) {
        const node = { name, address };
        expect((await firstTick(source, node)).status.viewedFrom).toBe(name);
        expect((await source.owners(utf8Encode('k'), node)).viewedFrom).toBe(name);
        expect((await source.topology(node)).viewedFrom).toBe(name);
        expect(new Set((await source.events(10, node)).map((event) => event.node))).toEqual(
          new Set([name]),
        );
        expect(await source.hints('replay', '', node)).toEqual({ node: name, hints: 0 });
        expect((await source.jobs(node)).repairs.every((job) => job.node === name)).toBe(true);
      }
    } finally {
      source.close();
    }
    expect(cluster.dials).toBe(0);
  });

  it('names a node that is down', async () => {
    await cluster.kill('n3');
    const end = await kv('storage show --node n3');
    expect(end.stderr).toMatch(/^Error: n3 (is down|did not respond) \(/);
    expect(end.code).toBe(69);
  });
});

async function firstTick(
  source: DashboardSource,
  node: { readonly name: string; readonly address: string } | undefined,
): Promise<WatchTick> {
  const abort = new AbortController();
  for await (const tick of source.watch({ node, intervalMs: 100 }, abort.signal)) {
    abort.abort();
    return tick;
  }
  throw new Error('no tick arrived');
}
