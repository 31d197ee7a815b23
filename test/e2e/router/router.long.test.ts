import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { Client, credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../../src/client/grpc/connect.js';
import { AdminService } from '../../../src/generated/kv/v1/admin.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { startNode, type RealNode } from '../../support/processes/real-node.js';
import { startRouter, type RealRouter } from '../../support/processes/real-router.js';
import { Stage } from '../../support/processes/stage.js';
import { isAlive } from '../../support/processes/staged-process.js';
import { unusedAddress } from '../../support/processes/unused-address.js';
import { addressed, describeApi, unaryCall } from './api-suite.js';
import { describeGrpcSurface } from './grpc-surface.js';

const SOON = { timeout: 30_000 };
const stage = new Stage();
let node: RealNode;
let router: RealRouter;

async function page(path: string, http = router.ready.http): Promise<string> {
  const response = await fetch(`http://${http}${path}`);
  return `${response.status} ${await response.text()}`;
}

async function metric(series: string): Promise<number> {
  const line = (await page('/metrics')).split('\n').find((one) => one.startsWith(`${series} `));
  return Number(line?.slice(series.length) ?? 0);
}

function workersOf({ process }: RealRouter): readonly number[] {
  const rows = execFileSync('ps', ['-A', '-o', 'pid=,ppid=,stat='], { encoding: 'utf8' })
    .trim()
    .split('\n');
  const cells = rows.map((row) => row.trim().split(/\s+/));
  return cells.filter(([, parent]) => Number(parent) === process.pid).map(([pid]) => Number(pid));
}

beforeAll(async () => {
  // Nothing listens for clients at the advertised host, so a client cannot go around the router.
  node = await startNode(stage, 'n1', ['--init', '--advertise', '127.0.0.2']);
  const create = (mode: string) =>
    stage.command(
      `namespace create ${mode} --mode ${mode} --changes 1h -e ${node.ready.listen}`.split(' '),
    );
  await Promise.all([create('serial'), create('siblings')]);
  const file = join(stage.dir, 'router.toml');
  writeFileSync(file, `join = ["${node.ready.listen}"]\nworkers = 2\n`);
  router = await startRouter(stage, 'r1', ['--config', file]);
});

afterAll(() => stage.clear());

describeApi('a node', () => node.ready.listen);
describeApi('a router', () => router.ready.listen);
describeGrpcSurface('node', () => node.ready.listen);
describeGrpcSurface('router', () => router.ready.listen);

describe('a router', () => {
  it('serves the ordinary commands, and is listed in the status', async () => {
    const kv = (...args: string[]) => stage.command([...args, '-e', router.ready.listen]);
    const file = join(stage.dir, 'keys.ndjson');
    expect((await kv('put', 'cli:1', 'tea')).code).toBe(0);
    writeFileSync(file, (await kv('export', '--prefix', 'cli:')).stdout);
    const ends = await Promise.all([
      kv('import', file),
      kv('hot'),
      kv('storage', 'show'),
      kv('get', 'cli:1'),
    ]);
    expect(ends.map(({ code, stderr }) => (code === 0 ? '' : stderr))).toEqual(['', '', '', '']);
    const client = await connect(router.ready.listen);
    onTestFinished(async () => await client.close());
    const listed = async () => (await client.status()).routers?.rows.map(({ report }) => report);
    await expect
      .poll(listed, SOON)
      .toMatchObject([{ host: hostname(), address: router.ready.listen, workers: 2 }]);
  });

  it('answers a read from its cache if the caller allows that', async () => {
    const grpc = new Client(router.ready.listen, credentials.createInsecure());
    const request = { ...addressed('cli:1'), maxStaleMs: 60_000 };
    for (let i = 0; i < 3; i++) await unaryCall(grpc, KvService.get, request);
    grpc.close();
    expect(await metric('kv_router_cache_hits_total')).toBe(2);
  });

  it('refuses a change, even a forwarded one, and names a node', async () => {
    const grpc = new Client(router.ready.listen, credentials.createInsecure());
    const request = AdminService.drain.requestSerialize({ drained: true });
    const forwarded = { node: 'n1', method: 'Drain', request, order: true };
    const refusal = /KV_USAGE: this is a router.* -e 127\.0\.0\.2:\d+/;
    await expect(unaryCall(grpc, AdminService.drain, { drained: true })).rejects.toThrow(refusal);
    await expect(unaryCall(grpc, AdminService.forward, forwarded)).rejects.toThrow(refusal);
    grpc.close();
    const { code, stderr } = await stage.command([
      'namespace',
      'create',
      'x',
      '-e',
      router.ready.listen,
    ]);
    expect([code, stderr]).toEqual([2, expect.stringContaining('this is a router')]);
  });

  it.each([
    [
      'a port in use',
      () => ['--listen', router.ready.listen, '--http-listen', '127.0.0.1:0', '--workers', '2'],
      /already in use/,
    ],
    [
      'a Redis port, and an HTTP port in use',
      () => [
        '--http-listen',
        router.ready.listen,
        '--redis-listen',
        '127.0.0.1:0',
        '--workers',
        '1',
      ],
      /the port is in use/,
    ],
    ['no workers', () => ['--listen', '127.0.0.1:0', '--workers', '0'], /from 1 to 64/],
  ])('does not start with %s', async (_, flags, why) => {
    const { code, stderr } = await stage.command([
      'router',
      '--join',
      node.ready.listen,
      ...flags(),
    ]);
    expect(code).not.toBe(0);
    expect(stderr.split('\n').filter((line) => line.startsWith('Error'))).toEqual([
      expect.stringMatching(why),
    ]);
  });

  it('says once that it reaches no node, is not ready, and stops without a delay', async () => {
    const env = { KV_ROUTER_JOIN: await unusedAddress(), KV_ROUTER_WORKERS: '2' };
    const lost = stage.kv(['router', '--listen', '127.0.0.1:0', '--drain-delay', '5m'], { env });
    const { http } = JSON.parse(await lost.line(/listening for clients/)) as { http: string };
    expect(await page('/readyz', http)).toMatch(`503 ${env.KV_ROUTER_JOIN}`);
    expect(await page('/livez', http)).toMatch('200');
    lost.signal('SIGTERM');
    expect((await lost.ended).code).toBe(0);
    expect(lost.stdout.match(/not ready/g)).toHaveLength(1);
  });

  it('replaces a worker that dies, and keeps its counts', async () => {
    const puts = 'kv_router_operation_seconds_count{kind="put"}';
    const before = await metric(puts);
    expect(before).toBeGreaterThan(5);
    process.kill(workersOf(router)[0]!, 'SIGKILL');
    await router.process.line(/starting another worker/);
    await expect.poll(() => metric('kv_router_workers'), SOON).toBe(2);
    expect([await metric(puts), await metric('kv_router_worker_restarts_total')]).toEqual([
      before,
      1,
    ]);
  });

  it('leaves no worker behind when it is killed', async () => {
    const workers = workersOf(router);
    expect(workers.filter(isAlive)).toHaveLength(2);
    // The workers share its output, which closes only when they have ended too.
    await router.process.kill();
  });
});
