import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import { textOf } from '../../support/docs/pages.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT, type StagedProcess } from '../../support/processes/staged-process.js';
import { endLocalCluster, recordedState } from './local-cluster.js';

/** What differs from run to run. Everything else, including counts, must be as on the page. */
const VARYING: Readonly<Record<string, RegExp>> = {
  TIME: /\d{4}-\d\d-\d\d [\d:.]+Z/g,
  ID: /\b[\da-f]{8,}-[\da-f-]+|\b(?:p-|epoch )\d+/g,
  ADDRESS: /127\.0\.0\.1:\d+/g,
  DURATION: /\b(?:[\d.]+(?:ms|s|m|h))+\b/g,
  SIZE: /[\d.]+ (?:[KMGTP]i)?B\b/g,
  // Tokens are random, so a quarter of three replicas is not always 75.0 %.
  SHARE: /\b7[45]\.\d%/g,
  NODES: /(?<=by|primary|replica)(?: n\d)+|^ n\d(?= up)/gm,
};

/** These change nothing, and the reader waits a moment for the state that they show. */
const VIEW = /^kv (?:status|hints list|ring owners)|--dry-run/;

const steps = [...textOf('docs/tutorial.md').matchAll(/^\$ (.*)\n([^]*?)(?=^\$ |^```)/gm)];
const stage = new Stage();
const devDir = join(stage.dir, 'kv/dev');
const addedLog = join(stage.dir, 'kv-tutorial/n4.log');

afterAll(async () => {
  await endLocalCluster(devDir);
  await stage.clear();
});

function normalise(output: string): string {
  return Object.entries(VARYING).reduce(
    (text, [name, pattern]) => text.replace(pattern, name),
    `${output.trimEnd()}\n`.replace(/ +/g, ' '),
  );
}

/** A line `...` stands for any number of lines. */
function patternOf(shown: string): RegExp {
  const parts = normalise(shown)
    .split(/^\.\.\.\n/m)
    .map((part) => part.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&'));
  return new RegExp(`^${parts.join('(?:.*\n)*')}$`);
}

function start(command: string): StagedProcess {
  const endpoint = recordedState(devDir).nodes[0]?.listen ?? '';
  const env = { PATH: `${stage.dir}/bin:${process.env['PATH'] ?? ''}`, KV_ENDPOINTS: endpoint };
  const script = `exec 2>&1; exec ${command.replace('127.0.0.1:7401', endpoint)}`;
  return stage.run(['bash', '-c', script], { env, cwd: stage.dir });
}

async function check(command: string, shown: string): Promise<void> {
  const shell = start(command);
  const { code } = await shell.ended;
  const log = existsSync(addedLog) ? readFileSync(addedLog, 'utf8').slice(-600) : '';
  const transcript = `$ ${command}\n${shell.stdout}${log}`;
  expect(normalise(shell.stdout), transcript).toMatch(patternOf(shown));
  expect(code, transcript).toBe(Number(/# exits with (\d+)/.exec(command)?.[1] ?? 0));
}

it('each command of the tutorial prints what the page shows', async () => {
  mkdirSync(join(stage.dir, 'bin'));
  symlinkSync(join(ROOT, 'bin/run.js'), join(stage.dir, 'bin/kv'));
  expect(await stage.command(['dev', 'up', '--fresh'])).toMatchObject({ code: 0 });

  let addedNode: StagedProcess | undefined;
  for (const [, command = '', shown = ''] of steps) {
    if (command.endsWith('&')) addedNode = start(command.slice(0, -1));
    else if (VIEW.test(command))
      await vi.waitFor(() => check(command, shown), { timeout: 60_000, interval: 1000 });
    else await check(command, shown);
  }
  expect(await addedNode?.ended).toEqual({ code: 0, signal: null });
}, 360_000);
