import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { Client, credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from '../../../src/client/grpc/connect.js';
import { KvService, PutRequest } from '../../../src/generated/kv/v1/kv.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { startRouter, type RealRouter } from '../../support/processes/real-router.js';
import { WarmStage } from '../../support/processes/warm-stage.js';
import { SocketClient } from '../../support/redis/socket-client.js';
import { testAuthority, writeTlsDir, type TlsFiles } from '../../support/security/certificates.js';

const REDIS = ['--redis-listen', '127.0.0.1:0'];
/** The length of the fault. */
const FREEZE_MS = 700;
const POLL = { timeout: 20_000, interval: 500 };

interface Listed {
  readonly key: string | null;
  readonly router?: string;
  readonly waits: readonly { readonly kind: string; readonly node: string }[];
}

const stage = new WarmStage();
let cluster: RealCluster;
let router: RealRouter;
let admin: TlsFiles;
let operator: TlsFiles;
let tenant: TlsFiles;

function kv(line: string, user = 'admin'): ReturnType<WarmStage['command']> {
  const env = {
    KV_ENDPOINTS: cluster.node('n1').ready.listen,
    KV_CA: 'ca.crt',
    KV_CERT: `${user}.crt`,
  };
  return stage.command(line.split(' '), { cwd: stage.dir, env });
}

async function output(line: string, user?: string): Promise<string> {
  const { code, stdout, stderr } = await kv(line, user);
  expect(code, stderr).toBe(0);
  return stdout;
}

async function listed(flags = ''): Promise<readonly Listed[]> {
  const stdout = await output(`latency --slow --since 1h --limit 500 --json${flags}`);
  return (JSON.parse(stdout) as { result: { requests: Listed[] } }).result.requests;
}

beforeAll(async () => {
  const authority = await testAuthority();
  tenant = await authority.user('tenant');
  [admin, operator] = [await authority.user('admin'), await authority.user('ops')];
  writeTlsDir(stage.dir, admin, 'admin');
  writeTlsDir(stage.dir, operator, 'ops');
  writeTlsDir(stage.dir, await authority.user('guest'), 'guest');
  cluster = new RealCluster(stage, REDIS, { tls: admin });
  const tlsOf = async (name: string) => [
    '--tls-dir',
    writeTlsDir(join(stage.dir, `tls-${name}`), await authority.node(name)),
  ];
  const seed = [
    '--join',
    (await cluster.startNode('n1', ['--init', ...(await tlsOf('n1'))])).ready.listen,
  ];
  await cluster.startNode('n2', [...seed, ...(await tlsOf('n2'))]);
  await cluster.settled();
  await output('namespace create redis --mode serial');
  await output('user create ops --role operator --no-password');
  await output('put first 1');
  await output('security stage optional --yes');
  const dir = writeTlsDir(join(stage.dir, 'tls-edge'), await authority.router('edge'), 'router');
  router = await startRouter(stage, 'edge', [
    ...seed,
    ...REDIS,
    '--tls-dir',
    dir,
    '--workers',
    '2',
  ]);
});

afterAll(() => stage.clear());

describe('when requests by every way in meet a frozen node', () => {
  it('a router reports its own to a node', async () => {
    const [n1, n2] = [cluster.node('n1'), cluster.node('n2')];
    const open = async (address?: string): Promise<SocketClient> => {
      const client = await SocketClient.open(address, admin);
      await client.call('CLIENT SETNAME shop');
      return client;
    };
    const [direct, routed, frozen] = [
      await open(n1.ready.redis),
      await open(router.ready.redis),
      await open(n2.ready.redis),
    ];
    const multi = await open(n1.ready.redis);
    const library = await connect(router.ready.listen, { tls: admin });
    await library.get('first');
    const grpc = new Client(n1.ready.listen, credentials.createInsecure());
    await new Promise((done) => grpc.waitForReady(Infinity, done));
    const { path, requestSerialize, responseDeserialize } = KvService.put;
    const put = {
      ...PutRequest.decode(Buffer.alloc(0)),
      key: Buffer.from('secret-unary'),
      level: 'all',
    };
    n2.process.signal('SIGSTOP');
    await Promise.all([
      direct.call('SET secret-redis private'),
      multi.pipeline(['MULTI', 'SET secret-multi private', 'EXEC']),
      routed.call('SET secret-routed private'),
      frozen.call('GET secret-unread'),
      library.put('secret-\u001b[2J', 'private'),
      new Promise((done) =>
        grpc.makeUnaryRequest(path, requestSerialize, responseDeserialize, put, done),
      ),
      delay(FREEZE_MS).then(() => n2.process.signal('SIGCONT')),
    ]);
    grpc.close();
    await library.close();
    await expect
      .poll(
        async () =>
          (await listed()).filter(
            (one) => one.router !== undefined && one.key?.startsWith('secret') === true,
          ).length,
        POLL,
      )
      .toBeGreaterThan(1);
  });

  it('kv latency --slow says who sent each, and where it waited', async () => {
    const all = await listed();
    const find = (key: string): Listed | undefined => all.find((one) => one.key === key);
    expect(find('secret-redis')).toMatchObject({
      node: 'n1',
      protocol: 'redis',
      operation: 'set',
      user: 'admin',
      namespace: 'redis',
      level: 'serial',
    });
    expect(find('secret-unary')).toMatchObject({
      protocol: 'unary',
      user: null,
      level: 'all',
      sizeBytes: 12,
    });
    for (const key of ['secret-redis', 'secret-multi', 'secret-unary'])
      expect(find(key)?.waits[0], key).toMatchObject({ node: 'n2' });
    expect(find('secret-unread')?.waits[0]).toMatchObject({ kind: 'unread' });
    expect(find('secret-\u001b[2J')).toMatchObject({ protocol: 'stream', user: 'admin' });
    expect((await listed(' --node n2')).map(({ key }) => key)).not.toContain('secret-unary');
    const text = await output('latency --slow');
    expect(text).toMatch(/secret-unary .* write on n2/);
    expect(text).not.toContain('\u001b');
  });

  it('keys reach neither a user who may not read them nor a debug bundle', async () => {
    for (const address of [cluster.node('n2').ready.listen, router.ready.listen]) {
      const stdout = await output(`latency --slow -e ${address}`, 'ops');
      expect(stdout).toContain('(hidden)');
      expect(stdout).not.toContain('secret');
    }
    const client = cluster.client();
    expect((await client.status()).routers?.rows.map(({ report }) => report.slow)).toEqual([
      undefined,
    ]);
    client.close();
    await output('debug bundle bundle.tar.gz');
    expect(gunzipSync(readFileSync(join(stage.dir, 'bundle.tar.gz'))).toString()).not.toContain(
      'secret-',
    );
  });

  it('an operator sees who sent a request, but a tenant of another namespace does not', async () => {
    await output('user create guest --no-password');
    expect(await output('latency --slow --node n1', 'ops')).toMatch(/127\.0\.0\.1:\d+ +admin/);
    const stdout = await output('latency --slow --node n1', 'guest');
    expect(stdout).toContain('(hidden)');
    expect(stdout).not.toMatch(/admin|secret/);
  });

  it.each([
    ['a node', () => cluster.node('n1'), 'secret-redis'],
    ['each worker of a router', () => router, 'secret-routed'],
  ])('SLOWLOG answers on %s, and a reset concerns only its user', async (_, server, key) => {
    const call = async (command: string, user = admin) =>
      await (await SocketClient.open(server().ready.redis, user)).call(command);
    const hidden = JSON.stringify(await call('SLOWLOG GET -1', operator));
    expect(hidden).toContain('["SET","(hidden)"]');
    expect(hidden).not.toMatch(/secret|private|shop/);
    expect(await call('SLOWLOG RESET', operator)).toBe('+OK');
    await expect
      .poll(async () => JSON.stringify(await call('SLOWLOG GET -1', operator)))
      .not.toContain('"SET"');
    const number: unknown = expect.any(Number);
    for (let worker = 0; worker < 2; worker++)
      expect(await call('SLOWLOG GET -1')).toContainEqual([
        number,
        number,
        number,
        ['SET', key],
        expect.stringMatching(/^127\.0\.0\.1:\d+$/),
        'shop',
      ]);
    expect(await call('SLOWLOG GET 1')).toHaveLength(1);
    expect(await call('SLOWLOG LEN')).toBeGreaterThan(0);
    expect(await call('SLOWLOG GET -2')).toMatch(/^-ERR count/);
    expect(await call('CONFIG GET slowlog-log*')).toEqual(['slowlog-log-slower-than', '10000']);
    expect(await call('CONFIG GET slowlog-max-len')).toEqual(['slowlog-max-len', '1630']);
  });

  it('a reader of a new namespace sees nothing of a dropped one with the same name', async () => {
    await output('namespace drop redis --confirm redis');
    await output('namespace create redis --mode serial');
    await output('user create tenant --role reader --namespace redis --no-password');
    writeTlsDir(stage.dir, tenant, 'tenant');
    const stdout = await output('latency --slow --since 1h --limit 500 --json', 'tenant');
    expect(stdout).toContain('"redis"');
    expect(stdout).not.toMatch(/secret|admin|shop/);
    expect((await listed()).map(({ key }) => key)).not.toContain('secret-redis');
    for (const { ready } of [cluster.node('n1'), router]) {
      const entries = await (await SocketClient.open(ready.redis, tenant)).call('SLOWLOG GET -1');
      expect(JSON.stringify(entries)).toContain('["SET","(hidden)"],"(hidden):0",""]');
      expect(JSON.stringify(entries)).not.toMatch(/secret|shop/);
    }
  });
});

it('kv debug profile takes one profile at a time, for an admin, and is audited', async () => {
  const ends = await Promise.all(
    [1, 2].map(() => kv('debug profile n2 n2.cpuprofile --duration 5s')),
  );
  expect(new Set(ends.map(({ code }) => code)), ends[0]?.stderr).toEqual(new Set([0, 6]));
  const text = readFileSync(join(stage.dir, 'n2.cpuprofile'), 'utf8');
  const { startTime, endTime } = JSON.parse(text) as Record<'startTime' | 'endTime', number>;
  expect(endTime - startTime).toBeGreaterThan(4.9e6);
  expect(text).toContain('servers.cjs');
  for (const { stderr } of ends) expect(stderr).toMatch(/^warning: n2 will stand still/);
  expect(cluster.node('n2').process.stderr).not.toContain('Debugger');
  expect(await output('events --audit --since 1h')).toContain('node.profile');
  expect((await kv('debug profile n2 refused', 'ops')).code).toBe(77);
  for (const line of ['n9 refused', 'n1 refused --duration 46s'])
    expect((await kv(`debug profile ${line}`)).code).toBe(2);
  expect(existsSync(join(stage.dir, 'refused'))).toBe(false);
});

async function runProgram(file: string): Promise<string> {
  const program = stage.run([process.execPath, file], {
    env: { KV_ENDPOINTS: cluster.endpoints() },
  });
  expect((await program.ended).code, program.stderr).toBe(0);
  return program.stdout;
}

it("the OpenTelemetry example makes each operation a child of its caller's span", async () => {
  const spans = (await runProgram(resolve('examples/opentelemetry.mjs'))).split(/^\{$/m).slice(1);
  expect(spans.map((span) => /^ {2}name: '(.*)'/m.exec(span)?.[1])).toEqual([
    'put default',
    'get default',
    'get missing',
    'checkout',
  ]);
  const parent = /^ {2}id: '(\w+)'/m.exec(spans.pop() ?? '')?.[1];
  for (const span of spans) expect(span).toContain(`spanId: '${parent}'`);
  expect(spans[0]).toMatch(/'kv.coordinator': 'n[12]'/);
  expect(spans[2]).toContain("'error.type': 'KV_NAMESPACE_UNKNOWN'");
});

it('the CommonJS library publishes its operations while there is a subscriber', async () => {
  const file = join(stage.dir, 'program.cjs');
  writeFileSync(
    file,
    `const channel = require('node:diagnostics_channel').tracingChannel('kv:operation');
    const handlers = { asyncEnd: ({ operation }) => console.log(operation) };
    require(${JSON.stringify(resolve('dist/commonjs/client/package-entry.js'))}).connect().then(async (kv) => {
      await kv.put('a', '1');
      channel.subscribe(handlers);
      await kv.add('n', 1, { namespace: 'redis' });
      await kv.deleteMany(['b']);
      for await (const entry of kv.scan()) break;
      channel.unsubscribe(handlers);
      await kv.get('a');
      await kv.close();
    });`,
  );
  expect(await runProgram(file)).toMatch(/^transact\ndelete\n(scan\n)+$/);
});
