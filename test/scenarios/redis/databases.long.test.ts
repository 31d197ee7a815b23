import { beforeAll, describe, expect, it } from 'vitest';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { MemoryListener, type MemoryClient } from '../../support/redis/memory-client.js';

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(1);
});

function keys(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

/** Returns clients of two listeners, on a namespace with these keys. */
async function database(namespace: string, names: readonly string[]) {
  const open = (): MemoryClient => new MemoryListener(cluster, 'n1', { namespace }).connect();
  const [first, second] = [open(), open()];
  for (let at = 0; at < names.length; at += 500)
    await first.call(['MSET', ...names.slice(at, at + 500).flatMap((name) => [name, 'v'])]);
  return [first, second] as const;
}

/** Scans to the end, with the clients in turn. */
async function scanAll(clients: readonly MemoryClient[], options = '') {
  const found: string[] = [];
  const cursors: number[] = [];
  do {
    const client = clients[cursors.length % clients.length];
    const reply = await client?.call(`SCAN ${cursors.at(-1) ?? 0} ${options}`.trim());
    expect(reply).toHaveLength(2);
    const [cursor, page] = reply as [string, string[]];
    found.push(...page);
    cursors.push(Number(cursor));
  } while (cursors.at(-1) !== 0);
  return { found: found.sort(), cursors };
}

describe('the commands on a whole database', () => {
  it('scan each key once, through any listener, with MATCH and TYPE', async () => {
    const names = [...keys('plain:', 700), ...keys('{tag}:', 1_300)].sort();
    const clients = await database('mixed', names);
    const [client] = clients;
    await client.call('HSET hash f v');
    const all = await scanAll(clients, 'TYPE string');
    expect(all.found).toEqual(names);
    expect(all.cursors.length).toBeGreaterThan(5);
    expect((await scanAll(clients, 'TYPE hash COUNT 1')).found).toEqual(['hash']);
    expect((await scanAll(clients, 'MATCH {tag}:12?')).found).toEqual(keys('{tag}:12', 10));
    expect((await scanAll(clients, 'MATCH *n:69[0-9]')).found).toEqual(keys('plain:69', 10));
    expect(await client.call('KEYS plain:1??')).toHaveLength(100);
    expect(await client.call('DBSIZE')).toBe(2_001);
    expect([...names, 'hash']).toContain(await client.call('RANDOMKEY'));
  });

  it('scan a tag of over 10,000 keys with cursors that one listener remembers', async () => {
    const names = [...keys('{big}:', 11_500), ...keys('plain:', 50)].sort();
    const [client, other] = await database('tagged', names);
    const { found, cursors } = await scanAll([client], 'COUNT 300');
    expect(found).toEqual(names);
    const remembered = cursors.find((cursor) => cursor >= 2 ** 33) ?? NaN;
    expect(Number.isSafeInteger(remembered)).toBe(true);
    expect(await other.call(`SCAN ${remembered}`)).toMatch(/^-ERR invalid cursor/);
    expect(await client.call('DBSIZE')).toBeLessThan(12_000);
  });

  it('estimate a size above 10,000 keys', async () => {
    const [client] = await database('many', keys('k', 12_500));
    expect(Math.abs(Number(await client.call('DBSIZE')) - 12_500)).toBeLessThan(500);
  });

  it('flush one database or all, and keep the namespaces', async () => {
    const [client] = await database('flushed', [...keys('k', 1_100), ...keys('{t}', 200)]);
    await client.pipeline(['SELECT 1', 'SET a 1', 'SELECT 2', 'SET b 2']);
    const { epoch } = cluster.view('n1').metadata;
    const steps = ['FLUSHDB', 'DBSIZE', 'SELECT 1', 'RANDOMKEY', 'FLUSHALL ASYNC', 'RANDOMKEY'];
    expect(await client.pipeline(steps)).toEqual(['+OK', 0, '+OK', 'a', '+OK', null]);
    expect(await client.pipeline(['SELECT 0', 'SCAN 0'])).toEqual(['+OK', ['0', []]]);
    expect(cluster.view('n1').metadata.epoch).toBe(epoch);
  });
});
