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

it('a node that restarts under load warms up before it writes its ready file', async () => {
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
      process = spawnNode(stage, 'n2', [...addresses, '--warm-up', '5m']);
      await process.line(/serving clients on/);
      const reply = await fetch(`http://${ready.http}/readyz?data`);
      if ((await reply.text()).includes('warming up')) return;
    }
    throw new Error('no start warmed up');
  };

  await restartUntilWarming();
  process.signal('SIGTERM');
  expect(await process.ended).toMatchObject({ code: 0 });
  expect(existsSync(readyFile(stage, 'n2'))).toBe(false);

  await restartUntilWarming();
  expect((await fetch(`http://${ready.http}/readyz`)).status).toBe(200);
  expect(existsSync(readyFile(stage, 'n2'))).toBe(false);
  stopping.abort();
  await written;
  await whenReady(stage, 'n2', process);
  await process.line(/warmed up in/);
  expect((await fetch(`http://${ready.http}/readyz?data`)).status).toBe(200);
});

it('a node and a router notify systemd once they are ready', async () => {
  // The stand-in for systemd's tool takes the ready file as its socket.
  const tool = '#!/bin/sh\n[ -e "$NOTIFY_SOCKET" ] && echo "$@" >> "$NOTIFY_SOCKET.told"\n';
  writeFileSync(join(stage.dir, 'systemd-notify'), tool, { mode: 0o755 });
  const unit = (name: string) => ({
    env: { PATH: stage.dir, NOTIFY_SOCKET: readyFile(stage, name) },
  });
  const node = await whenReady(
    stage,
    'n1',
    stage.kv(nodeArguments(stage, 'n1', ['--init']), unit('n1')),
  );
  const flags = ['--listen', '127.0.0.1:0', '--ready-file', readyFile(stage, 'r1')];
  stage.kv(['router', '--join', node.ready.listen, ...flags], unit('r1'));
  for (const name of ['n1', 'r1']) {
    const file = `${readyFile(stage, name)}.told`;
    await expect
      .poll(() => existsSync(file) && readFileSync(file, 'utf8'), { timeout: 60_000 })
      .toBe('--ready\n');
  }
});
