import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, afterEach, beforeEach, describe, expect, it } from 'vitest';
import { startKv } from '../../support/processes/kv-process.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

const stage = new WarmStage();
afterAll(() => stage.clear());

const SHORT = ['--nodes', '3', '--clients', '2', '--minutes', '0.5'];

interface Document {
  readonly result: {
    readonly seed: number;
    readonly traceHash: string;
    readonly seeds: number;
    readonly found: number;
    readonly runs: readonly { readonly seed: number; readonly traceHash: string }[];
    readonly operations: { readonly total: number };
    readonly seedsPerSecond: number;
    readonly virtualToReal: number;
  };
}

let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'kv-sim-'));
});

afterEach(async () => {
  await rm(folder, { recursive: true, force: true });
});

/** Runs in a reused process, which has compiled the simulator already. */
const kv = (args: readonly string[]) => stage.command(args);

async function document(...args: readonly string[]): Promise<Document['result']> {
  const run = await kv(['sim', 'run', ...SHORT, '--json', ...args]);
  expect(run.code).toBe(0);
  return (JSON.parse(run.stdout) as Document).result;
}

describe('kv sim run', () => {
  it('produces the same trace for a seed in any process', async () => {
    const first = await document('--seed', '42');
    const fresh = await stage.fresh(['sim', 'run', ...SHORT, '--json', '--seed', '42']);
    const second = (JSON.parse(fresh.stdout) as Document).result;
    expect(first.traceHash).toMatch(/^[0-9a-f]{16}$/);
    expect(second.traceHash).toBe(first.traceHash);
    expect(first).toMatchObject({ seed: 42, seeds: 1, found: 0 });
    expect(first.operations.total).toBeGreaterThan(20);
    expect(first.seedsPerSecond).toBeGreaterThan(0);
    expect(first.virtualToReal).toBeGreaterThan(1);
  });

  it('runs a range of seeds, each with a different trace', async () => {
    const { runs, seeds } = await document('--seeds', '7..9', '--jobs', '1');
    expect(runs.map(({ seed }) => seed)).toEqual([7, 8, 9]);
    expect(new Set(runs.map(({ traceHash }) => traceHash)).size).toBe(3);
    expect(seeds).toBe(3);
  });

  it('produces the same results with one job or two', async () => {
    const { runs: alone } = await document('--seeds', '7..10', '--jobs', '1');
    const { runs: atOnce, ...rest } = await document('--seeds', '7..10', '--jobs', '2');
    expect(atOnce).toEqual(alone);
    expect(rest).toMatchObject({ jobs: 2 });
  });

  it.each(['1', '2'])('reports where to resume after an interrupt with --jobs %s', async (jobs) => {
    const range = ['--seeds', '1..1000', '--jobs', jobs];
    const child = startKv(['sim', 'run', ...SHORT, '-o', 'ndjson', ...range]);
    child.stdout.once('data', () => child.kill('SIGINT'));
    const [notes] = await Promise.all([text(child.stderr), once(child, 'exit')]);
    const [, done, next] = /after (\d+) of 1000 .* continue with --seeds (\d+)/.exec(notes) ?? [];
    expect(child.exitCode).toBe(130);
    expect(Number(done)).toBeGreaterThan(0);
    expect(Number(next)).toBe(Number(done) + 1);
  });

  it('prints a document per seed and a summary with -o ndjson', async () => {
    const run = await kv(['sim', 'run', ...SHORT, '-o', 'ndjson', '--seeds', '7..8']);
    const lines = run.stdout.trimEnd().split('\n');
    const results = lines.map((line) => (JSON.parse(line) as Document).result);
    expect(results).toMatchObject([
      { seed: 7, violations: 0 },
      { seed: 8, violations: 0 },
      { seeds: 2, runs: [{ seed: 7 }, { seed: 8 }] },
    ]);
  });

  it('prints the shape that --dcs random chose, with which the seed runs the same', async () => {
    const seed = ['sim', 'run', '--seed', '3', '--minutes', '0.1'];
    const { stdout } = await kv([...seed, '--dcs', 'random']);
    const [, nodes = '', dcs = ''] = /(\d) nodes in ([23]) data centres/.exec(stdout) ?? [];
    const again = await kv([...seed, '--nodes', nodes, '--dcs', dcs]);
    expect(again.stdout.split('\n').slice(0, 2)).toEqual(stdout.split('\n').slice(0, 2));
  });

  it('runs a scenario file', async () => {
    const file = join(folder, 'one-crash.txt');
    await writeFile(file, 'nodes 3\nclients 2\nminutes 1\n\nat 12s crash n2 for 5s\n');
    const run = await kv(['sim', 'run', '--seed', '1', '--faults', file]);
    expect(run.stdout).toContain('no rule broken');
    expect(run.stdout).toMatch(/faults +crash 1/);
    expect(run.code).toBe(0);
  });

  it.each([
    [['--seed', 'x'], /--seed takes whole numbers from 0 to 4294967295, such as 42, not "x"/],
    [['--seeds', '9..1'], /--seeds ends before it starts: 9\.\.1/],
    [['--seeds', '5'], /--seeds takes a range such as 1\.\.100, not "5"/],
    [['--seed', '1', '--seeds', '1..2'], /cannot be used together/],
    [['--nodes', '2'], /--nodes takes a number from 3 to 500, not "2"/],
    [['--dcs', 'two'], /--dcs takes a whole number from 1 to 5, or random, not "two"/],
    [['--dcs', '3', '--nodes', '5'], /3 data centres need at least 6 nodes, not 5/],
    [['--dcs', 'random', '--nodes', '5'], /cannot be used with --nodes/],
    [['--dcs', '3', '--faults', 'test/scenarios/cut-data-centres.txt'], /sets dcs 2; remove --dcs/],
    [['--clients', '0'], /--clients takes a number from 1 to 100, not "0"/],
    [['--jobs', '0'], /--jobs takes a number from 1 to 256, not "0"/],
    [['--minutes', 'long'], /--minutes takes a number/],
    [['--faults', 'hevay'], /did you mean heavy\?/],
    [['--faults', '.'], /"\." is a directory/],
    [['--nodes', '3.5'], /--nodes takes a whole number, not 3\.5/],
    [
      ['--faults', 'nowhere.txt'],
      /--faults takes none, light, heavy, aftermath, or a scenario file; file "nowhere\.txt" not found/,
    ],
  ])('refuses %j in one line', async (args, message) => {
    const run = await kv(['sim', 'run', ...args]);
    expect(run.code).toBe(2);
    expect(run.stderr.split('\n')[0]).toMatch(message);
    expect(run.stdout).toBe('');
  });

  it('rejects flags that exclude a machine the scenario needs', async () => {
    const file = join(folder, 'small.txt');
    await writeFile(file, 'nodes 5\nminutes 0.5\nat 5s crash n5 for 3s\n');
    const run = await kv(['sim', 'run', '--faults', file, '--nodes', '3']);
    expect(run.code).toBe(2);
    expect(run.stderr).toContain('needs n5, but the run has 3 nodes');
  });

  it('rejects an invalid scenario with the line number', async () => {
    const file = join(folder, 'bad.txt');
    await writeFile(file, 'nodes 5\nat 12s crash n9 for 5s\n');
    const run = await kv(['sim', 'run', '--faults', file]);
    expect(run.code).toBe(2);
    expect(run.stderr).toContain(`${file}: line 2: "n9" is not valid`);
  });
});
