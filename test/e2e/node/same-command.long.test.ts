import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  nodeArguments,
  spawnNode,
  startNode,
  whenReady,
} from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

/** Runs a program as PID 1 in its own namespace, as in a container. */
const CONTAINER = ['unshare', '--user', '--map-root-user', '--pid', '--fork', '--kill-child'];
const canBeFirstProcess = spawnSync(CONTAINER[0]!, [...CONTAINER.slice(1), 'true']).status === 0;

let stage: Stage;

beforeEach(() => {
  stage = new Stage();
});

afterEach(async () => {
  await stage.clear();
});

describe('a node that is always started with --init, as by a unit file', () => {
  it('rejoins its cluster with its data and logs the restart', async () => {
    const first = await startNode(stage, 'n1', ['--init', '--cluster-name', 'shop']);
    expect((await stage.command(['put', 'k', 'v', '-e', first.ready.listen])).code).toBe(0);
    await first.process.kill();
    const second = await startNode(stage, 'n1', ['--init', '--cluster-name', 'shop']);
    expect(second.ready).toMatchObject({
      clusterId: first.ready.clusterId,
      nodeId: first.ready.nodeId,
    });
    await second.process.line(
      new RegExp(`restarting n1 in cluster shop \\(${first.ready.clusterId}\\)`),
    );
    const got = await stage.command(['get', 'k', '-e', second.ready.listen]);
    expect(got).toMatchObject({ code: 0, stdout: 'v' });
  });

  it('also rejoins when init comes from the file or a variable', async () => {
    const first = await startNode(stage, 'n1', ['--init']);
    await first.process.kill();
    const file = join(stage.dir, 'kv.toml');
    writeFileSync(file, 'init = true\n');
    const second = await startNode(stage, 'n1', ['--config', file]);
    await second.process.kill();
    const process = stage.kv(nodeArguments(stage, 'n1', []), { env: { KV_NODE_INIT: 'true' } });
    await process.line(/restarting n1 in cluster kv/);
    expect(second.ready.clusterId).toBe(first.ready.clusterId);
  });
});

describe('three nodes that are started with the same --init --join', () => {
  let addresses: readonly string[];

  beforeEach(async () => {
    addresses = await freeAddresses(3);
  });

  const commandOf = (i: number): readonly string[] => [
    ...['--init', '--join', addresses.join(), '--listen', addresses[i - 1]!],
    ...['--peer-listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0'],
  ];

  it('create one cluster and rejoin it, and never create a second after one loses its directory', async () => {
    const late = [2, 3].map((i) => ({ i, process: spawnNode(stage, `n${i}`, commandOf(i)) }));
    await late[0]!.process.line(/waiting for /);
    const n1 = await startNode(stage, 'n1', commandOf(1));
    const others = await Promise.all(
      late.map(({ i, process }) => whenReady(stage, `n${i}`, process)),
    );
    const { clusterId } = n1.ready;
    expect(others.map(({ ready }) => ready.clusterId)).toEqual([clusterId, clusterId]);

    await Promise.all([n1, ...others].map(({ process }) => process.kill()));
    rmSync(join(stage.dir, 'n1'), { recursive: true });
    const lost = spawnNode(stage, 'n1', commandOf(1));
    await lost.line(/waiting for /);
    const back = await Promise.all([2, 3].map((i) => startNode(stage, `n${i}`, commandOf(i))));
    expect(back.map(({ ready }) => ready.clusterId)).toEqual([clusterId, clusterId]);
    await lost.line(/kv node replace n1 --with n1/);
    expect(lost.stdout + lost.stderr).toContain('n1 is already a member');
    await lost.kill();
  });

  it('can be stopped while they wait, even in a container', async () => {
    const node = [process.execPath, join(ROOT, 'bin/run.js')];
    const args = nodeArguments(stage, 'n2', commandOf(2));
    const waiting = stage.run([...(canBeFirstProcess ? CONTAINER : []), ...node, ...args]);
    await waiting.line(/waiting for /);
    process.kill(canBeFirstProcess ? firstChildOf(waiting.pid) : waiting.pid, 'SIGTERM');
    expect(await waiting.ended).toMatchObject({ code: canBeFirstProcess ? 143 : null });
  });
});

function firstChildOf(pid: number): number {
  return Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ')[0]);
}

/** Returns distinct loopback addresses that were free a moment ago. */
async function freeAddresses(count: number): Promise<readonly string[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  // A server that listens on TCP has an AddressInfo.
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports.map((port) => `127.0.0.1:${port}`);
}
