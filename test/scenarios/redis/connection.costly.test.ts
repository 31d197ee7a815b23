import { beforeAll, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { ScannedKey } from '../../../src/core/scan/scan-messages.js';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { scriptCommand } from '../../../src/redis/scripts/script-command.js';
import { Scripts } from '../../../src/redis/scripts/scripts.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { overriding } from '../../support/overriding.js';
import { MemoryListener } from '../../support/redis/memory-client.js';
import { bytesOf, encode, textOf } from '../../support/redis/resp.js';

const MIB = 1024 * 1024;

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(1, 1, withLittleUpkeep);
  const client = new MemoryListener(cluster, 'n1').connect();
  await client.pipeline(['SET a 1', 'SET slow 2', ['SET', 'large', 'v'.repeat(MIB - 100)]]);
});

function repeated(count: number, command: string): string[] {
  return Array.from({ length: count }, () => command);
}

function received({ metrics }: MemoryListener): number {
  return Object.values(metrics.series('kv_redis_commands_total')).reduce((a, b) => a + b);
}

/** Opens a connection on which operations on `slow` wait for `release`. */
function withSlowKey(listener = new MemoryListener(cluster, 'n1', { isUnordered: true })) {
  const started: string[] = [];
  let waiting: (() => void)[] | undefined = [];
  const client = listener.connect(() => {
    const access = listener.openAccess();
    const execute: CallerAccess['execute'] = (request, ms, done) => {
      started.push(textOf(request.key));
      const run = (): void => void access.execute(request, ms, done);
      if (waiting !== undefined && textOf(request.key) === 'slow') waiting.push(run);
      else run();
    };
    return overriding(access, { execute });
  });
  const release = (): void => {
    const runs = waiting ?? [];
    waiting = undefined;
    for (const run of runs) run();
  };
  return { listener, client, started, release };
}

describe('a pipeline', () => {
  it('runs partitions concurrently if unordered, and sends the replies in order with one write', async () => {
    const { client, started, release } = withSlowKey();
    await client.call('PING');
    client.send(['GET slow', 'GET a', 'ECHO x']);
    await cluster.scheduler.advance(50);
    expect([started, client.replies]).toEqual([['slow', 'a'], []]);
    const before = client.writes;
    release();
    expect(await client.take(3)).toEqual(['2', '1', 'x']);
    expect(client.writes - before).toBe(1);
  });

  it.each(['WAIT 0 0', 'SELECT 0', 'HELLO 2', 'RESET', 'DBSIZE', 'AUTH default x'])(
    'starts nothing after %s until the earlier replies',
    async (barrier) => {
      const { client, started, release } = withSlowKey();
      await client.call('GET a');
      client.send(['GET slow', barrier, 'GET a']);
      await cluster.scheduler.advance(50);
      expect(started).toEqual(['a', 'slow']);
      release();
      expect(await client.take(3)).toEqual(['2', expect.anything(), '1']);
    },
  );

  it('starts no command on another partition until the earlier ones have ended', async () => {
    const { client, started } = withSlowKey(new MemoryListener(cluster, 'n1'));
    await client.call('GET a');
    client.send(['GET slow', 'GET a']);
    await cluster.scheduler.advance(50);
    expect(started).toEqual(['a', 'slow']);
  });

  it('stops reading at 1,024 unfinished commands or 16 MiB, and resumes', async () => {
    for (const [rest, unfinished] of [
      [repeated(2_000, 'PING'), 1_024],
      [repeated(6, `ECHO ${'v'.repeat(4 * MIB)}`).map((echo) => `${echo} x`), 5],
    ] as const) {
      const { listener, client, release } = withSlowKey();
      await client.pipeline(repeated(100, 'GET a'));
      client.send(['GET slow', ...rest]);
      await cluster.scheduler.advance(50);
      expect([received(listener) - 100, client.isServerReading]).toEqual([unfinished, false]);
      release();
      await client.take(rest.length + 1);
      expect(client.isServerReading).toBe(true);
    }
  });
});

