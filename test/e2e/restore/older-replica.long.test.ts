import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { earlierBuild, RELEASES } from '../../support/processes/earlier-build.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';
import type { StagedProcess } from '../../support/processes/staged-process.js';

/** `large` has several times the keys that a restore keeps in flight. */
const SIZES = { small: 200, large: 8_000 };
const timeoutMs = 60_000;

// 0.4.0 is the last release that takes restored records only as single writes.
describe('a restore beside a replica of 0.4.0', { timeout: 240_000 }, () => {
  const stage = new Stage();
  const cluster = new RealCluster(stage);
  const backups = join(stage.dir, 'backups');
  let older: string;
  let client: KvClient;

  const words = (line: string, node = 'n1'): readonly string[] => [
    ...line.split(' '),
    '-e',
    cluster.node(node).ready.listen,
    '--timeout',
    '60s',
    '--dial-timeout',
    '30s',
  ];

  async function kv(line: string): Promise<string> {
    const { code, stdout, stderr } = await stage.command(words(line));
    expect(code, `${line}: ${stderr}`).toBe(0);
    return stdout;
  }

  function restore(flags: string, node = 'n1', isOlder = false): StagedProcess {
    const args = [...words(`restore ${flags}`, node), '--temp-dir', stage.dir, backups];
    return isOlder ? stage.run([process.execPath, older, ...args]) : stage.kv(args);
  }

  async function rightKeys(namespace: string): Promise<number> {
    let count = 0;
    for await (const entry of client.scan({ namespace, level: 'one', timeoutMs }))
      count += Number(entry.text() === `value of ${entry.keyText()}`);
    return count;
  }

  beforeAll(async () => {
    older = await earlierBuild(RELEASES['0.4.0']);
    const { ready } = await cluster.startNode('n2', ['--init'], older);
    await cluster.startNode('n1', ['--join', ready.listen]);
    await cluster.settled();
    client = cluster.client();
    for (const [namespace, length] of Object.entries(SIZES)) {
      await kv(`namespace create ${namespace}`);
      const pairs = Array.from({ length }, (_, at) => [`k${at}`, `value of k${at}`] as const);
      await client.putMany(pairs, { namespace, timeoutMs });
    }
    expect(await stage.command([...words('backup create'), backups])).toMatchObject({ code: 0 });
  }, 240_000);

  afterAll(async () => {
    await stage.clear();
    client.close();
  });

  it.each([
    ['both-new', 'n1', false],
    ['older-node', 'n2', false],
    ['older-command', 'n1', true],
  ])('stops writing when it is cancelled: %s', async (name, node, isOlder) => {
    const run = restore(`-n large --as ${name}`, node, isOlder);
    await expect.poll(() => run.stderr, { timeout: timeoutMs, interval: 5 }).toContain('writing');
    run.signal('SIGSTOP');
    const [row = '', id = ''] =
      new RegExp(`(restore-\\w+) .*${name}`).exec(await kv('job list -o wide')) ?? [];
    if (name === 'both-new') expect(row).toMatch(/\d+%/);
    expect(await kv('status')).toContain(id);
    await kv(`job cancel ${id} --yes`);
    // 0.4.0 refuses no batch, so the command must learn from its next report. A fast machine would
    // write every key before then, unless the batches have to wait for the other replica.
    const other = cluster.node('n1').process;
    if (name === 'older-node') other.signal('SIGSTOP');
    run.signal('SIGCONT');
    const ended = await run.ended;
    other.signal('SIGCONT');
    await cluster.settled();
    expect(ended, run.stderr).toMatchObject({ code: 6 });
    expect(await rightKeys(name)).toBeLessThan(SIZES.large);
  });

  it('leaves every key on that replica', async () => {
    const run = restore('-n small --as copy');
    expect(await run.ended, run.stderr).toMatchObject({ code: 0 });
    await cluster.node('n1').process.kill();
    await cluster.until('n2', ({ nodes }) => nodes.some(({ state }) => state === 'down'));
    expect(await rightKeys('copy')).toBe(SIZES.small);
  });
});
