import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { KvError } from '../../../src/core/errors.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

const BANK = { namespace: 'bank' } as const;
const SLOW = { timeout: 60_000 } as const;
/** More than one page. */
const ACCOUNTS = Array.from({ length: 2_500 }, (_, i) => `a${i}`);
const BUSY = ACCOUNTS.slice(0, 100);
const stage = new Stage();
let source: RealCluster;
let other: string;
let client: KvClient;
let transfers = 0;
let isOver = false;
let paying: Promise<unknown>;

const run = (line: string, endpoints = source.endpoints()) =>
  stage.command([...line.split(' '), '-e', endpoints], { cwd: stage.dir });

async function kv(line: string, endpoints?: string): Promise<string> {
  const end = await run(line, endpoints);
  expect(end).toMatchObject({ code: 0 });
  return end.stdout;
}

async function resultOf<T>(line: string, endpoints?: string): Promise<T> {
  return (JSON.parse(await kv(`${line} --json`, endpoints)) as { result: T }).result;
}

function totalOf(json: string): { readonly keys: number; readonly sum: number } {
  const values = [...json.matchAll(/"value": ?"(.*?)"/g)].map(([, value]) => value);
  return { keys: values.length, sum: values.reduce((sum, value) => sum + Number(value), 0) };
}

const WHOLE = { keys: ACCOUNTS.length, sum: 0 };
const listed = async () =>
  (await resultOf<{ snapshots: { id: string; keptBytes: number }[] }>('job list')).snapshots;

async function pay(): Promise<void> {
  while (!isOver) {
    const amount = ++transfers;
    const writes = [
      { kind: 'add', key: BUSY[amount % 50]!, amount: -amount },
      { kind: 'add', key: BUSY[50 + (amount % 47)]!, amount },
    ] as const;
    await client
      .transact({ writes }, BANK)
      .catch((error: unknown) => expect(error).toBeInstanceOf(KvError));
  }
}

beforeAll(async () => {
  const targets = new RealCluster(stage);
  const started = targets.startNode('other', ['--init']);
  source = await RealCluster.start(stage, 1);
  other = (await started).ready.listen;
  client = source.client();
  await kv('namespace create bank --mode serial --changes 1h');
  await kv('namespace create bank --mode serial', other);
  await client.putMany(
    ACCOUNTS.map((key) => [key, '0']),
    BANK,
  );
  paying = Promise.all([pay(), pay(), pay()]);
});

afterAll(async () => {
  isOver = true;
  await stage.clear();
  await Promise.all([client.close(), paying]);
});

