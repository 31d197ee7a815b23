import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

const bench = fileURLToPath(new URL('../../bench/sustained.ts', import.meta.url));
const SMALL = '--cache 1MiB --data 4MiB --max-disk 64MiB --write-buffer 1MiB --max-file-size 1MiB';

interface Report {
  readonly rows: readonly { readonly minute: number; readonly puts: number }[];
  readonly all: { readonly puts: number };
  readonly windows: readonly { readonly rate: number }[];
  readonly facts: Readonly<Record<string, string>>;
}

/** Parses the output of a run with --json. Each test asserts the fields that it uses. */
const reportOf = (text: string): Report => JSON.parse(text) as Report;

describe('the sustained-load benchmark', () => {
  let folder: string;
  const children: ChildProcess[] = [];

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'kv-bench-test-'));
  });

  afterEach(async () => {
    for (const child of children.splice(0)) child.kill('SIGKILL');
    await rm(folder, { recursive: true, force: true });
  });

  const start = (words: string) => {
    const args = ['--import', 'tsx', bench, ...SMALL.split(' '), ...words.split(' ')];
    const child = spawn(process.execPath, args, { env: { ...process.env, TMPDIR: folder } });
    children.push(child);
    const output = { out: '', err: '' };
    child.stdout.on('data', (data: Buffer) => (output.out += data.toString()));
    child.stderr.on('data', (data: Buffer) => (output.err += data.toString()));
    return { child, output, closed: once(child, 'close') };
  };
  /** Lists the files that the benchmark left behind, ignoring the tsx cache. */
  const left = async (): Promise<string[]> =>
    (await readdir(folder)).filter((name) => name.startsWith('kv-bench'));

  it('reports latencies, stalls and levels after a second, and cleans up', async () => {
    const { output, closed } = start('--minutes 0.02 --rate 50 --json');
    expect(await closed).toEqual([0, null]);
    const { all, facts, rows } = reportOf(output.out);
    expect(all.puts).toBeGreaterThan(10);
    expect(rows[0]).toMatchObject({ minute: 1, puts: all.puts });
    expect(facts).toMatchObject({ rate: '50/s, fixed' });
    expect(facts['levels']).toMatch(/\d: \d+ files/);
    expect(await left()).toEqual([]);
  });

  it('searches for a rate when none is given', async () => {
    const { output, closed } = start('--minutes 0.1 --json');
    expect(await closed).toEqual([0, null]);
    const { windows, facts } = reportOf(output.out);
    expect(windows[0]).toMatchObject({ rate: 100, held: false });
    expect(facts['rate']).toMatch(/held for|too short for the search/);
  });

  it('stops on a signal, reports partial results and cleans up', async () => {
    const { child, output, closed } = start('--minutes 30 --rate 50');
    await once(child.stderr, 'data');
    child.kill('SIGINT');
    expect(await closed).toEqual([130, null]);
    expect(output.out).toContain('ended early: SIGINT');
    expect(await left()).toEqual([]);
  });
});
