import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import { encodeContext } from '../../../src/core/siblings/context.js';
import { setOf, recordOfSet } from '../../../src/core/siblings/set-codec.js';
import { applyWrite, EMPTY_SET } from '../../../src/core/siblings/sibling-set.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { decodeRecord } from '../../../src/core/version/record-codec.js';
import type { Version } from '../../../src/core/version/version.js';
import { eachTurn } from '../../../src/host/turn.js';
import { watermarkOnDisk } from '../../../src/sim/run/watermark-on-disk.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../../src/store/format.js';
import { STATE_KEY } from '../../../src/store/hash-tree/tree-keys.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { faultyLinks, loseHints } from '../../support/cluster/link-faults.js';

const NAMES = ['n1', 'n2', 'n3'];
const KEY = utf8Encode('cart');
const COMMON = { namespace: 'carts', key: KEY, level: 'quorum', trace: false };

const SHORT_GRACE = { ...DEFAULT_SETTINGS, graceMs: 20_000, hintWindowMs: 10_000 };

let cluster: ChangingCluster;
let dataKey: Uint8Array;

async function boot(size = 3, prepare?: () => void): Promise<void> {
  cluster = new ChangingCluster(new Scheduler(eachTurn), 1);
  prepare?.();
  await cluster.boot(size);
  const namespace = {
    name: 'carts',
    mode: 'siblings',
    replication: undefined,
    defaultTtlMs: undefined,
    defaultLevel: 'quorum',
  } as const;
  const idOf = (): number | undefined => cluster.view('n1').metadata.namespaces[1]?.id;
  const change = { kind: 'create-namespace', namespace } as const;
  await cluster.run(
    cluster.at('n1').node.metadata.change(() => (idOf() === undefined ? change : undefined), 5_000),
  );
  await cluster.until(() => cluster.isSettled(size));
  dataKey = encodeDataKey({ namespace: idOf() ?? 0, token: tokenOf(KEY), key: KEY });
}

async function send(name: string, request: ClientRequest): Promise<ClientResult> {
  const result = await cluster.run(
    new Promise<ClientResult | KvError>((resolve) => {
      cluster.at(name).node.execute(request, 2_000, resolve);
    }),
  );
  if (result instanceof KvError) throw result;
  return result;
}

type Options = Partial<Omit<Extract<ClientRequest, { kind: 'put' }>, 'kind' | 'value'>>;

async function put(
  name: string,
  text: string,
  options: Options = {},
): Promise<Extract<ClientResult, { kind: 'written' }>> {
  const write = { value: utf8Encode(text), ttlMs: undefined, version: undefined, ...options };
  const result = await send(name, { kind: 'put', ...COMMON, ...write });
  assert(result.kind === 'written', 'a put is a write');
  return result;
}

async function seen(name: string): Promise<Pick<Options, 'context'>> {
  return { context: (await send(name, { kind: 'exists', ...COMMON })).context };
}

async function remove(name: string, options: Options): Promise<void> {
  await send(name, { kind: 'delete', version: undefined, ...COMMON, ...options });
}

function textOf(values: readonly { readonly value: Uint8Array }[] = []): string {
  return values
    .map(({ value }) => utf8Decode(value).trim())
    .sort()
    .join(' ');
}

async function get(name: string, level = 'quorum'): Promise<string> {
  const result = await send(name, { kind: 'get', ...COMMON, level });
  assert(result.kind === 'read', 'a get is a read');
  return textOf(result.siblings);
}

function stored(name: string): string {
  const bytes = cluster.machine(name).disk.valueOf(SHARD_FOLDER, dataKey);
  const record = bytes === undefined ? 'no record' : decodeRecord(dataKey, bytes);
  return typeof record === 'string' ? record : textOf(setOf(record).values);
}

async function allStore(text: string, names = NAMES): Promise<void> {
  for (let s = 0; s < 180 && names.some((name) => stored(name) !== text); s++)
    await cluster.scheduler.advance(1_000);
  expect(names.map(stored)).toEqual(names.map(() => text));
}

/** Leaves each replica with a value that the others lack. */
async function diverge(): Promise<void> {
  await put('n1', 'old', { level: 'all' });
  const options = { level: 'one', ...(await seen('n1')) };
  for (const name of NAMES) cluster.isolate(name);
  for (const name of NAMES) await put(name, name, options);
  await cluster.scheduler.advance(50);
  expect(NAMES.map(stored)).toEqual(NAMES);
  cluster.network.healAll();
}

const writerOf = ({ version }: { readonly version: Version }): string =>
  `${version.writerHi} ${version.writerLo}`;

