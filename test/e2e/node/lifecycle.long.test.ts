import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { connect } from '../../../src/cli/connect.js';
import type { KvClient } from '../../../src/client/client.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import {
  nodeArguments,
  startNode,
  whenReady,
  type RealNode,
} from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

let stage: Stage;

beforeEach(() => {
  stage = new Stage();
});

afterEach(async () => {
  await stage.clear();
});

async function get(node: RealNode, path: string): Promise<{ status: number; body: string }> {
  const response = await fetch(`http://${node.ready.http}${path}`);
  return { status: response.status, body: await response.text() };
}

describe('a node process', () => {
  it('writes its addresses to the ready file and logs JSON lines', async () => {
    const node = await startNode(stage, 'n1', ['--init']);
    const ports = [node.ready.listen, node.ready.peer, node.ready.http];
    expect(new Set(ports).size).toBe(3);
    for (const address of ports) expect(address).toMatch(/^127\.0\.0\.1:\d+$/);
    expect(node.ready.pid).toBe(node.process.pid);
    const line: unknown = JSON.parse(await node.process.line(/serving clients on/));
    expect(line).toMatchObject({ node: 'n1', level: 30, listen: node.ready.listen });
  });

  it('serves only /livez, /readyz and /metrics over HTTP', async () => {
    const node = await startNode(stage, 'n1', ['--init']);
    expect(await get(node, '/livez')).toEqual({ status: 200, body: 'alive\n' });
    expect(await get(node, '/readyz')).toEqual({ status: 200, body: 'ready\n' });
    const metrics = await get(node, '/metrics');
    expect(metrics.status).toBe(200);
    for (const name of ['kv_store_batches_total', 'kv_gossip_rounds_total', 'process_cpu_seconds'])
      expect(metrics.body).toContain(`# HELP ${name}`);
    expect((await get(node, '/elsewhere')).status).toBe(404);
    const posted = await fetch(`http://${node.ready.http}/metrics`, { method: 'POST' });
    expect(posted.status).toBe(405);
  });

  it('fails /readyz?peers, but not /readyz, once most of its data centre is gone', async () => {
    const cluster = await RealCluster.start(stage, 3);
    const n1 = cluster.node('n1');
    expect((await get(n1, '/readyz?peers')).status).toBe(200);
    for (const name of ['n2', 'n3']) cluster.node(name).process.signal('SIGKILL');
    await expect
      .poll(async () => (await get(n1, '/readyz?data&peers')).status, { timeout: 30_000 })
      .toBe(503);
    expect((await get(n1, '/readyz')).status).toBe(200);
  });

  it('keeps its data across a drain, and restarts on new ports without --init', async () => {
    const first = await startNode(stage, 'n1', ['--init']);
    const put = await stage.command(['put', 'k', 'v', '-e', first.ready.listen]);
    expect(put.code).toBe(0);
    first.process.signal('SIGTERM');
    expect(await first.process.ended).toEqual({ code: 0, signal: null });
    expect(first.process.stdout).toContain('drained and stopped');

    const second = await startNode(stage, 'n1');
    expect(second.ready.nodeId).toBe(first.ready.nodeId);
    const got = await stage.command(['get', 'k', '-e', second.ready.listen]);
    expect(got).toMatchObject({ code: 0, stdout: 'v' });
  });

  it('keeps acknowledged writes when it is killed', async () => {
    const first = await startNode(stage, 'n1', ['--init']);
    await stage.command(['put', 'k', 'v', '-e', first.ready.listen]);
    await first.process.kill();
    const second = await startNode(stage, 'n1');
    const got = await stage.command(['get', 'k', '-e', second.ready.listen]);
    expect(got).toMatchObject({ code: 0, stdout: 'v' });
  });

  it('exits if its supervisor disconnects during start-up', async () => {
    const child = fork(`${ROOT}/bin/run.js`, nodeArguments(stage, 'n1', ['--init']), {
      env: { PATH: process.env['PATH'], HOME: stage.dir },
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    try {
      child.disconnect();
      expect(await once(child, 'exit', { signal: AbortSignal.timeout(30_000) })).toEqual([0, null]);
    } finally {
      child.kill('SIGKILL');
    }
  });

  it('keeps serving when its log output goes to a full disk', async () => {
    const args = nodeArguments(stage, 'n1', ['--init']);
    const command = [process.execPath, `${ROOT}/bin/run.js`, ...args];
    const full = stage.run(['sh', '-c', 'exec "$@" >/dev/full', 'sh', ...command]);
    const node = await whenReady(stage, 'n1', full);
    expect((await get(node, '/livez')).status).toBe(200);
    node.process.signal('SIGTERM');
    expect(await node.process.ended).toEqual({ code: 0, signal: null });
  });

  it('removes a stale ready file, and refuses to start if it cannot write one', async () => {
    const first = await startNode(stage, 'n1', ['--init']);
    const file = join(stage.dir, 'n1.ready');
    // A second process fails on the busy port before it touches the running node's ready file.
    const again = nodeArguments(stage, 'n1', ['--listen', first.ready.listen]);
    expect((await stage.command(again)).code).toBe(73);
    expect(existsSync(file)).toBe(true);
    await first.process.kill();

    const empty = nodeArguments(stage, 'n1', ['--data-dir', join(stage.dir, 'empty')]);
    expect((await stage.command(empty)).code).toBe(78);
    expect(existsSync(file)).toBe(false);

    const folder = nodeArguments(stage, 'n2', ['--init', '--ready-file', stage.dir]);
    const refused = await stage.command(folder);
    expect(refused).toMatchObject({ code: 78, stdout: '' });
    expect(refused.stderr).toContain(`cannot write --ready-file ${stage.dir}`);
    expect(existsSync(join(stage.dir, 'n2'))).toBe(false);
  });

  it('reloads the log level on SIGHUP, and keeps it if the file is invalid', async () => {
    const config = join(stage.dir, 'kv.toml');
    writeFileSync(config, 'log-level = "error"\n');
    const { process } = await startNode(stage, 'n1', ['--init', '--config', config]);
    expect(process.stdout).toBe('');
    writeFileSync(config, 'log-level = "info"\n');
    process.signal('SIGHUP');
    await process.line(/SIGHUP: log level info/);
    writeFileSync(config, 'log-level = "loud"\n');
    process.signal('SIGHUP');
    await process.line(/SIGHUP: settings not reloaded: .*\\"loud\\"/);
    process.signal('SIGTERM');
    await process.line(/SIGTERM: draining/);
    expect(await process.ended).toEqual({ code: 0, signal: null });
  });

  it('neither opens the debugger nor stops on SIGUSR1', async () => {
    const { process } = await startNode(stage, 'n1', ['--init']);
    process.signal('SIGUSR1');
    process.signal('SIGHUP');
    await process.line(/SIGHUP: log level/);
    process.signal('SIGTERM');
    expect(await process.ended).toEqual({ code: 0, signal: null });
    expect(process.stderr).toBe('');
  });

  it('reports why it is not ready after a store write fails, and recovers after a restart', async () => {
    // The shell limits files to 256 KiB, so writes to the store's log fail beyond that size.
    const limited = await startLimited();
    const client = clientOf(limited);
    const large = new Uint8Array(100_000).fill(120);
    let acknowledged = 0;
    let refusal: unknown;
    for (; refusal === undefined && acknowledged < 10; acknowledged++) {
      try {
        await client.put(utf8Encode(`k${acknowledged}`), large);
      } catch (error) {
        refusal = error;
      }
    }
    acknowledged -= 1;
    expect(refusal).toMatchObject({ outcome: 'unknown' });
    expect(acknowledged).toBeGreaterThan(0);
    await expect(client.put(utf8Encode('later'), large)).rejects.toMatchObject({
      code: 'KV_STORE_FAILED',
      outcome: 'not_applied',
    });
    client.close();
    await limited.process.line(
      /[Ff]ile too large.*the store failed and no longer acknowledges writes/,
    );
    const ready = await get(limited, '/readyz');
    expect(ready.status).toBe(503);
    expect(ready.body).toContain('could not write and sync');
    expect((await get(limited, '/livez')).status).toBe(200);
    limited.process.signal('SIGTERM');
    expect(await limited.process.ended).toEqual({ code: 0, signal: null });

    const healthy = await startNode(stage, 'n1');
    expect((await get(healthy, '/readyz')).status).toBe(200);
    const again = clientOf(healthy);
    for (let i = 0; i < acknowledged; i++)
      expect((await again.get(utf8Encode(`k${i}`))).value).toEqual(large);
    again.close();
  });
});

describe('a busy node that receives SIGTERM', () => {
  it('rejects new operations and waits for those in flight, but stops immediately on a second signal', async () => {
    const cluster = await RealCluster.start(stage, 3);
    const n1 = cluster.node('n1');
    const client = clientOf(n1);
    await client.put(utf8Encode('k'), utf8Encode('v'), { level: 'all' });
    for (const name of ['n2', 'n3']) cluster.node(name).process.signal('SIGSTOP');
    // A quorum write through n1 now blocks until its deadline, and the drain waits for it.
    const put = client.put(utf8Encode('k'), utf8Encode('w')).catch((error: unknown) => error);
    await holds(client, 'w');
    n1.process.signal('SIGTERM');
    await n1.process.line(/SIGTERM: draining/);
    expect(await get(n1, '/readyz')).toMatchObject({ status: 503 });
    const refused = client.put(utf8Encode('l'), utf8Encode('w'), { timeoutMs: 300 });
    // Once the client has followed the request to leave, it finds the port closed.
    await expect(refused).rejects.toMatchObject({
      code: expect.stringMatching(/^KV_(NOT_READY|UNREACHABLE)$/) as unknown,
      outcome: 'not_applied',
    });
    await insist(n1);
    expect(await n1.process.ended).toEqual({ code: 143, signal: null });
    expect(n1.process.stdout).toContain('SIGTERM again: stopping now');
    expect(n1.process.stdout).not.toContain('drained and stopped');
    expect(await put).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
    client.close();
  });
});

/** Returns a client that knows only this node. */
function clientOf(node: RealNode): KvClient {
  return connect({ endpoints: [node.client], dialTimeoutMs: undefined, timeoutMs: undefined });
}

/** A node whose files cannot grow beyond 256 KiB. */
async function startLimited(): Promise<RealNode> {
  const args = [process.execPath, `${ROOT}/bin/run.js`, ...nodeArguments(stage, 'n1', ['--init'])];
  const limited = stage.run(['sh', '-c', 'ulimit -f 512 && exec "$@"', 'sh', ...args]);
  return await whenReady(stage, 'n1', limited);
}

/**
 * Waits until the node has stored the value. By then it has also sent the write to its paused
 * peers.
 */
async function holds(client: KvClient, value: string): Promise<void> {
  for (let read = ''; read !== value;) {
    const result = await client.get(utf8Encode('k'), { level: 'one' });
    read = utf8Decode(result.value ?? new Uint8Array());
  }
}

/** Sends SIGTERM until the node exits, because signals within half a second count as one. */
async function insist({ process }: RealNode): Promise<void> {
  while (process.running) {
    process.signal('SIGTERM');
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

it.each(['node', 'router'])('a %s drains if SIGTERM comes with its ready file', async (kind) => {
  const hook = join(stage.dir, 'hook.cjs');
  writeFileSync(
    hook,
    `const fs = require('node:fs');
    const { renameSync } = fs;
    fs.renameSync = (from, to) => {
      renameSync(from, to);
      if (process.argv.includes(to)) process.kill(process.pid, 'SIGTERM');
    };`,
  );
  const router = ['router', '--listen', '127.0.0.1:0', '--ready-file', join(stage.dir, 'ready')];
  const args =
    kind === 'node'
      ? nodeArguments(stage, 'n1', ['--init'])
      : [...router, '--join', (await startNode(stage, 'n1', ['--init'])).ready.listen];
  const end = await stage.command(args, { nodeOptions: ['--require', hook] });
  expect(end).toMatchObject({ code: 0, signal: null });
});