describe('a client that does not read', () => {
  const unsent = ({ metrics }: MemoryListener): number => metrics.value('kv_redis_unsent_bytes');

  it('may leave up to 64 MiB unread for ever', async () => {
    const listener = new MemoryListener(cluster, 'n1');
    const client = listener.connect();
    client.setReading(false);
    client.send(repeated(60, 'GET large'));
    await cluster.scheduler.advance(61_000);
    expect(unsent(listener)).toBeGreaterThan(59 * MIB);
    expect(client).toMatchObject({ state: 'open', isServerReading: true });
  });

  it('holds bounded memory beyond that, and is closed after 60 s without progress', async () => {
    const listener = new MemoryListener(cluster, 'n1');
    const client = listener.connect();
    client.setReading(false);
    client.send(repeated(1_000, 'GET large'));
    await cluster.scheduler.advance(40_000);
    expect(unsent(listener)).toBeLessThan(130 * MIB);
    client.readOnce();
    await cluster.scheduler.advance(40_000);
    expect(client).toMatchObject({ state: 'open', isServerReading: false });
    await cluster.scheduler.advance(22_000);
    expect([client.state, unsent(listener)]).toEqual(['destroyed', 0]);
  });

  it('gets errors in place of large replies that far exceed the limit', async () => {
    const { listener, client, release } = withSlowKey();
    await client.pipeline(repeated(100, 'GET a'));
    client.setReading(false);
    client.send(['GET slow', ...repeated(200, 'GET large'), 'GETEX large', 'GET a']);
    await cluster.scheduler.advance(50);
    release();
    await cluster.scheduler.advance(50);
    expect(unsent(listener)).toBeLessThan(130 * MIB);
    expect(listener.metrics.value('kv_redis_errors_total', { code: 'KV_OVERLOADED' })).toBe(72);
    expect(client.state).toBe('open');
    client.connection.destroy();
  });

  it('cannot take the listener far beyond its limit with many connections', async () => {
    const listener = new MemoryListener(cluster, 'n1');
    for (const client of Array.from({ length: 12 }, () => listener.connect())) {
      client.setReading(false);
      client.send(repeated(60, 'GET large'));
    }
    await cluster.scheduler.advance(50);
    expect(unsent(listener)).toBeLessThan(530 * MIB);
    listener.server.close();
  });

  it('may leave little unread without a login', async () => {
    const listener = new MemoryListener(cluster, 'n1');
    const client = listener.connect(() => {
      throw new KvError('KV_FORBIDDEN', 'this node requires a login', { reason: 'login-required' });
    });
    client.setReading(false);
    client.send(repeated(2_000, 'NOPE'));
    await cluster.scheduler.advance(50);
    expect(unsent(listener)).toBeLessThan(20_000);
  });

  it('is held back when the listener is full, unlike a client that reads', async () => {
    const listener = new MemoryListener(cluster, 'n1');
    const clients = Array.from({ length: 6 }, () => listener.connect());
    for (const client of clients) {
      client.setReading(false);
      client.send(repeated(50, 'GET large'));
      await cluster.scheduler.advance(50);
    }
    const [first, second] = clients;
    first?.send(['PING']);
    expect(await listener.connect().call('GET a')).toBe('1');
    expect(first?.isServerReading).toBe(false);
    second?.connection.destroy();
    await cluster.scheduler.advance(1_100);
    expect(first?.isServerReading).toBe(true);
  });
});

