import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RouterFacts } from '../../../src/router/io/run-router.js';
import {
  nodeArguments,
  readyFacts,
  readyFile,
  whenReady,
  type RealNode,
} from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import type { StagedProcess } from '../../support/processes/staged-process.js';

const stage = new Stage();
afterAll(() => stage.clear());

/** Runs `kv` as a cluster worker. SIGTERM is passed on, and SIGINT disconnects the worker. */
function supervised(args: readonly string[], exec = 'bin/run.js'): StagedProcess {
  const supervisor = `
    const cluster = require('node:cluster');
    cluster.setupPrimary({ exec: ${JSON.stringify(exec)}, execArgv: [], args: ${JSON.stringify(args)} });
    const worker = cluster.fork().on('exit', (code) => process.exit(code ?? 1));
    process.on('SIGTERM', () => worker.process.kill()).on('SIGINT', () => worker.disconnect());`;
  return stage.run([process.execPath, '-e', supervisor]);
}

describe('under a supervisor that uses node:cluster', () => {
  let node: RealNode;
  beforeAll(async () => {
    node = await whenReady(stage, 'n1', supervised(nodeArguments(stage, 'n1', ['--init'])));
  });

  it.each([
    ['1', 'SIGTERM'],
    ['1', 'SIGINT'],
    ['2', 'SIGTERM'],
    ['2', 'SIGINT'],
  ] as const)('a router with %s workers serves, and drains at %s', async (workers, signal) => {
    const name = workers + signal;
    const router = supervised([
      ...['router', '--join', node.ready.listen, '--listen', '127.0.0.1:0', '--workers', workers],
      ...['--drain-delay', '1ms', '--ready-file', readyFile(stage, name)],
    ]);
    const { listen } = (await readyFacts(stage, name, router)) as RouterFacts;
    expect(await stage.command(['put', 'k', 'v', '-c', 'one', '-e', listen])).toMatchObject({
      code: 0,
    });
    router.signal(signal);
    expect(await router.ended).toMatchObject({ code: 0 });
    expect(router.stdout).toContain('drained and stopped');
  });

  it('a router logs to a supervisor that replaces `write`, as pm2 does', async () => {
    const container = join(stage.dir, 'container.cjs');
    writeFileSync(
      container,
      `process.stdout.write = (text) => require('node:fs').writeSync(1, 'collected ' + text);
      require(require('node:path').resolve('bin/run.js'));`,
    );
    const args = ['router', '--join', node.ready.listen, '--listen', '127.0.0.1:0'];
    const router = supervised([...args, '--workers', '1'], container);
    await router.line(/"level"/);
    await router.kill();
    expect(router.stdout).toMatch(/^collected \{/);
  });

  it.each(['router', 'node start', 'dev'])('kv %s exits if it cannot start', async (command) => {
    expect(await supervised([...command.split(' '), '--no-such-flag']).ended).toMatchObject({
      code: 2,
    });
  });

  it('a node drains when the supervisor is killed', async () => {
    await node.process.kill();
    expect(node.process.stdout).toContain('drained and stopped');
  });
});
