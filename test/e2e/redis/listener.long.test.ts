import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { startNode, type RealNode } from '../../support/processes/real-node.js';
import { startRouter } from '../../support/processes/real-router.js';
import { Stage } from '../../support/processes/stage.js';
import { encode } from '../../support/redis/resp.js';
import { SocketClient } from '../../support/redis/socket-client.js';

const LISTEN = ['--redis-listen', '127.0.0.1:0'];
const MIB = 1024 * 1024;

const stage = new Stage();
let n1: RealNode;

beforeAll(async () => {
  n1 = await startNode(stage, 'n1', ['--init', ...LISTEN]);
});

afterAll(() => stage.clear());

// The node comes first, because it creates the namespace.
describe.each([
  ['node', () => Promise.resolve(n1)],
  [
    'router',
    () =>
      startRouter(stage, 'r1', [
        ...LISTEN,
        '--join',
        n1.ready.listen,
        '--workers',
        '1',
        '--drain-delay',
        '0s',
      ]),
  ],
])('the Redis port of a %s', (kind, start) => {
  let listener: Awaited<ReturnType<typeof start>>;
  const open = (): Promise<SocketClient> => SocketClient.open(listener.ready.redis);

  beforeAll(async () => {
    listener = await start();
  });

  it('answers what clients send first', async () => {
    const client = await open();
    const exchange: readonly (readonly [string, unknown])[] = [
      ['HELLO 4', '-NOPROTO unsupported protocol version'],
      ['HELLO 3 SETNAME app', expect.arrayContaining(['7.2.4', 'proto', 3, 'standalone'])],
      ['CLIENT SETINFO LIB-NAME jedis', '+OK'],
      ['CLIENT SETINFO LIB-VER 8.0.0', '+OK'],
      ['CLIENT MAINT_NOTIFICATIONS ON', expect.stringMatching(/^-ERR unknown subcommand/)],
      ['CLIENT INFO', expect.stringMatching(/name=app .* resp=3 lib-name=jedis lib-ver=8.0.0/)],
      ['CLIENT ID', expect.any(Number)],
      ['INFO', expect.stringMatching(/redis_version:7.2.4\r[^]*\nloading:0\r[^]*role:master/)],
      ['INFO cluster', 'txt:# Cluster\r\ncluster_enabled:0\r\n'],
      ['CONFIG GET slave-read-only data*', ['databases', '16']],
      ['INFO memory', expect.stringMatching(/\nused_memory:[1-9]\d{7,}\r/)],
      ['NOPE MASTERS', "-ERR unknown command 'NOPE', with args beginning with: 'MASTERS' "],
      ['CLUSTER MEET', "-ERR unknown subcommand 'MEET'. Try CLUSTER HELP."],
      ['COMMAND GETKEYS MSET a 1 b 2', ['a', 'b']],
      ['COMMAND INFO get nope', [expect.arrayContaining(['get', 2]), null]],
      ['AUTH secret', expect.stringMatching(/^-ERR AUTH <password> called without any password/)],
      ['AUTH default secret', '+OK'],
      ['AUTH ana secret', expect.stringMatching(/^-WRONGPASS/)],
      ['SELECT 16', '-ERR DB index is out of range'],
      ['ECHO', "-ERR wrong number of arguments for 'echo' command"],
      ['GET missing', null],
      ['RESET', '+RESET'],
      ['CLIENT GETNAME', null],
    ];
    expect(await client.pipeline(exchange.map(([command]) => command))).toEqual(
      exchange.map(([, reply]) => reply),
    );
  });

  it('stores values that the command line reads', async () => {
    const replies = await (await open()).pipeline([`SET ${kind} hello EX 60`, `INCR ${kind}:n`]);
    expect(replies).toEqual(['+OK', 1]);
    const { stdout } = await stage.command(['get', kind, '-n', 'redis', '-e', n1.ready.listen]);
    expect(stdout.trim()).toBe('hello');
    const [size, info] = await (await open()).pipeline(['DBSIZE', 'INFO']);
    expect(info).toContain(`db0:keys=${Number(size)},`);
  });

  it('queues PING in a transaction, which SELECT, KEYS or an unknown command spoils', async () => {
    const client = await open();
    const exec = async (command: string): Promise<unknown> =>
      (await client.pipeline(['MULTI', `SET ${kind}:m 1`, command, 'EXEC']))[3];
    expect(await exec('PING')).toEqual(['+OK', '+PONG']);
    for (const command of ['SELECT 1', 'KEYS *', 'NOPE', 'GET'])
      expect(await exec(command)).toMatch(/^-EXECABORT/);
  });

  it('scans and flushes a database', async () => {
    const replies = await (
      await open()
    ).pipeline(['FLUSHDB', 'MSET a 1 b 2', 'SCAN 0 MATCH a*', 'DBSIZE', 'FLUSHALL', 'KEYS *']);
    expect(replies).toEqual(['+OK', '+OK', ['0', ['a']], 2, '+OK', []]);
  });

  it('spares the writes that follow the start of an abandoned flush', async () => {
    const [client, flusher] = [await open(), await open()];
    const keys = Array.from({ length: 600 }, (_, i) => `flushed:${i}`);
    await client.pipeline(keys.map((key) => `SET ${key} old`));
    const before = await client.call('DBSIZE');
    flusher.socket.end(encode('FLUSHDB'));
    while ((await client.call('DBSIZE')) === before);
    await client.pipeline(keys.slice(0, 50).map((key) => `SET ${key} new`));
    expect(await flusher.take()).toEqual(['+OK']);
    expect(await client.call('DBSIZE')).toBe(50);
  });

  it('answers a client that has closed its side, as nc does', async () => {
    const client = await open();
    client.socket.end('set half "a b"\nget half\n');
    expect(await client.take()).toEqual(['+OK', 'a b']);
  });

  it('refuses an oversized value and goes on, but closes after a huge length', async () => {
    const client = await open();
    const sets = [2, 5].map((size) => ['SET', 'large', 'v'.repeat(size * MIB)]);
    const tooLarge: unknown = expect.stringMatching(/^-ERR KV_VALUE_TOO_LARGE not applied/);
    expect(await client.pipeline([...sets, 'GET large'])).toEqual([tooLarge, tooLarge, null]);
    await client.write(`PING\r\n*1\r\n$999999999999\r\n${'v'.repeat(8 * MIB)}`);
    expect(await client.take()).toEqual(['+PONG', '-ERR Protocol error: invalid bulk length']);
  });

  it('completes a million commands that are written before any reply is read', async () => {
    const isIncrement = (i: number): boolean => i % 10_000 === 9_999;
    const [increment, ping] = [encode(`INCR ${kind}:million`), encode('PING')];
    const client = await open();
    await client.write((ping.repeat(9_999) + increment).repeat(100));
    const replies = await client.take(1_000_000);
    const wrong = replies.findIndex(
      (reply, i) => reply !== (isIncrement(i) ? (i + 1) / 10_000 : '+PONG'),
    );
    expect([replies.length, wrong]).toEqual([1_000_000, -1]);
  });

  it('shows its connections and commands in the metrics and the status', async () => {
    await (await open()).call('PING');
    const metrics = await (await fetch(`http://${listener.ready.http}/metrics`)).text();
    expect(metrics).toMatch(/^kv_redis_connections [1-9]/m);
    expect(metrics).toMatch(/^kv_redis_commands_total\{command="unknown"\} 2$/m);
    const { stdout } = await stage.command(['status', '--json', '-e', n1.ready.listen]);
    expect(stdout).toContain(listener.ready.redis);
  });

  it('answers every command that it has started before it stops', async () => {
    const [idle, client] = [await open(), await open()];
    void client.write(encode(`INCR ${kind}:stop`).repeat(100_000));
    const first = await client.take(1);
    listener.process.signal('SIGTERM');
    const replies = [...first, ...(await client.take())];
    expect(replies.findIndex((reply, i) => reply !== i + 1)).toBe(-1);
    expect([await idle.take(), (await listener.process.ended).code]).toEqual([[], 0]);
    if (listener === n1) n1 = await startNode(stage, 'n1', LISTEN);
    const stored = await (await SocketClient.open(n1.ready.redis)).call(`GET ${kind}:stop`);
    expect(stored).toBe(String(replies.length));
  });
});

it('a stopping node fails its health check while it still serves commands', async () => {
  const client = await SocketClient.open(n1.ready.redis);
  const check = async (): Promise<string> => {
    const text = await (await fetch(`http://${n1.ready.http}/readyz`)).text();
    expect(await client.call('SET stopping 1')).toBe('+OK');
    return text;
  };
  expect(await check()).toBe('ready\n');
  n1.process.signal('SIGTERM');
  await expect.poll(check).toContain('about to stop');
  expect((await n1.process.ended).code).toBe(0);
});