describe('the script cache', () => {
  it.each([
    { role: 'no role', may: [], refused: ['read', 'write'], exists: 0 },
    { role: 'a reader', may: ['read'], refused: ['write'], exists: 1 },
    { role: 'a writer', may: ['read', 'write'], refused: [], exists: 0 },
  ])('checks LOAD and FLUSH for $role', async ({ may, refused, exists }) => {
    const sha = 'a'.repeat(40);
    const scripts = new Scripts({
      clock: cluster.at('n1').process,
      log: new LogRecorder().logger('test'),
      metrics: new MetricsRecorder(),
      runner: { run: async () => ({ kind: 'stopped', reason: 'busy' }), close: async () => {} },
      sha1: () => sha,
    });
    const listener = new MemoryListener(cluster, 'n1', { commands: [scriptCommand(scripts)] });
    const audited: string[] = [];
    const refusal: CallerAccess['refusal'] = (action) => {
      if (may.some((one) => one === action)) return undefined;
      audited.push(action);
      return new KvError('KV_FORBIDDEN', 'missing role');
    };
    const client = listener.connect(() => overriding(listener.openAccess(), { refusal }));
    await client.pipeline(['SCRIPT LOAD return', 'SCRIPT FLUSH']);
    expect([audited, Number(scripts.has(bytesOf(sha)))]).toEqual([refused, exists]);
  });
});

describe('closing', () => {
  it('answers all commands of a client that has closed its side', async () => {
    const client = new MemoryListener(cluster, 'n1').connect();
    client.write(`${encode('GET a')}WAIT 0 0\r\nGET a\r\n*2\r\n$3\r\nGET`);
    client.connection.endInput();
    expect([await client.rest(), client.state]).toEqual([['1', 0, '1'], 'ended']);
  });

  it.each([
    ['*1\r\n:', ["-ERR Protocol error: expected '$', got ':'"]],
    ['QUIT', ['+OK']],
    ['POST / HTTP/1.1', []],
    ['Host: localhost', []],
  ])('answers the commands before %j, and runs none after it', async (line, last) => {
    const { client, started } = withSlowKey();
    client.write(`PING\r\nGET a\r\n${line}\r\nSET a 9\r\n`);
    expect([await client.rest(), started]).toEqual([['+PONG', '1', ...last], ['a']]);
  });

  it('answers what a draining listener has started, and reads no more', async () => {
    const { listener, client, release } = withSlowKey();
    client.send(['GET slow']);
    await cluster.scheduler.advance(50);
    const drained = listener.server.drain();
    client.send(['SET a 9']);
    await cluster.scheduler.advance(2_000);
    release();
    await cluster.run(drained);
    expect([client.replies, client.state]).toEqual([['2'], 'ended']);
  });

  it('answers a long queue before a draining listener closes', async () => {
    const listener = new MemoryListener(cluster, 'n1');
    const slowAccess = (): CallerAccess => {
      const access = listener.openAccess();
      const execute: CallerAccess['execute'] = (request, ms, done) =>
        void cluster.scheduler.after(250, () => access.execute(request, ms, done));
      return overriding(access, { execute });
    };
    const clients = [listener.connect(slowAccess), listener.connect(slowAccess)];
    for (const client of clients) await client.pipeline(repeated(50, 'PING'));
    for (const [at, client] of clients.entries())
      client.send(Array.from({ length: 1_000 }, (_, i) => `SETNX {queue}${at}.${i} 1`));
    await cluster.run(listener.server.drain());
    expect(clients.map(({ replies }) => replies.length)).toEqual([1_000, 1_000]);
    expect(clients[1]?.replies.at(-1)).toMatch(/^-ERR KV_UNAVAILABLE not applied/);
  });

  it('moves clients away from a drained node, and tells new ones why', async () => {
    const listener = new MemoryListener(cluster, 'n1');
    const { readiness } = cluster.at('n1').node;
    const early = listener.connect();
    await early.call('PING');
    readiness.setDrained(true);
    listener.server.review();
    const late = listener.connect();
    late.send(['PING', 'PING']);
    const replies = [await early.rest(), await late.rest()];
    readiness.setDrained(false);
    expect(replies).toEqual([[], [expect.stringMatching(/^-ERR KV_NOT_READY not applied/)]]);
    expect(await listener.connect().call('PING')).toBe('+PONG');
  });

  it('refuses the connection after the 10,000th, unless one that never logged in can go', async () => {
    const listener = new MemoryListener(cluster, 'n1');
    const clients = Array.from({ length: 10_001 }, () => listener.connect());
    expect(await clients[10_000]?.rest()).toEqual(['-ERR max number of clients reached']);
    expect(await clients[0]?.call('PING')).toBe('+PONG');
    await cluster.scheduler.advance(1_000);
    expect(await listener.connect().call('PING')).toBe('+PONG');
    expect(clients.slice(0, 3).map(({ state }) => state)).toEqual(['open', 'destroyed', 'open']);
    listener.server.close();
  });

  it('stays open after a command whose name is too large', async () => {
    const client = new MemoryListener(cluster, 'n1').connect();
    await client.call('PING');
    expect(await client.pipeline(['x'.repeat(4 * MIB + 1), 'PING'])).toEqual([
      expect.stringMatching(/^-ERR KV_VALUE_TOO_LARGE not applied/),
      '+PONG',
    ]);
  });

  it('stays open after a bug, which is an unknown outcome', async () => {
    const listener = new MemoryListener(cluster, 'n1');
    const scan = (): never => {
      throw new TypeError('a bug');
    };
    const client = listener.connect(() => overriding(listener.openAccess(), { scan }));
    expect(await client.pipeline(['DBSIZE', 'PING'])).toEqual([
      '-ERR KV_INTERNAL outcome unknown: a bug',
      '+PONG',
    ]);
  });
});

