import { beforeAll, describe, expect, it } from 'vitest';
import { LOG_LIMITS } from '../../../src/store/log/log-limits.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { addNamespace } from '../../support/redis/data-stage.js';
import { MemoryListener, type MemoryClient } from '../../support/redis/memory-client.js';

const MIB = 1024 * 1024;

let cluster: BootedCluster;
let client: MemoryClient;

const keysOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const exec = async (lines: readonly string[]): Promise<unknown> =>
  (await client.pipeline(['MULTI', ...lines, 'EXEC'])).at(-1);

beforeAll(async () => {
  cluster = await BootedCluster.of(1, 1, (one) => {
    one.logLimits = LOG_LIMITS;
  });
  await addNamespace(cluster, { name: 'redis' });
  client = new MemoryListener(cluster, 'n1').connect();
});

it('a command in lww mode takes any number of keys, and keeps its place in the pipeline', async () => {
  const keys = [...keysOf('k', 10_001), 'k0'];
  const rest = keys.slice(1, -2).map(() => null);
  const lww = new MemoryListener(cluster, 'n1', { namespace: 'default' }).connect();
  const replies = await lww.pipeline([
    'MSET k0 first k10000 last',
    ['MGET', ...keys],
    ['DEL', ...keys],
    'EXISTS k0 k10000',
  ]);
  expect(replies).toEqual(['+OK', ['first', ...rest, 'last', 'first'], 2, 0]);
});

it('a command or transaction that only reads takes any number of keys', async () => {
  const keys = [...keysOf('{r}', 10_001), 'other', '{r}0'];
  const values = ['first', ...keys.slice(1, -2).map(() => null), 'last', 'first'];
  await client.call('MSET {r}0 first other last');
  expect(await client.pipeline([['MGET', ...keys], 'GET other', ['EXISTS', ...keys]])).toEqual([
    values,
    'last',
    3,
  ]);
  const gets = keys.map((key) => `GET ${key}`);
  expect(await exec(gets)).toEqual(values);
  expect(await exec([...gets, 'SET other new'])).toContain('at most 10000 keys');
});

describe.each([
  ['of any tags', 'large'],
  ['of one tag', '{large}'],
])('values %s that exceed the limit of a reply', (_, prefix) => {
  const keys = keysOf(prefix, 70);

  beforeAll(async () => {
    for (const key of keys) await client.call(`SETRANGE ${key} ${MIB - 1} x`);
  });

  it.each([
    ['STRLEN *', MIB],
    ['GETRANGE * -1 -1', 'x'],
  ])('can be read in one transaction with %s', async (line, reply) => {
    const lines = keys.map((key) => line.replace('*', key));
    expect(await exec([...lines, `EXISTS ${keys.join(' ')}`])).toEqual([
      ...keys.map(() => reply),
      70,
    ]);
  });

  it('cannot be returned', async () => {
    const reply = await exec(keys.map((key) => `GET ${key}`));
    expect(Array.isArray(reply) || reply).toMatch(/^-ERR KV_VALUE_TOO_LARGE not applied/);
  });
});

it('a transaction that writes can measure more than one snapshot holds', async () => {
  const some = keysOf('measured', 12);
  for (const key of some) await client.call(`SETRANGE ${key} ${MIB - 1} x`);
  const lines = [...some.map((key) => `STRLEN ${key}`), `SET ${some[0]!} a`, `STRLEN ${some[0]!}`];
  expect(await exec(lines)).toEqual([...some.map(() => MIB), '+OK', 1]);
});
