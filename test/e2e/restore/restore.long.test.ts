import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { KvError } from '../../../src/core/errors.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

const [lost, fresh] = [new Stage(), new Stage()];
const vault = join(fresh.dir, 'vault');
const PATIENT = { timeoutMs: 60_000 };
const BANK = { namespace: 'bank', ...PATIENT };
const CARTS = { namespace: 'carts', ...PATIENT };
const LARGE = 'L'.repeat(1024 * 1024);

const valueOf = (key: string): string => key.padEnd(key.endsWith('7') ? 3_000 : 40);

/** Puts, deletes and transfers until it is stopped, and notes when each was acknowledged. */
class Load {
  readonly written = new Map<string, number>();
  readonly deleted = new Map<string, number>();
  readonly transfers: number[] = [];
  readonly #client: KvClient;
  #count = 0;

  constructor(client: KvClient) {
    this.#client = client;
  }

  async runWhile(goesOn: () => boolean): Promise<void> {
    const work = async (): Promise<void> => {
      while (goesOn())
        await this.#step(this.#count++).catch((error: unknown) => {
          // An operation that times out was not acknowledged, so nothing is expected of it.
          if (!(error instanceof KvError) || !error.code.endsWith('_TIMEOUT')) throw error;
        });
    };
    await Promise.all(Array.from({ length: 8 }, work));
  }

  async #step(n: number): Promise<void> {
    const key = `key:${n}`;
    await this.#client.put(key, valueOf(key), PATIENT);
    if (n % 4 === 0) await this.#client.delete(key, PATIENT);
    (n % 4 === 0 ? this.deleted : this.written).set(key, Date.now());
    if (n % 5 !== 0) return;
    const writes = [
      { kind: 'add', key: '{bank}total', amount: 1 },
      { kind: 'add', key: `{bank}${n % 7}`, amount: -1 },
    ] as const;
    await this.#client.transact({ writes }, BANK);
    this.transfers.push(Date.now());
  }
}

async function contentOf(
  client: KvClient,
  namespace: string,
): Promise<ReadonlyMap<string, string>> {
  const content = new Map<string, string>();
  for await (const entry of client.scan({ namespace, ...PATIENT }))
    content.set(entry.keyText(), entry.text());
  return content;
}