it('RESET restores the database, protocol and name, and ends MULTI and WATCH', async () => {
  const client = new MemoryListener(cluster, 'n1').connect();
  await client.pipeline([
    'WATCH w',
    'SET w 1',
    'HELLO 3 SETNAME app',
    'SELECT 1',
    'MULTI',
    'RESET',
  ]);
  expect(await client.call('CLIENT INFO')).toMatch(/ name= .* db=0 .* resp=2 /);
  expect(await client.pipeline(['MULTI', 'GETDEL w', 'EXEC'])).toEqual(['+OK', '+QUEUED', ['1']]);
});

it('KEYS keeps no view of a page, which would hold the whole page in memory', async () => {
  const listener = new MemoryListener(cluster, 'n1');
  const page = bytesOf('ab');
  const client = listener.connect(() => {
    const access = listener.openAccess();
    const scan: CallerAccess['scan'] = async (request, ms) => {
      const real = await access.scan({ ...request, cursor: '' }, ms);
      if (request.cursor === '') {
        const entry = { key: page.subarray(0, 1), value: page } as ScannedKey;
        return { ...real, entries: [entry], cursor: 'next' };
      }
      page.fill(0);
      return { ...real, entries: [], cursor: '' };
    };
    return overriding(access, { scan });
  });
  expect(await client.call('KEYS *')).toEqual(['a']);
});

it('counts commands by name, and all unknown names as one', async () => {
  const listener = new MemoryListener(cluster, 'n1');
  await listener.connect().pipeline(['GET a', 'get a', 'LPUSH a b', 'nope', 'CLIENT ID']);
  expect(listener.metrics.series('kv_redis_commands_total')).toEqual({
    get: 2,
    unknown: 2,
    client: 1,
  });
  expect(listener.metrics.value('kv_redis_errors_total', { code: 'ERR' })).toBe(2);
});

it('closes a connection that lacks a required login, and keeps an idle one that needs none', async () => {
  const listener = new MemoryListener(cluster, 'n1');
  const refuse = (): never => {
    throw new KvError('KV_FORBIDDEN', 'this cluster requires a login');
  };
  const [silent, chatty, idle] = [
    listener.connect(refuse),
    listener.connect(refuse),
    listener.connect(),
  ];
  for (let second = 0; second < 11; second++) {
    chatty.send(['PING']);
    await cluster.scheduler.advance(1_000);
  }
  expect([silent.state, chatty.state, idle.state]).toEqual(['ended', 'ended', 'open']);
  expect(silent.replies).toEqual([expect.stringMatching(/^-NOAUTH/)]);
});
