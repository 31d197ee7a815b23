import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../../src/client/grpc/connect.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { nodeArguments, readyFile, whenReady } from '../../support/processes/real-node.js';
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
