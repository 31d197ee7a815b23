import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { callSupervisor } from '../../../src/cli/dev/control-socket.js';
import { devPaths } from '../../../src/cli/dev/dev-dir.js';
import { Supervisor, type ClusterProbe } from '../../../src/cli/dev/supervisor.js';
import { KvError } from '../../../src/core/errors.js';
import type { NodeView } from '../../../src/core/views/node-views.js';
import { assert } from '../../../src/stdx/assert.js';
import { healthyStatus } from '../../support/views/example-views.js';

/** A stub for `kv node start` that is ready immediately and exits shortly after SIGTERM. */
const NODE = `
import { writeFileSync } from 'node:fs';
process.on('SIGTERM', () => setTimeout(() => process.exit(0), 300));
process.on('disconnect', () => process.exit(0));
writeFileSync(process.argv[process.argv.indexOf('--ready-file') + 1], '{}');
`;

let folder: string;
let dir: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'kv-dev-'));
  dir = join(folder, 'dev');
  writeFileSync(join(folder, 'node.mjs'), NODE);
});

afterEach(() => {
  rmSync(folder, { recursive: true, force: true });
});

/**
 * Returns a supervisor whose nodes never agree, so `start` blocks until `stop`. Calls `onRequest` once
 * all nodes are running.
 */
function supervisor(onRequest: () => void): Supervisor {
  return supervisorWith(
    (_endpoints, _accept, { signal }) =>
      new Promise((_resolve, reject) => {
        onRequest();
        signal.addEventListener('abort', () => {
          reject(new KvError('KV_NOT_READY', 'stopped'));
        });
      }),
  );
}

function supervisorWith(until: ClusterProbe['until']): Supervisor {
  return new Supervisor({
    dir,
    nodes: 2,
    fresh: false,
    mode: 'foreground',
    binary: join(folder, 'node.mjs'),
    probe: {
      status: () => Promise.reject(new KvError('KV_UNREACHABLE', 'no node responded')),
      until,
    },
    onDown: () => undefined,
  });
}

describe('a local cluster', () => {
  it('started twice concurrently has one supervisor, which owns the control socket', async () => {
    let running = (): void => undefined;
    const allRun = new Promise<void>((resolve) => {
      running = resolve;
    });
    const both = [supervisor(running), supervisor(running)];
    const starts = both.map((one) => one.start().catch((error: unknown) => error));

    const refusal = await Promise.race(starts);
    expect(refusal).toMatchObject({
      code: 'KV_DATA_DIR_LOCKED',
      hints: [`kv dev status --dir ${dir}`],
    });
    await allRun;
    const state = await callSupervisor(devPaths(dir).socket, { op: 'status' });
    expect(state?.nodes.map((node) => node.state)).toEqual(['running', 'running']);

    await Promise.all(both.map((one) => one.stop()));
    await Promise.all(starts);
  });

  it('is up when its own nodes are serving, even if an external member is down', async () => {
    const [up] = healthyStatus.nodes;
    assert(up !== undefined, 'a node is up');
    const named = (name: string): NodeView => ({ ...up, name });
    const away: NodeView = { ...named('n9'), liveness: 'down', report: undefined };
    const ring = { ...healthyStatus.ring, agreed: 2, asked: 2 };
    const reported: boolean[] = [];
    const one = supervisorWith((_endpoints, accept) => {
      const status = { ...healthyStatus, ring, nodes: [named('n1'), named('n2'), away] };
      reported.push(accept(status), accept({ ...status, nodes: [named('n1'), away] }));
      return Promise.resolve(status);
    });
    await one.start();
    await one.stop();
    expect(reported).toEqual([true, false]);
  });

  it('starts no node while it is stopping', async () => {
    let running = (): void => undefined;
    const allRun = new Promise<void>((resolve) => {
      running = resolve;
    });
    const one = supervisor(running);
    const start = one.start().catch((error: unknown) => error);
    await allRun;
    const { socket } = devPaths(dir);
    await callSupervisor(socket, { op: 'kill', node: 'n2' });

    const stopped = one.stop();
    await expect(callSupervisor(socket, { op: 'start', node: 'n2' })).rejects.toMatchObject({
      code: 'KV_NOT_READY',
    });
    await stopped;
    await start;
    expect(one.endpoints()).toEqual([]);
  });
});