describe('three nodes that lose all disks after a backup under load', () => {
  let load: Load;
  let cluster: RealCluster;
  let client: KvClient;
  let earlierMs: number;
  let upToMs: number;
  let expiresAtMs: number | undefined;
  const restore = (...flags: readonly string[]): readonly string[] => [
    'restore',
    vault,
    '-e',
    cluster.endpoints(),
    '--timeout',
    '60s',
    ...flags,
  ];

  beforeAll(async () => {
    const old = await RealCluster.start(lost, 3);
    const at = ['-e', old.endpoints(), '--timeout', '60s'];
    for (const [name, mode] of [
      ['bank', 'serial'],
      ['carts', 'siblings'],
    ] as const)
      expect(
        await lost.command(['namespace', 'create', name, '--mode', mode, ...at]),
      ).toMatchObject({ code: 0 });
    client = old.client();
    for (let i = 0; i < 4; i++) await client.put('cart', `${i}${LARGE.slice(1)}`, CARTS);
    await client.put('session', 'token', { ttlMs: 3_600_000, ...PATIENT });
    ({ expiresAtMs } = await client.get('session', PATIENT));
    earlierMs = (await client.put('price', 'right', PATIENT)).version.ms;
    load = new Load(client);
    await load.runWhile(() => load.written.size < 600);
    await client.put('price', 'wrong', PATIENT);

    let isDone = false;
    const running = load.runWhile(() => !isDone);
    const backup = await lost.json([
      'backup',
      'create',
      join(lost.dir, 'links'),
      '--to',
      vault,
      ...at,
    ]);
    isDone = true;
    await running;
    expect(backup.document.error).toBeUndefined();
    ({ upToMs } = backup.document.result as { upToMs: number });
    await client.close();
    await lost.clear();
    expect(existsSync(lost.dir)).toBe(false);
    cluster = await RealCluster.start(fresh, 5);
    client = cluster.client();
  }, 300_000);

  afterAll(async () => {
    await Promise.all([lost.clear(), fresh.clear()]);
    await client.close();
  });

  it('write nothing if the temporary files do not fit', async () => {
    const limited = [
      'sh',
      '-c',
      'ulimit -f 64 && exec "$@"',
      'sh',
      process.execPath,
      join(ROOT, 'bin/run.js'),
    ];
    const run = fresh.run([...limited, ...restore()]);
    expect(await run.ended).toMatchObject({ code: 74 });
    expect(run.stderr).toMatch(/^Error: cannot use a temporary file .* --temp-dir$/m);
    expect((await client.namespaces()).namespaces).toHaveLength(1);
  });

  it('return as five nodes with every acknowledged write and delete, although the restore is killed', async () => {
    const killed = fresh.kv(restore('--jobs', '2'));
    await killed.line(/^writing$/);
    await killed.kill();
    const listed = async () => {
      const { result } = (await fresh.json(['backup', 'list', vault])).document;
      return (result as { backups: [{ id: string }] }).backups[0];
    };
    const held = await listed();
    expect(held).toMatchObject({ heldBy: [{ reason: 'unfinished-restore' }] });
    const deletion = ['backup', 'delete', vault, held.id, '--yes'];
    expect(await fresh.command(deletion)).toMatchObject({ code: 6 });
    const { document } = await fresh.json(restore('--jobs', '2'));
    expect(await listed()).not.toHaveProperty('heldBy');
    expect(document).toMatchObject({ result: { resumed: true, backup: { nodes: 3 } } });

    const content = await contentOf(client, 'default');
    const before = (times: ReadonlyMap<string, number>): readonly string[] =>
      [...times].filter(([, ms]) => ms < upToMs).map(([key]) => key);
    expect(before(load.written).length).toBeGreaterThan(600);
    expect(before(load.written).filter((key) => content.get(key) !== valueOf(key))).toEqual([]);
    expect(before(load.deleted).filter((key) => content.has(key))).toEqual([]);
    expect(document.result).toMatchObject({
      namespaces: [content.size, 8, 1].map((keys) => ({ keys, verified: keys })),
    });

    const balances = [...(await contentOf(client, 'bank')).values()];
    expect(balances.reduce((sum, one) => sum + Number(one), 0)).toBe(0);
    const { value } = await client.add('{bank}total', 1, BANK);
    expect(value).toBeGreaterThan(load.transfers.filter((ms) => ms < upToMs).length);
    const { values } = await client.get('cart', CARTS);
    expect(values.map((one) => one.text()[0] ?? '').sort()).toEqual(['0', '1', '2', '3']);
  });

  it('keep the moment at which a value expires', async () => {
    expect(expiresAtMs).toBeDefined();
    expect(await client.get('session', PATIENT)).toMatchObject({ found: true, expiresAtMs });
  });

  it('are restored by two workers, although one is killed', async () => {
    const worker = (share: string): readonly string[] =>
      restore('-n', 'default', '--as', 'shared', '--worker', share, '--temp-dir', fresh.dir);
    const killed = fresh.kv(worker('1/2'));
    await killed.line(/^waiting for worker 2 /);
    await killed.kill();
    expect((await fresh.json(worker('2/3'))).document).toMatchObject({
      error: { code: 'KV_RESTORE_REFUSED' },
    });
    const ends = await Promise.all(['1/2', '2/2'].map((share) => fresh.command(worker(share))));
    expect(ends.filter(({ stdout }) => stdout.includes('the restore is complete'))).toHaveLength(1);
    expect(await contentOf(client, 'shared')).toEqual(await contentOf(client, 'default'));
    expect(existsSync(join(fresh.dir, 'kv-restore-workers'))).toBe(false);
  });

  it('show an earlier moment beside the live data, but not in its place', async () => {
    const earlier = ['-n', 'default', '--at', new Date(earlierMs).toISOString()];
    expect((await fresh.json(restore(...earlier))).document).toMatchObject({
      error: { code: 'KV_RESTORE_REFUSED', exit: 6 },
    });
    const { stdout } = await fresh.command(restore(...earlier, '--as', 'before'));
    expect(stdout).toMatch(/^default +before \(new\) +lww/m);
    expect((await client.get('price', { namespace: 'before' })).text()).toBe('right');
    expect((await client.get('price')).text()).toBe('wrong');
  });
});
