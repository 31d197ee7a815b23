import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { spawnNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import type { StagedProcess } from '../../support/processes/staged-process.js';

let stage: Stage;
let cluster: RealCluster;

beforeAll(async () => {
  stage = new Stage();
  cluster = await RealCluster.start(stage, 3);
  const put = await stage.command(['put', 'k', 'v', '-c', 'all', '-e', cluster.endpoints()]);
  expect(put.code).toBe(0);
});

afterAll(async () => {
  await stage.clear();
});

const data = (name: string): string => join(stage.dir, name);

/** Replaces the data directory of n3 with an image. */
function putBack(image: string): void {
  rmSync(data('n3'), { recursive: true });
  cpSync(data(image), data('n3'), { recursive: true });
}

/** Expects the process to exit with a configuration error and to print `code`. */
async function expectEnd(process: StagedProcess, code: string): Promise<void> {
  expect(await process.ended).toEqual({ code: 78, signal: null });
  expect(process.stderr).toContain(code);
  expect(process.stderr).toMatch(/^ {2}next /m);
}

describe('two processes on copies of one data directory', () => {
  it('leave only the one that started first', async () => {
    const { process } = cluster.node('n3');
    process.signal('SIGTERM');
    await process.ended;
    cpSync(data('n3'), data('n3-copy'), { recursive: true });
    await cluster.startNode('n3');
    await cluster.settled();
    const copy = spawnNode(stage, 'n3', ['--data-dir', data('n3-copy')]);
    await expectEnd(copy, 'KV_CLONE');

    const put = await stage.json(['put', 'k', 'w', '-c', 'all', '-e', cluster.endpoints()]);
    const { acks } = put.document.result as { acks: string[] };
    expect([...acks].sort()).toEqual(['n1', 'n2', 'n3']);
  });
});

describe('an old image of a data directory', () => {
  it('is rejected by peers that have seen a later boot of the node', async () => {
    cpSync(data('n3'), data('n3-image'), { recursive: true });
    for (let i = 0; i < 2; i++) {
      await cluster.node('n3').process.kill();
      await cluster.startNode('n3');
      await cluster.settled();
    }
    await cluster.node('n3').process.kill();
    putBack('n3-image');
    await expectEnd(spawnNode(stage, 'n3', []), 'KV_ROLLED_BACK');
  });

  it('is still rejected after all peers have restarted', async () => {
    const others = ['n1', 'n2'].map((name) => cluster.node(name));
    for (const { process } of others) process.signal('SIGTERM');
    await Promise.all(others.map(({ process }) => process.ended));
    // Reuse the old addresses, because no running node could pass on new ones.
    await Promise.all(
      others.map(({ ready }) => cluster.startNode(ready.name, ['--peer-listen', ready.peer])),
    );
    putBack('n3-image');
    await expectEnd(spawnNode(stage, 'n3', []), 'KV_ROLLED_BACK');
  });

  it('needs the name of the node to be accepted', async () => {
    const unconfirmed = spawnNode(stage, 'n3', ['--accept-rollback', '--confirm', 'n2']);
    await unconfirmed.ended;
    expect(unconfirmed.stderr).toContain('KV_NOT_CONFIRMED');
    await expectEnd(spawnNode(stage, 'n3', ['--accept-loss', '--confirm', 'n3']), 'KV_ROLLED_BACK');
  });

  it('serves again with --accept-rollback, however often it is restored', async () => {
    for (let i = 0; i < 2; i++) {
      putBack('n3-image');
      const { process } = await cluster.startNode('n3', ['--accept-rollback', '--confirm', 'n3']);
      await cluster.settled();
      const status = await stage.command([
        'status',
        '--until',
        'healthy',
        '-e',
        cluster.endpoints(),
      ]);
      expect(status.code).toBe(0);
      await process.kill();
    }
  });
});
