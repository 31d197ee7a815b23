import { execFileSync } from 'node:child_process';
import { closeSync, constants, existsSync, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { ReadyFacts } from '../../../src/node/io/ready-facts.js';
import {
  nodeArguments,
  readyFile,
  startNode,
  whenReady,
} from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import type { StagedProcess } from '../../support/processes/staged-process.js';
import { TerminalSession } from '../../support/processes/terminal-session.js';

const KV = [process.execPath, 'bin/run.js'];
const WAIT_MS = 30_000;
let stage: Stage;

beforeEach(() => void (stage = new Stage()));
afterEach(() => stage.clear());

/** Each returns a redirection of standard output. */
const OUTPUTS = {
  'a full pipe': (): string => {
    const path = fifo();
    const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
    onTestFinished(() => closeSync(fd));
    writeSync(fd, Buffer.alloc(4 << 20));
    return `>${path}`;
  },
  'a closed pipe': (): string => {
    const path = fifo();
    return `3<>${path} >${path} 3<&-`;
  },
  'a full device': (): string => '>/dev/full',
};

function fifo(): string {
  const path = join(stage.dir, 'pipe');
  execFileSync('mkfifo', [path]);
  return path;
}

function run(redirection: string, args: readonly string[]): StagedProcess {
  return stage.run(['sh', '-c', `exec "$@" ${redirection} 2>&1`, 'sh', ...KV, ...args]);
}

describe.each(Object.entries(OUTPUTS))('with its output on %s', (kind, output) => {
  async function expectServing(name: string, args: readonly string[]): Promise<void> {
    const { ready, process } = await whenReady(stage, name, run(output(), args));
    const metrics = await (await fetch(`http://${ready.http}/metrics`)).text();
    const dropped = [...metrics.matchAll(/^kv_output_dropped_lines_total (\d+)/gm)];
    expect(dropped.map(([, count]) => count !== '0')).toEqual([kind === 'a closed pipe']);
    process.signal('SIGTERM');
    expect(await process.ended).toMatchObject({ code: 0 });
  }

  it('a node and its SIGTERM work', async () => {
    await expectServing('n1', nodeArguments(stage, 'n1', ['--init']));
  });

  it('a router with workers and its SIGTERM work', async () => {
    const { ready } = await startNode(stage, 'n1', ['--init']);
    const flags = '--listen 127.0.0.1:0 --workers 2 --drain-delay 0s --log-format pretty'.split(
      ' ',
    );
    await expectServing('r', [
      'router',
      '--join',
      ready.listen,
      '--ready-file',
      readyFile(stage, 'r'),
      ...flags,
    ]);
  });
});

it('a node serves while its terminal is stopped, and then shows what it logged', async () => {
  const command = [...KV, ...nodeArguments(stage, 'n1', ['--init'])].join(' ');
  const terminal = new TerminalSession(`stty -ixany; echo waiting; read -r _; ${command}`);
  onTestFinished(() => terminal.end());
  await terminal.see('waiting');
  terminal.type('\x13\n');
  await vi.waitUntil(() => existsSync(readyFile(stage, 'n1')), WAIT_MS);
  const { http, pid } = JSON.parse(readFileSync(readyFile(stage, 'n1'), 'utf8')) as ReadyFacts;
  onTestFinished(() => void process.kill(pid, 'SIGKILL'));
  expect((await fetch(`http://${http}/readyz`)).status).toBe(200);
  expect(terminal.output).not.toContain('serving clients');
  terminal.type('\x11');
  await terminal.see('serving clients');
});

it('the error of a refused start reaches a log file before the exit', async () => {
  const file = join(stage.dir, 'log');
  await run(`>${file}`, nodeArguments(stage, 'n1', [])).ended;
  expect(readFileSync(file, 'utf8')).toContain('--init');
});
