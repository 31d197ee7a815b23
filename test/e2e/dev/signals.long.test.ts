import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { startNode } from '../../support/processes/real-node.js';
import { Stage, type CommandEnd } from '../../support/processes/stage.js';
import { isAlive, type StagedProcess } from '../../support/processes/staged-process.js';
import { endLocalCluster, gone, processesOf, recordedState } from './local-cluster.js';

let stage: Stage;
let dir: string;

beforeEach(() => {
  stage = new Stage();
  dir = join(stage.dir, 'dev');
});

afterEach(async () => {
  await endLocalCluster(dir);
  await stage.clear();
});

/** Waits until the local cluster is serving, and returns its process ids. */
async function serving(process: StagedProcess): Promise<readonly number[]> {
  await process.line(/serving until Ctrl-C/);
  const pids = processesOf(recordedState(dir));
  expect(pids).toHaveLength(3);
  expect(pids.every(isAlive)).toBe(true);
  return pids;
}

it('a node that starts beside a new kv dev joins by itself, and kv node join succeeds', async () => {
  await serving(stage.kv(['dev', '-n', '2', '--dir', dir]));
  const seed = recordedState(dir).nodes[0]!.listen;
  await startNode(stage, 'extra', ['--join', seed]);
  const { document } = await stage.json(['node', 'list', '-e', seed]);
  const { nodes } = document.result as { nodes: unknown[] };
  expect(nodes).toContainEqual(expect.objectContaining({ name: 'extra', membership: 'normal' }));
  for (const words of [['extra'], ['extra', '--yes', '--detach'], ['--host', 'extra', '--json']])
    expect(await stage.command(['node', 'join', ...words, '-e', seed])).toMatchObject({ code: 0 });
});

// Skip the lifecycle scripts, which would rebuild. The tests use the existing build.
const START = ['npm', 'start', '--silent', '--ignore-scripts', '--', '-n', '2'];

describe.each(['kv dev', 'npm start'] as const)('%s', (program) => {
  const start = (): StagedProcess =>
    program === 'kv dev'
      ? stage.kv(['dev', '-n', '2', '--dir', dir])
      : stage.run([...START, '--dir', dir]);

  it('prints the status and advice without a terminal, and stops all processes on SIGTERM', async () => {
    const process = start();
    const pids = await serving(process);
    // Standard output may arrive after standard error, even if it was written first.
    await expect.poll(() => process.stdout).toMatch(/^dev {2}HEALTHY {3}2 nodes: 2 up/);
    expect(process.stderr).toContain('try: npx kv put hello world');
    await expectEnd(process, { signal: 'SIGTERM', pids });
  });

  it('stops all processes on SIGINT', async () => {
    const process = start();
    const pids = await serving(process);
    await expectEnd(process, { signal: 'SIGINT', pids });
  });

  it('shows a cluster that is already running, and leaves it running', async () => {
    const first = start();
    const pids = await serving(first);
    const second = start();
    expect(await second.ended).toEqual({ code: 0, signal: null });
    expect(second.stdout).toMatch(/^dev {2}HEALTHY {3}2 nodes: 2 up/);
    expect(second.stderr).toMatch(/a local cluster is already running in .* \(process \d+\)/);
    expect(pids.every(isAlive)).toBe(true);
    await expectEnd(first, { signal: 'SIGTERM', pids });
  });

  async function expectEnd(
    process: StagedProcess,
    { signal, pids }: { signal: NodeJS.Signals; pids: readonly number[] },
  ): Promise<void> {
    process.signal(signal);
    const end = await process.ended;
    await gone(pids);
    if (program === 'npm start') return;
    expect(end).toEqual({ code: 0, signal: null });
    expect(process.stderr).toContain('the local cluster has stopped; its data is kept');
  }

  it('leaves no processes behind when it is killed', async () => {
    const process = start();
    const pids = await serving(process);
    process.signal('SIGKILL');
    expect((await process.ended).signal).toBe('SIGKILL');
    await gone(pids);
  });
});

describe('kv dev up', () => {
  const dev = (...args: readonly string[]): Promise<CommandEnd> =>
    stage.command(['dev', ...args, '--dir', dir]);

  it('keeps the cluster running after npx exits', async () => {
    const up = await stage.command(['dev', 'up', '-n', '1', '--dir', dir], {
      env: { npm_lifecycle_event: 'npx' },
    });
    expect(up.code).toBe(0);
    // These commands take long enough for the supervisor to check on its parent.
    expect((await dev('status')).stdout).toMatch(/^n1 +running /m);
    expect((await dev('status')).stdout).toMatch(/^n1 +running /m);
    await dev('down');
  });

  it('leaves only paused nodes behind when its supervisor is killed, and can start again', async () => {
    expect((await dev('up', '-n', '2')).code).toBe(0);
    const first = recordedState(dir);
    process.kill(first.pid, 'SIGKILL');
    await gone(processesOf(first));
    expect((await dev('status')).stdout).toContain('not running');

    expect((await dev('up')).code).toBe(0);
    await dev('pause', 'n2');
    const second = recordedState(dir);
    process.kill(second.pid, 'SIGKILL');
    expect(await dev('up')).toMatchObject({ code: 0, stderr: '' });
    await gone(processesOf(second));
    await dev('down');
  });
});
