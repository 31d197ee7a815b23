import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { isWrite, type ClientRequest, type ClientResult } from '../../../src/core/operations.js';
import { Caller } from '../../../src/core/security/caller.js';
import { NodeLogins } from '../../../src/node/login/node-logins.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { faultyLinks } from '../../support/cluster/link-faults.js';
import { overriding } from '../../support/overriding.js';
import { MemoryListener } from '../../support/redis/memory-client.js';
import { bytesOf } from '../../support/redis/resp.js';

type End = ClientResult | KvError;

const LOST = new KvError('KV_WRITE_TIMEOUT', 'no reply', { outcome: 'unknown' });
const DOWN = new KvError('KV_UNAVAILABLE', 'too few replicas');
const WRITE = { key: bytesOf('k'), level: '', trace: false, version: undefined };
const PUT = {
  ...WRITE,
  kind: 'put',
  namespace: 'default',
  value: bytesOf('v'),
  ttlMs: undefined,
} as const;

/** Runs a request on a node whose attempts end as `fault` says, given their real result. */
async function execute(
  cluster: BootedCluster,
  request: ClientRequest,
  fault: (attempt: number, real: End) => End,
): Promise<{ readonly end: End; readonly versions: number }> {
  const { node, process: clock } = cluster.at('n1');
  const versions: string[] = [];
  const faulty = overriding(node, {
    execute: (sent, ms, done) => {
      const attempt = versions.push(JSON.stringify(isWrite(sent) && sent.version));
      node.execute(sent, ms, (real) => done(fault(attempt, real)));
    },
  });
  const logins = new NodeLogins({
    clock,
    random: new SeededRandom(99),
    node: faulty,
    timeoutMs: 2_500,
  });
  const caller = new Caller(
    { kind: 'none', tls: false },
    'app:1',
    () => cluster.view('n1').metadata,
  );
  const end = await cluster.run(
    new Promise<End>((resolve) => logins.open(caller).execute(request, 2_500, resolve)),
  );
  return { end, versions: new Set(versions).size };
}

describe("a node's access", () => {
  it('retries with the same request id, so that an addition counts once', async () => {
    const cluster = await BootedCluster.of(1);
    const client = new MemoryListener(cluster, 'n1').connect();
    await client.call('SET k 10');
    const writes = [{ kind: 'add', key: WRITE.key, amount: 1n, ttlMs: undefined }] as const;
    const add = { ...WRITE, kind: 'transact', namespace: 'redis', id: undefined } as const;
    const result = await execute(cluster, { ...add, conditions: [], writes }, (attempt, real) =>
      attempt < 3 ? LOST : real,
    );
    expect(result).toMatchObject({ end: { sums: [11n] }, versions: 1 });
    expect(await client.call('GET k')).toBe('11');
  });

  it('says "not applied" only if no attempt had an unknown outcome', async () => {
    const cluster = await BootedCluster.of(1);
    expect((await execute(cluster, PUT, () => DOWN)).end).toBe(DOWN);
    const { end } = await execute(cluster, PUT, (attempt) => (attempt === 1 ? LOST : DOWN));
    expect(end).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
  });

  it('restamps a superseded lww write, also after an unknown outcome', async () => {
    const cluster = await BootedCluster.of(1);
    const ahead = (byMs: number): Promise<unknown> => {
      const ms = cluster.at('n1').process.wallMs() + byMs;
      const version = { ms, logical: 0, writerHi: 1, writerLo: 1 };
      return cluster.execute('n1', { kind: 'put', key: 'k', version });
    };
    await ahead(1_000);
    expect(await execute(cluster, PUT, (_, real) => real)).toMatchObject({
      end: { kind: 'written' },
      versions: 2,
    });
    await ahead(2_000);
    expect(
      await execute(cluster, PUT, (attempt, real) => (attempt === 1 ? LOST : real)),
    ).toMatchObject({
      end: { kind: 'written' },
      versions: 2,
    });
  });
});

describe('a missing namespace', () => {
  it('reads as empty, and is created once by concurrent writes on all nodes', async () => {
    const cluster = await BootedCluster.of(3);
    const clients = ['n1', 'n2', 'n3'].map((name) => new MemoryListener(cluster, name).connect());
    const modes = () =>
      cluster.view('n1').metadata.namespaces.map(({ name, mode }) => [name, mode]);
    expect(await clients[0]?.pipeline(['SELECT 3', 'GET n', 'DBSIZE'])).toEqual(['+OK', null, 0]);
    expect(modes()).toHaveLength(1);
    for (const client of clients) client.send(['SELECT 3', 'INCR n']);
    const counts = [];
    for (const client of clients) counts.push((await client.take(2))[1]);
    expect(new Set(counts)).toEqual(new Set([1, 2, 3]));
    expect(modes()).toContainEqual(['redis-3', 'serial']);
  });

  it('does not read as empty on a node that has missed its creation', async () => {
    let isDeaf = false;
    const cluster = await BootedCluster.of(
      3,
      1,
      faultyLinks((link, { machine }) => ({
        meta: async (request, ms) => {
          if (isDeaf && [link.address.host, machine.name].includes('n3'))
            throw new KvError('KV_UNREACHABLE', 'lost');
          return await link.meta(request, ms);
        },
        data: (request, ms, done) => {
          if (!isDeaf || link.address.host !== 'n3') link.data(request, ms, done);
        },
      })),
    );
    await cluster.scheduler.advance(1_000);
    isDeaf = true;
    await new MemoryListener(cluster, 'n1').connect().call('SET k v');
    expect(cluster.view('n3').metadata.namespaces).toHaveLength(1);
    isDeaf = false;
    const late = new MemoryListener(cluster, 'n3');
    expect(await late.connect().call('GET k')).toBe('v');
  });
});
