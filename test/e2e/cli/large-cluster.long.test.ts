import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { deadRack, StatusCluster } from '../../../bench/size/status-cluster.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import type { CommandEnd } from '../../support/processes/stage.js';
import { WarmStage } from '../../support/processes/warm-stage.js';
import { temporaryDir } from '../../support/temporary-dir.js';
import { serve, type ServedCluster } from './large-cluster.js';

const stage = new WarmStage();
afterAll(() => stage.clear());

it('kv status works for a cluster that holds more than 2^53 bytes', async () => {
  const served = await serve(new StatusCluster({ members: 1_200, vnodes: 1 }, systemEnv().clock));
  const endpoint = ['-e', `127.0.0.1:${served.port}`, '--timeout', '100s'];
  const { code, stdout, stderr } = await stage
    .command(['status', ...endpoint])
    .finally(served.close);
  expect(code, stderr).toBe(0);
  expect(stdout).toContain('load 8.0 PiB');
});

it('kv debug bundle asks 300 nodes, 16 at a time, in a small heap', async () => {
  const cluster = new StatusCluster({ members: 300, vnodes: 2 }, systemEnv().clock);
  for (let count = 0; count < 5_000; count++)
    cluster.events.emit({ kind: 'gossip', severity: 'info', message: 'n2 is up'.repeat(20) });
  const served = await serve(cluster);
  const endpoint = ['-e', `127.0.0.1:${served.port}`, '--timeout', '100s'];
  const { stdout, stderr } = await stage
    .command(['debug', 'bundle', `${temporaryDir()}/b`, ...endpoint], {
      env: { NODE_OPTIONS: '--max-old-space-size=64' },
    })
    .finally(served.close);
  expect(stdout, stderr).toContain('from 300 of 300 nodes');
  expect(served.forwarded.calls).toBe(5 * 300);
  expect(served.forwarded.maxAtOnce).toBeLessThanOrEqual(5 * 16);
});

describe('with 1,200 members on 300 hosts, and a dead rack', () => {
  let served: ServedCluster;
  let cluster: StatusCluster;
  const kv = (line: string): Promise<CommandEnd> =>
    stage.command([...line.split(' '), '-e', `127.0.0.1:${served.port}`, '--timeout', '100s']);

  beforeAll(async () => {
    const shape = { members: 1_200, nodesPerHost: 4, vnodes: 2, sees: deadRack(4) };
    cluster = new StatusCluster(shape, systemEnv().clock);
    cluster.events.emit({ kind: 'store', severity: 'bad', message: 'the disk is full' });
    for (let count = 0; count < 500; count++)
      cluster.events.emit({ kind: 'gossip', severity: 'info', message: 'n2 is up' });
    served = await serve(cluster);
  });

  afterAll(() => {
    served.close();
  });

  it.each([
    ['status', /^r3 +100 +400 +0 +400 [^]*^x rack r3 .* is unreachable/m],
    ['status --host db3', /^x n9 +down \S+ +db3 [^]*^x n12 .*\n\nx rack r3 .* is unreachable/m],
    ['node list --host db2', /^ +NODE.*\n(.* db2 .*\n){4}$/],
    ['gossip matrix', /800 nodes .* see all nodes up, except\n +400 down: n9 /],
    ['hints list', /more hints .* are not in these rows/],
    ['latency --slow', /on 800 nodes\n\nTIME.*\n.* n1196 .*\n(.*\n){19}$/],
    ['ring show', /16 of 1200 rows/],
    ['events --severity bad --limit 1', /^x .* the disk is full\n$/],
    ['storage show', /16 of 800 rows/],
    ['storage tombstones', /16 of 800 rows/],
    ['repair --dry-run', /! n9 n10 n11 n12 n21 n22 n23 n24 and \d+ more are unavailable/],
    ['repair status', /without n9\s+n10/],
    ['job list', /no running jobs/],
    ['backup status', /16 of 800 rows/],
    ['namespace list', /~400B/],
    ['node drain --host db2', /host db2 \(n5 n6 n7 n8\) is drained/],
    ['security status', /16 of 1200 rows/],
    [
      'cluster restart --by host --dry-run --allow-outage',
      /800 nodes in 200 steps[^]*and 184 more/,
    ],
    ['cluster upgrade', /No response from n9 .* and 392 more/],
  ])('kv %s fits a screen', async (line, expected) => {
    await expectScreen(line, { code: 0, expected });
  });

  it.each([
    ['storage flush', 75, /^800 nodes flushed; 36 TiB in tables\n$/],
    ['storage verify', 5, /^n700 DIFFERS.*\n.*\n799 nodes intact\n$/],
    ['compact', 75, /16 of 800 rows/],
  ])('kv %s works on 16 nodes at a time, and sums them up', async (line, code, expected) => {
    served.forwarded.maxAtOnce = 0;
    await expectScreen(line, { code, expected });
    expect(served.forwarded.maxAtOnce).toBeGreaterThan(2);
    expect(served.forwarded.maxAtOnce).toBeLessThanOrEqual(16);
  });

  it('kv storage verify --parallel sets how many nodes work at a time', async () => {
    served.forwarded.maxAtOnce = 0;
    const { stdout } = await kv('storage verify --parallel 1 -o wide');
    expect(stdout.match(/^n\d+ intact/gm)).toHaveLength(799);
    expect(served.forwarded.maxAtOnce).toBe(1);
  });

  it('kv node safe-to-stop names only the down nodes that it needs', async () => {
    await expectScreen('node safe-to-stop --rack r2', { code: 5, expected: /down and \d+ more/ });
  });

  it('a refused plan names a few of the nodes that are down', async () => {
    await expectScreen('node remove --host db3 --dry-run', {
      code: 6,
      expected: /FAIL +(n\d+\s+){7}are\s+not\s+up,\s+and\s+would\s+receive/,
    });
  });

  it('a change of the security stage checks the live nodes, or names a few that are down', async () => {
    const request = { stage: 'optional', dryRun: true, skipDown: true } as const;
    expect((await cluster.security.setStage(request, 60_000)).skipped).toHaveLength(400);
    await expect(
      cluster.security.setStage({ ...request, skipDown: false }, 60_000),
    ).rejects.toThrow('12 of 400 problems shown');
  });

  async function expectScreen(line: string, wanted: { code: number; expected: RegExp }) {
    const { code, stdout, stderr } = await kv(line);
    expect(code, stderr).toBe(wanted.code);
    expect(stdout).toMatch(wanted.expected);
    const lines = `${stdout}${stderr}`.split('\n');
    expect(lines.length, stdout).toBeLessThan(50);
    expect(lines.filter(({ length }) => length > 300)).toEqual([]);
  }

  it('kv status refuses an unknown rack', async () => {
    const { code, stderr } = await kv('status --rack r9');
    expect([code, stderr]).toEqual([2, expect.stringContaining('the racks are r1 r2 r3')]);
  });
});