describe('a write to a siblings namespace', () => {
  it('replaces only what its context saw', async () => {
    await boot(5);
    const { context } = await put('n1', 'a');
    expect((await put('n2', 'b')).context).toBeUndefined();
    await put('n3', 'c', { context });
    expect(await get('n4')).toBe('b c');
    const before = await seen('n4');
    await put('n5', 'd');
    await remove('n4', before);
    expect(await get('n1')).toBe('d');
    await remove('n1', await seen('n1'));
    expect(await send('n2', { kind: 'exists', ...COMMON })).toMatchObject({ found: false });
  });

  it('adds nothing when retried, even after its value was deleted', async () => {
    await boot();
    const version = { ms: 1, logical: 0, writerHi: 0, writerLo: 9 };
    const first = await put('n1', 'a', { version, level: 'all' });
    expect((await put('n2', 'a', { version })).version).toEqual(first.version);
    await remove('n2', await seen('n2'));
    await put('n3', 'a', { version });
    await allStore('');
    await put('n3', 'other content', { version });
    expect(await get('n1')).toBe('other content');
  });

  it('is refused with a damaged, foreign or future context', async () => {
    await boot();
    const { version } = await put('n1', 'a');
    const other = await put('n1', 'b', { key: utf8Encode('other') });
    const ahead = (ms: number): Uint8Array =>
      encodeContext(dataKey, [{ ...version, ms: version.ms + ms }]);
    for (const [context, code] of [
      [Uint8Array.of(1, 2), 'KV_CONTEXT_INVALID'],
      [other.context, 'KV_CONTEXT_INVALID'],
      [ahead(5_000), 'KV_CONTEXT_INVALID'],
      [ahead(3_600_000), 'KV_CLOCK_SKEW'],
    ] as const)
      await expect(put('n1', 'c', { context })).rejects.toMatchObject({
        code,
        outcome: 'not_applied',
      });
    expect(await get('n1', 'all')).toBe('a');
  });

  it('warns at 10 siblings and stops at 100, which a merge may exceed', async () => {
    await boot();
    for (let i = 1; i < 100; i++)
      expect((await put('n1', `v${i}`, { level: 'all' })).warnings).toHaveLength(i < 10 ? 0 : 1);
    cluster.isolate('n3');
    for (const name of ['n1', 'n3']) await put(name, name, { level: 'one' });
    await expect(put('n1', 'more')).rejects.toMatchObject({
      code: 'KV_TOO_MANY_SIBLINGS',
      outcome: 'not_applied',
    });
    cluster.network.healAll();
    expect((await get('n2', 'all')).split(' ')).toHaveLength(101);
    await put('n2', 'merged', await seen('n2'));
    expect(await get('n1')).toBe('merged');
  });

  it('takes its dot from the next owner when the first is silent', async () => {
    await boot(4);
    const owners = cluster.replicas('n1', 'cart');
    const outsider = [...NAMES, 'n4'].find((name) => !owners.includes(name)) ?? '';
    const assigners = async (text: string): Promise<readonly string[]> => {
      const { trace } = await put(outsider, text, { trace: true });
      return trace?.steps.filter(({ what }) => what === 'assign dot').map(({ node }) => node) ?? [];
    };
    const [first = ''] = await assigners('a');
    cluster.network.cut(first, outsider);
    expect(await assigners('b')).toHaveLength(2);
    cluster.network.healAll();
    expect(await get(outsider, 'all')).toBe('a b');
  });
});

describe('diverged sets are merged by', () => {
  it('a read, before it responds', async () => {
    await boot();
    await diverge();
    expect(await get('n1', 'all')).toBe('n1 n2 n3');
    expect(NAMES.map(stored)).toEqual(NAMES.map(() => 'n1 n2 n3'));
  });

  it('hints', async () => {
    await boot(3, () => (cluster.startOptions = { repairCycleMs: 86_400_000 }));
    await diverge();
    await allStore('n1 n2 n3');
    expect(cluster.at('n1').metrics.value('kv_node_hints_delivered_total')).toBeGreaterThan(0);
  });

  it('a rebalance, before the other replicas are dropped', async () => {
    await boot(3, () => {
      cluster.startOptions = { repairCycleMs: 86_400_000 };
      faultyLinks(loseHints)(cluster);
    });
    await cluster.scheduler.advance(30_000);
    await diverge();
    await replicate(1);
    expect(await get('n1')).toBe('n1 n2 n3');
  });

  it('two data centres after a partition', async () => {
    await boot(4, () => {
      cluster.locationOf = (host) => ({ host, rack: 'r', dc: host < 'n3' ? 'dc1' : 'dc2' });
    });
    await put('n1', 'old', { level: 'each-quorum' });
    const options = { level: 'local-quorum', ...(await seen('n1')) };
    for (const west of ['n1', 'n2'])
      for (const east of ['n3', 'n4']) {
        cluster.network.cut(west, east);
        cluster.network.cut(east, west);
      }
    await put('n1', 'west', options);
    await put('n3', 'east', options);
    expect(await get('n4', 'local-quorum')).toBe('east');
    cluster.network.healAll();
    await allStore('east west', [...NAMES, 'n4']);
  });
});

async function replicate(copies: number): Promise<void> {
  const change = { action: 'replicate', namespace: 'carts', replication: { dc1: copies } } as const;
  await cluster.change('n1', change, { commit: true, checks: 'skip' });
  await cluster.planEnds();
}

