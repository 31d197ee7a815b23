import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../../src/client/grpc/connect.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import {
  nodeArguments,
  readyFile,
  spawnNode,
  whenReady,
} from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

let stage: Stage;

beforeEach(() => {
  stage = new Stage();
});

afterEach(() => stage.clear());

/** Returns the variables of a unit, with a stand-in for systemd's tool that records each notice. */
function unit(name: string): { readonly env: NodeJS.ProcessEnv } {
  // It takes the ready file as its socket, and marks a notice that comes before that file.
  const tool =
    '#!/bin/sh\n{ [ -e "$NOTIFY_SOCKET" ] || echo early; echo "$@"; } >> "$NOTIFY_SOCKET.told"\n';
  const file = join(stage.dir, 'systemd-notify');
  if (!existsSync(file)) writeFileSync(file, tool, { mode: 0o755 });
  writeFileSync(`${readyFile(stage, name)}.told`, '');
  return { env: { PATH: stage.dir, NOTIFY_SOCKET: readyFile(stage, name) } };
}

const notices = (name: string): string => readFileSync(`${readyFile(stage, name)}.told`, 'utf8');

async function expectOneNotice(name: string): Promise<void> {
  await expect.poll(() => notices(name), { timeout: 60_000 }).toContain('--ready');
  expect(notices(name)).toBe('--ready\n');
}

it('a peer writes to a restarted node as soon as its ready file appears', async () => {
  const cluster = await RealCluster.start(stage, 2);
  const kv = await connect(cluster.node('n1').ready.listen, { failFast: true });
  onTestFinished(() => kv.close());
  await kv.put('k', 'before');
  const { ready, process } = cluster.node('n2');
  process.signal('SIGTERM');
  await process.ended;
  await cluster.startNode('n2', ['--peer-listen', ready.peer]);
  expect((await kv.describe()).nodes.map(({ liveness }) => liveness)).toEqual(['up', 'up']);
  expect((await kv.put('k', 'after', { level: 'all' })).acks).toContain('n2');
});

it('a node that restarts under load warms up before it writes its ready file and notifies systemd', async () => {
  const cluster = await RealCluster.start(stage, 3);
  const kv = await connect(cluster.node('n1').ready.listen);
  const stopping = new AbortController();
  const writers = Array.from({ length: 16 }, async (_, i) => {
    while (!stopping.signal.aborted) await kv.put(`k${i}`, 'v', { timeoutMs: 60_000 });
  });
  const written = Promise.all(writers);
  // After a failed assertion, the close fails the writes in flight.
  written.catch(() => undefined);
  onTestFinished(() => kv.close());
  const { ready } = cluster.node('n2');
  const addresses = ['--peer-listen', ready.peer, '--http-listen', ready.http];
  let { process } = cluster.node('n2');
  /** A start that no write reaches in time does not warm up, so this may take several. */
  const restartUntilWarming = async (): Promise<void> => {
    for (let starts = 0; starts < 10; starts++) {
      process.signal('SIGTERM');
      await process.ended;
      process = spawnNode(stage, 'n2', { flags: [...addresses, '--warm-up', '5m'], ...unit('n2') });
      await process.line(/serving clients on/);
      const reply = await fetch(`http://${ready.http}/readyz?data`);
      if ((await reply.text()).includes('warming up')) return;
      // This start's notice must not be taken for that of the next.
      await expectOneNotice('n2');
    }
    throw new Error('no start warmed up');
  };

  await restartUntilWarming();
  process.signal('SIGTERM');
  expect(await process.ended).toMatchObject({ code: 0 });
  expect(existsSync(readyFile(stage, 'n2'))).toBe(false);
  expect(notices('n2')).toBe('');

  await restartUntilWarming();
  expect((await fetch(`http://${ready.http}/readyz`)).status).toBe(200);
  expect(existsSync(readyFile(stage, 'n2'))).toBe(false);
  expect(notices('n2')).toBe('');
  stopping.abort();
  await written;
  await whenReady(stage, 'n2', process);
  await process.line(/warmed up in/);
  await expectOneNotice('n2');
  expect((await fetch(`http://${ready.http}/readyz?data`)).status).toBe(200);
});

it('a node and a router notify systemd once they are ready', async () => {
  const node = await whenReady(
    stage,
    'n1',
    stage.kv(nodeArguments(stage, 'n1', ['--init']), unit('n1')),
  );
  const flags = ['--listen', '127.0.0.1:0', '--ready-file', readyFile(stage, 'r1')];
  stage.kv(['router', '--join', node.ready.listen, ...flags], unit('r1'));
  for (const name of ['n1', 'r1']) await expectOneNotice(name);
});