describe('beside transfers,', () => {
  it('an export is one moment, and names it', async () => {
    const { moment } = await resultOf<{ moment: string }>('export -n bank -o bank.jsonl');
    expect(totalOf(readFileSync(join(stage.dir, 'bank.jsonl'), 'utf8'))).toEqual(WHOLE);
    expect(Date.parse(moment)).toBeGreaterThan(0);
    expect((await run('export -n bank -c one')).stderr).toContain('KV_LEVEL_NOT_HERE');
    await expect.poll(listed, SLOW).toEqual([]);
  });

  it('a scan with --snapshot, several keys and a batch are one moment', async () => {
    expect(totalOf(await kv('scan -n bank --snapshot -o ndjson'))).toEqual(WHOLE);
    const some = await kv(`get -n bank ${BUSY.join(' ')} --json`);
    expect(totalOf(some)).toEqual({ keys: BUSY.length, sum: 0 });
    writeFileSync(
      join(stage.dir, 'keys.txt'),
      [...BUSY.slice(0, 50), ...ACCOUNTS.slice(50).toReversed()].join('\n'),
    );
    expect(totalOf(await kv('get -n bank --batch keys.txt'))).toEqual(WHOLE);
  });

  it.each(['a0 a1 --trace', 'a0 a1 -v', 'a0 a1 --max-stale 1s', '--batch two.txt --trace'])(
    'kv get %s warns that it is not one moment',
    async (words) => {
      writeFileSync(join(stage.dir, 'two.txt'), 'a0\na1\n');
      const { code, stdout, stderr } = await run(`get -n bank ${words}`);
      expect([code, stderr]).toEqual([0, expect.stringContaining('not one moment')]);
      expect(stdout.includes('"trace"')).toBe(words.startsWith('--batch'));
    },
  );

  it('workers and a continued scan keep the moment of their token, or refuse', async () => {
    expect(await run('export -n bank --worker 1/2')).toMatchObject({ code: 2, stdout: '' });
    const token = (await kv('snapshot open -n bank')).trim();
    const at = `-n bank --snapshot-token ${token}`;
    const shares = [await kv(`export ${at} --worker 1/2`), await kv(`export ${at} --worker 2/2`)];
    expect(totalOf(shares.join(''))).toEqual(WHOLE);
    const start = await kv(`scan ${at} --limit 1200 -o ndjson`);
    const [, cursor] = /"cursor":"(.*?)"/.exec(start) ?? [];
    expect(totalOf(start + (await kv(`scan ${at} --cursor ${cursor} -o ndjson`)))).toEqual(WHOLE);
    expect(await run(`scan -n bank --snapshot --cursor ${cursor}`)).toMatchObject({ code: 2 });
    await kv(`snapshot close -n bank ${token}`);
    expect((await run(`export ${at} -o late.jsonl`)).code).not.toBe(0);
    expect(existsSync(join(stage.dir, 'late.jsonl'))).toBe(false);
  });

  it('an export whose reader waits keeps its snapshot until an operator ends it', async () => {
    const large = ACCOUNTS.slice(0, 12).map(
      (key) => [`large ${key}`, '0'.repeat(500_000)] as const,
    );
    await kv('namespace create files --mode serial');
    await client.putMany(large, { namespace: 'files' });
    const token = (await kv('snapshot open -n files --lease 8s')).trim();
    const words = `export -n files --snapshot-token ${token} -e ${source.endpoints()}`.split(' ');
    const child = spawn(process.execPath, [join(ROOT, 'bin/run.js'), ...words]);
    const ended = Promise.all([once(child, 'exit'), text(child.stderr)]);
    await once(child.stdout, 'readable');
    await client.putMany(large, { namespace: 'files' });
    await expect
      .poll(listed, SLOW)
      .toMatchObject([
        { namespace: 'files', ageMs: expect.toSatisfy((ms) => ms > 12_000) as number },
      ]);
    const [{ id, keptBytes } = { id: '', keptBytes: 0 }] = await listed();
    expect(keptBytes).toBeGreaterThan(1_000_000);
    expect(await kv('job list')).toMatch(new RegExp(`^no running jobs\n[^]*${id} +files .* MiB`));
    expect(await kv(`job cancel ${id}`)).toContain('cancelled');
    child.stdout.resume();
    const [, stderr] = await ended;
    expect([child.exitCode === 0, stderr]).toEqual([
      false,
      expect.stringMatching(/operator[^]*incomplete/),
    ]);
  });

  it('no mend copies a partial copy back, until it is accepted', async () => {
    await kv('namespace create half --mode serial', other);
    await kv('namespace create lost --mode serial');
    await kv(
      `mirror -n bank --to ${other} --to-namespace half --cursor-file half.cursor --worker 1/2 --no-ids`,
    );
    await expect.poll(() => kv('namespace show half', other), SLOW).toContain('partial');
    expect((await run('export -n half', other)).stderr).toContain('partial copy');
    const back = `mirror -n half --to ${source.endpoints()} --to-namespace lost --mend --no-ids`;
    expect(await run(back, other)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('accept-copy') as string,
    });
    expect(await kv('scan -n lost --count')).toBe('0\n');
    await kv('namespace accept-copy half', other);
    await kv(back, other);
    await expect.poll(() => kv('namespace list', other), SLOW).not.toContain('partial');
  });

  it('a mirror leaves a whole copy when its source is killed', async () => {
    const line = `mirror -n bank --to ${other} --cursor-file bank.cursor -f -e ${source.endpoints()}`;
    const mirror = stage.kv(line.split(' '), { cwd: stage.dir });
    await expect.poll(() => mirror.stderr, SLOW).toMatch(/partial copy[^]*is whole[^]*caught up/);
    const goal = transfers + 500;
    await expect.poll(() => transfers, SLOW).toBeGreaterThan(goal);
    await source.node('n1').process.kill();
    isOver = true;
    await expect.poll(() => mirror.stderr, SLOW).toContain('retrying');
    await mirror.kill();
    const copy = await run('export -n bank', other);
    expect([totalOf(copy.stdout), copy.stderr]).toEqual([
      WHOLE,
      expect.not.stringContaining('partial'),
    ]);
  });
});
