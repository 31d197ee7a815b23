import { fileURLToPath } from 'node:url';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { formatVersion } from '../../../src/core/version/version.js';
import { AdminService } from '../../../src/generated/kv/v1/admin.js';
import { KvClient as GrpcKv } from '../../../src/generated/kv/v1/kv.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { Connection } from '../../../src/rpc/connection.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

const accounts = { namespace: 'accounts' };
const carts = { namespace: 'carts' };
const stage = new WarmStage();
let cluster: RealCluster;
let client: KvClient;

const kv = (line: string) => stage.command([...line.split(' '), '-e', cluster.endpoints()]);
const texts = async (key: string, options: typeof carts) =>
  (await client.get(key, options)).values.map((value) => value.text());

beforeAll(async () => {
  cluster = await RealCluster.start(stage, 3);
  const created = await Promise.all([
    kv('namespace create accounts --mode serial'),
    kv('namespace create carts --mode siblings'),
  ]);
  expect(created).toMatchObject([{ code: 0 }, { code: 0 }]);
  client = cluster.client();
});

afterAll(async () => {
  await stage.clear();
  await client.close();
});

it('refuses what a mode does not support, and writes nothing', async () => {
  const { context } = await client.get('other', carts);
  const calls = [
    [() => client.put('bad', 'v', { ifAbsent: true }), 'KV_WRONG_MODE'],
    [() => client.put('bad', 'v', { context }), 'KV_WRONG_MODE'],
    [() => client.update('bad', () => 'v'), 'KV_WRONG_MODE'],
    [() => client.add('bad', 1, carts), 'KV_WRONG_MODE'],
    [() => client.put('bad', 'v', { level: 'serial' }), 'KV_LEVEL_NOT_HERE'],
    [() => client.put('bad', 'v', { context, ...carts }), 'KV_CONTEXT_INVALID'],
    [() => client.delete('bad', carts), 'KV_CONTEXT_INVALID'],
    [() => client.get('bad', { level: 'quorum', ...accounts }), 'KV_LEVEL_NOT_HERE'],
    [() => client.put('bad', 'v', { ifValue: '', ...accounts }), 'KV_CONDITION_FAILED'],
  ] as const;
  for (const [call, code] of calls)
    await expect(call()).rejects.toMatchObject({ code, outcome: 'not_applied' });
  for (const options of [accounts, carts, { namespace: 'default' }])
    expect(await texts('bad', options)).toEqual([]);
});

it('names the mode that a transaction needs, rather than a level', async () => {
  await expect(client.transaction('k', (t) => t.get('k'), carts)).rejects.toMatchObject({
    code: 'KV_LEVEL_NOT_HERE',
    message: 'transaction() needs a namespace in serial mode',
  });
});

it('lists only lww namespaces for a client that knows no other mode', async () => {
  const connection = new Connection(cluster.node('n1').client, new SystemClock());
  const old = await connection.unary(AdminService.namespaces, { allModes: false }, 10_000);
  connection.discard();

  expect(old.namespaces.map(({ name }) => name)).toEqual(['default']);
  expect((await kv('namespace list')).stdout).toMatch(/accounts[^]*carts|carts[^]*accounts/);
});

describe('siblings mode', () => {
  it('shows, counts, resolves and deletes siblings', async () => {
    const all = { level: 'all', ...carts };
    const { context: stale = new Uint8Array(0) } = await client.put('c', 'milk', all);
    await client.put('c', '\x1b[2J', all);
    const read = await client.get('c', carts);
    expect(() => read.text()).toThrow('2 siblings');
    await cluster.until('n1', ({ nodes }) =>
      nodes.every(({ report }) => report?.keysWithSiblings === 1),
    );

    const [text, json, late] = await Promise.all([
      kv('get c -n carts'),
      kv('get c -n carts --json'),
      kv(`siblings resolve c -n carts --keep 2 --causal-context ${stale.toHex()}`),
    ]);
    expect([text.code, json.code, late.code]).toEqual([4, 4, 4]);
    expect(text.stdout).toMatch(/^sibling 1 .*\n {2}milk\n\nsibling 2 .*\n {2}1b5b324a\n$/);
    expect(JSON.parse(json.stdout)).toHaveProperty('result.items.0.siblings.0.value', 'milk');
    expect(JSON.parse(json.stdout)).not.toHaveProperty('result.items.0.value');

    for (const choice of ['--keep 1', '--value merged'])
      expect(await kv(`siblings resolve c -n carts ${choice}`)).toMatchObject({ code: 2 });
    expect(await texts('c', carts)).toHaveLength(2);

    const seen = `--causal-context ${(read.context ?? stale).toHex()}`;
    expect(await kv(`siblings resolve c -n carts --keep 1 ${seen}`)).toMatchObject({ code: 0 });
    expect(await texts('c', carts)).toEqual(['milk']);
    await kv('delete c -n carts');
    expect(await texts('c', carts)).toEqual([]);
  });

  it('runs the shopping cart example', async () => {
    const example = fileURLToPath(new URL('../../../examples/shopping-cart.mjs', import.meta.url));
    const program = stage.run([process.execPath, example], {
      env: { KV_ENDPOINTS: cluster.endpoints() },
    });
    await program.ended;
    expect(program.stdout.trimEnd().split('\n'), program.stderr).toEqual([
      'at first: milk, tea (1 stored)',
      'after concurrent edits: bread, tea (2 stored)',
      'after the next edit: bread, jam, tea (1 stored)',
      'after checkout: empty (0 stored)',
    ]);
  });
});

