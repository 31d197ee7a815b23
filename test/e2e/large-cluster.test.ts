import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { deadRack, StatusCluster } from '../../bench/size/status-cluster.js';
import { systemEnv } from '../../src/client/grpc/system-env.js';
import { runKv, type KvRun } from './kv-process.js';
import { serve, type ServedCluster } from './large-cluster.js';

describe('with 1,200 members on 300 hosts, and a dead rack', () => {
  let served: ServedCluster;
  const kv = (line: string): Promise<KvRun> =>
    runKv([...line.split(' '), '-e', `127.0.0.1:${served.port}`, '--timeout', '100s']);

  beforeAll(async () => {
    const shape = { members: 1_200, nodesPerHost: 4, vnodes: 2, sees: deadRack(4) };
    const cluster = new StatusCluster(shape, systemEnv().clock);
    cluster.events.emit({ kind: 'store', severity: 'bad', message: 'the disk is full' });
    for (let count = 0; count < 500; count++)
      cluster.events.emit({ kind: 'gossip', severity: 'info', message: 'n2 is up' });
    served = await serve(cluster);
  });

  afterAll(() => {
    served.close();
  });

  it.each([
    ['status', /^r3 +100 +400 +0 +400 [^]*^x host db3 down[^]*and 97 more alerts/m],
    ['status --host db3', /^x n9 +down \S+ +db3 [^]*^x n12 .*\n\nx host db3 down/m],
    ['node list --host db2', /^ +NODE.*\n(.* db2 .*\n){4}$/],
    ['gossip matrix', /800 nodes .* see all nodes up, except\n +400 down: n9 /],
    ['hints list', /more hints .* are not in these rows/],
    ['ring show', /16 of 1200 rows/],
    ['events --severity bad --limit 1', /^x .* the disk is full\n$/],
  ])('kv %s fits a screen', async (line, expected) => {
    const { code, stdout, stderr } = await kv(line);
    expect(code, stderr).toBe(0);
    expect(stdout).toMatch(expected);
    expect(`${stdout}${stderr}`.split('\n').length).toBeLessThan(50);
  });

  it('kv status refuses an unknown rack', async () => {
    const { code, stderr } = await kv('status --rack r9');
    expect([code, stderr]).toEqual([2, expect.stringContaining('the racks are r1 r2 r3')]);
  });
});
