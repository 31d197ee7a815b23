import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { startNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

let stage: Stage;

beforeEach(() => {
  stage = new Stage();
});

afterEach(async () => {
  await stage.clear();
});

describe('kv node config', () => {
  it('shows each setting and where it comes from', async () => {
    const file = join(stage.dir, 'n1.toml');
    writeFileSync(file, 'name = "n1"\ndata-dir = "~/kv"\ndisk-reserve = "1GiB"\n');
    const env = { KV_NODE_CONFIG: file, KV_NODE_RACK: 'r1', KV_NODE_NAME: 'n2' };
    const { code, stdout } = await stage.command(['node', 'config', '--dc', 'eu', '--json'], {
      env,
    });

    expect(code).toBe(0);
    const { settings } = (JSON.parse(stdout) as { result: { settings: readonly object[] } }).result;
    expect(settings).toEqual(
      expect.arrayContaining([
        { name: 'name', value: 'n2', from: 'KV_NODE_NAME' },
        { name: 'data-dir', value: join(stage.dir, 'kv'), from: `${file}:2` },
        { name: 'listen', value: '127.0.0.1:7400', from: 'default' },
        { name: 'rack', value: 'r1', from: 'KV_NODE_RACK' },
        { name: 'dc', value: 'eu', from: '--dc' },
        { name: 'disk-reserve', value: '1.0 GiB', from: `${file}:3` },
      ]),
    );
  });

  it('reports every error in a file and exits with 78', async () => {
    const file = join(stage.dir, 'n1.toml');
    writeFileSync(file, 'disk-reserve = 10\r\nlog-levl = "info"\r\n');
    const { code, stderr } = await stage.command(['node', 'config', '--config', file]);

    expect(code).toBe(78);
    expect(stderr.split('\n').slice(0, 7)).toEqual([
      `Error: ${file}:1:16: disk-reserve: "10" is not valid: add a unit, such as 512MiB, 2GiB or 0`,
      '    1 | disk-reserve = 10',
      '      |                ^',
      `  ${file}:2:1: unknown setting: key log-levl: did you mean log-level?`,
      '    2 | log-levl = "info"',
      '      | ^',
      '  code     KV_CONFIG_INVALID',
    ]);
  });

  it('finds data that an earlier release stored in a directory named ~', async () => {
    const old = join(stage.dir, '~', 'kv');
    mkdirSync(old, { recursive: true });
    const identity = { clusterId: '0'.repeat(16), name: 'n7', nodeId: '1'.repeat(16) };
    writeFileSync(join(old, 'identity.json'), `${JSON.stringify(identity)}\n`);
    const { stdout } = await stage.command(['node', 'config', '--data-dir=~/kv'], {
      cwd: stage.dir,
    });

    expect(stdout).toMatch(new RegExp(`^data-dir +${old} +--data-dir$`, 'm'));
    expect(stdout).toMatch(/^name +n7 +data directory$/m);
  });
});

it('sizes a node from --memory, and its thread pool before the first use', async () => {
  const { process, ready } = await startNode(stage, 'n1', ['--init', '--memory', '1GiB']);
  const [, threads] = /I\/O threads (\d+)/.exec(process.stdout) ?? [];

  expect(process.stdout).toContain('sized for 1.0 GiB of memory: record cache 64 MiB');
  expect(Number(threads)).toBeGreaterThanOrEqual(12);
  // Only Linux lists threads. Node.js has at least six besides the pool.
  const tasks = `/proc/${ready.pid}/task`;
  const running = existsSync(tasks) ? readdirSync(tasks).length : Infinity;
  expect(running).toBeGreaterThanOrEqual(Number(threads) + 6);
});