describe('serial mode', () => {
  it('appends to an empty prefix once, and prints the key', async () => {
    const first = 'txn -n accounts --if-empty {mail}: --append {mail}:=hello';
    const { stdout } = await kv(`${first} --id m1`);
    const key = /^ {2}(\{mail\}:\S+) appended$/m.exec(stdout)?.[1] ?? '';
    expect(await texts(key, accounts)).toEqual(['hello']);
    const [again, refused] = await Promise.all([kv(`${first} --id m1 --json`), kv(first)]);
    expect(JSON.parse(again.stdout)).toMatchObject({
      result: { items: [{ kind: 'append', key }] },
    });
    expect(refused).toMatchObject({ code: 4, stderr: expect.stringContaining(key) as string });
  });

  it('applies a transfer once per id, and exits with 4 when the balance is too low', async () => {
    await client.put('{bob}:a', '150', accounts);
    const transfer = 'txn -n accounts --if {bob}:a>=100 --add {bob}:a=-100 --add {bob}:b=100';
    expect((await kv(`${transfer} --id t1`)).stdout).toContain('{bob}:a = 50\n');
    const { version } = await client.get('{bob}:a', accounts);
    const shown = version && formatVersion(version);

    const [again, refused] = await Promise.all([kv(`${transfer} --id t1 --json`), kv(transfer)]);
    expect(JSON.parse(again.stdout)).toMatchObject({
      result: { repeated: true, version: shown, items: [{ value: '50' }, { value: '100' }] },
    });
    expect(refused.code).toBe(4);
    expect(refused.stderr).toContain(`value    50\n  version  ${shown}`);
    expect((await kv('add {bob}:b -1 -n accounts')).stdout).toBe('99\n');
  });

  it('traces a write whose condition fails', async () => {
    const put = 'put absent v -n accounts --if-value x';
    const [plain, text, json] = await Promise.all([
      kv(put),
      kv(`${put} --trace`),
      kv(`${put} --trace --json`),
    ]);
    expect([plain, text, json]).toMatchObject([{ code: 4 }, { code: 4 }, { code: 4 }]);
    expect(plain.stderr).toMatch(/^Error: /);
    expect(text.stderr).toMatch(/serial 2\/3 {2}not applied[^]* prepare [^]*\nError: /);
    expect(JSON.parse(json.stdout)).toHaveProperty('error.trace.outcome', 'not_applied');
  });

  it('stages a new home', async () => {
    const { stdout } = await kv('namespace alter accounts --home dc1 --dry-run');
    expect(stdout).toContain('and home dc1');
  });

  it('serves a unary transaction', async () => {
    const grpc = new GrpcKv(cluster.node('n2').ready.listen, credentials.createInsecure());
    const none = new Uint8Array(0);
    const amount = '9223372036854775807';
    const transaction = {
      conditions: [],
      writes: [{ kind: 'add', key: utf8Encode('u'), value: none, amount }],
    };
    const reply = await new Promise((resolve) => {
      grpc.transact(
        { transaction, level: '', trace: false, version: none, ...accounts },
        (error, response) => {
          resolve(error ?? response);
        },
      );
    });
    grpc.close();
    expect(reply).toMatchObject({ serial: { sums: [amount] } });
  });

  it('lets a transaction read its own writes, and writes nothing if it throws', async () => {
    const thrown = client.transaction(
      'own',
      async (t) => {
        t.put('own', '5');
        t.add('own', 2);
        t.add('{own}b', 1);
        t.add('{own}b', 2);
        throw new Error(`saw ${(await t.get('own')).text()} ${(await t.get('{own}b')).text()}`);
      },
      accounts,
    );
    await expect(thrown).rejects.toThrow('saw 7 3');
    expect(await texts('own', accounts)).toEqual([]);
  });

  it.each(['returns', 'throws'])('reruns a transaction that %s after a torn read', async (tag) => {
    const keys = [`{${tag}}a`, `{${tag}}b`] as const;
    const writes = keys.map((key) => ({ kind: 'put', key, value: 'new' }) as const);
    await using rival = cluster.client();
    const seen = await client.transaction(
      tag,
      async (t) => {
        const a = await t.get(keys[0]);
        if (!a.found) await rival.transact({ writes }, accounts);
        const b = await t.get(keys[1]);
        if (tag === 'throws' && a.found !== b.found) throw new Error('torn');
        return [a.text(), b.text()];
      },
      accounts,
    );
    expect(seen).toEqual(['new', 'new']);
  });

  it('sends a key to one owner, and counts each addition once when that owner is killed', async () => {
    const owners: string[] = [];
    // A traced read needs a coordinator, as a write does.
    const traced = { trace: true, ...accounts };
    for (let i = 0; i < 60; i++) owners.push((await client.get('hits', traced)).coordinator);
    // On a busy machine, a few reads avoid the owner because it seems stalled.
    const owner = owners.toSorted()[owners.length / 2]!;
    expect(owners.filter((name) => name === owner).length).toBeGreaterThan(owners.length / 2);
    const sums: number[] = [];
    const count = async (): Promise<void> => {
      for (let i = 0; i < 20; i++) {
        const { value } = await client.add('hits', 1, { timeoutMs: 20_000, ...accounts });
        if (sums.push(Number(value)) === 50) cluster.node(owner).process.signal('SIGKILL');
      }
    };
    await Promise.all(Array.from({ length: 10 }, count));
    expect(sums.sort((a, b) => a - b)).toEqual(Array.from({ length: 200 }, (_, i) => i + 1));
  });
});