it('siblings expire one by one, and the empty set is purged', async () => {
  await boot(3, () => (cluster.settings = SHORT_GRACE));
  const count = (): number => cluster.at('n1').metrics.value('kv_store_keys_with_siblings');
  await put('n1', 'long', { ttlMs: 30_000 });
  await put('n1', 'short'.padEnd(3_000), { ttlMs: 1_000 });
  await cluster.scheduler.advance(2_000);
  expect(await get('n2')).toBe('long');
  cluster.kill('n1');
  await cluster.start('n1');
  expect(count()).toBe(1);
  await allStore('long');
  expect(count()).toBe(0);
  await allStore('no record');
});

it('repair restores a sibling that a replica lost below its watermark', async () => {
  await boot(3, () => {
    cluster.settings = SHORT_GRACE;
  });
  const { version } = await put('n1', 'a', { level: 'all' });
  const { disk } = cluster.machine('n3');
  await cluster.scheduler.advance(120_000);
  expect(watermarkOnDisk(disk, dataKey)).toBeGreaterThan(version.ms);
  // After a crash, the start would restore both keys from the record log.
  await cluster.run(cluster.drain('n3'));
  for (const key of [dataKey, STATE_KEY]) disk.damage(SHARD_FOLDER, key, () => undefined);
  await put('n1', 'b');
  await cluster.start('n3');
  await allStore('a b');
});

it('a set that is too large to send fails only its own reads, and can be deleted', async () => {
  await boot(3);
  const { version } = await put('n1', 'a', { level: 'all' });
  const write = {
    request: '0'.repeat(16),
    context: [],
    value: new Uint8Array(2 ** 24 + 2 ** 16),
    ttlMs: undefined,
  };
  const { encoded } = recordOfSet(
    dataKey,
    applyWrite(EMPTY_SET, write, { ...version, logical: version.logical + 1 }),
  );
  cluster.machine('n1').disk.damage(SHARD_FOLDER, dataKey, () => encoded);
  await expect(get('n1', 'one').then(() => 'sent')).rejects.toHaveProperty(
    'code',
    'KV_TOO_MANY_SIBLINGS',
  );
  for (const name of ['n1', 'n2'])
    await expect(get(name, 'all')).rejects.toThrow('too large to send');
  const { context } = await send('n1', { kind: 'exists', ...COMMON, level: 'one' });
  await remove('n1', { context });
  expect(await get('n2', 'all')).toBe('');
});

it('an owner that is still receiving the range assigns no dots', async () => {
  await boot();
  const [owner = '', gainer = ''] = cluster.replicas('n1', 'cart');
  await put(owner, 'a');
  await replicate(1);
  const change = { action: 'replicate', namespace: 'carts', replication: { dc1: 2 } } as const;
  await cluster.change('n1', change, { commit: true });
  await cluster.stepped(gainer, 'write-both');
  cluster.isolate(owner);
  await expect(put(gainer, 'b')).rejects.toHaveProperty('code', 'KV_WRITE_TIMEOUT');
  expect(stored(gainer)).not.toContain('b');
});

describe('an owner becomes a new writer', () => {
  it('after a crash, but not after a clean restart', async () => {
    await boot();
    const restarted = async (): Promise<string> => {
      await cluster.start('n1');
      await cluster.scheduler.advance(5_000);
      return writerOf(await put('n1', 'b'));
    };
    const first = writerOf(await put('n1', 'a'));
    await cluster.run(cluster.drain('n1'));
    expect(await restarted()).toBe(first);
    cluster.kill('n1');
    expect(await restarted()).not.toBe(first);
  });

  it('after healing, so a value that survived only in a hint is kept', async () => {
    await boot();
    await put('n1', 'a', { level: 'all' });
    cluster.isolate('n1');
    await put('n1', 'b', { level: 'one' });
    await cluster.scheduler.advance(50);
    cluster.network.healAll();
    cluster.machine('n1').disk.damage(SHARD_FOLDER, dataKey, (bytes) => bytes.fill(0xff, 30, 34));
    await put('n1', 'c');
    await cluster.scheduler.advance(100);
    await put('n1', 'd');
    expect(stored('n1')).toBe('a c d');
    await allStore('a b c d');
  });

  it('after it regains a range', async () => {
    await boot();
    const last = cluster.replicas('n1', 'cart')[2]!;
    const first = writerOf(await put(last, 'a'));
    await replicate(2);
    await replicate(3);
    expect(stored(last)).toBe('a');
    expect(writerOf(await put(last, 'b'))).not.toBe(first);
  });

  it('after it loses its store', async () => {
    await boot(3);
    await put('n1', 'a', { level: 'all' });
    await cluster.run(cluster.drain('n1'));
    for (const folder of [SHARD_FOLDER, LOG_FOLDER]) cluster.machine('n1').disk.loseFolder(folder);
    cluster.startOptions = { acceptLoss: true };
    await cluster.start('n1');
    await cluster.scheduler.advance(1_000);
    await put('n1', 'b');
    await allStore('a b');
  });
});
