import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { UpgradeView } from '../../../src/cli/upgrade/upgrade-view.js';
import type { KvClient } from '../../../src/client/client.js';
import { testAuthority, writeTlsDir } from '../../fixtures/certificates.js';
import { QuorumLoad } from '../quorum-load.js';
import { RealCluster } from '../real-cluster.js';
import { Stage, type CommandEnd } from '../stage.js';
import { earlierBuild } from './earlier-build.js';

/** The first release: metadata format 4 and data format 1. */
const FIRST = '4bfd967f37902cda3a6da8b381b5bf1edddea315';
/** The last commit with metadata format 5. */
const PREVIOUS = 'e0a01598447d35a8d5f31712d159f77337ef09e6';

const stage = new Stage();
/** What each key that is written only once must hold; undefined after a delete. */
const expected = new Map<string, string | undefined>();
let first: string;
let cluster: RealCluster;
let client: KvClient;
let load: QuorumLoad;

beforeAll(async () => {
  first = await earlierBuild(FIRST);
  cluster = new RealCluster(stage);
  await cluster.startNode('n1', ['--init'], first);
  await Promise.all(
    ['n2', 'n3'].map((name) => cluster.startNode(name, ['--join', at('n1')], first)),
  );
  await cluster.settled();
  const authority = await testAuthority();
  writeTlsDir(stage.dir, await authority.user('admin'), 'admin');
  for (const name of ['n1', 'n2', 'n3'])
    writeTlsDir(join(stage.dir, name, 'tls'), await authority.node(name));
  client = cluster.client();
  await writeOnce('old');
  load = new QuorumLoad(client, 2);
  return () => client.close();
});

afterAll(() => stage.clear());

function at(name: string): string {
  return cluster.node(name).ready.listen;
}

/** Writes small and large values, and deletes some. Unlike the load, nothing overwrites a loss. */
async function writeOnce(prefix: string): Promise<void> {
  const writes = Array.from({ length: 60 }, async (_, i) => {
    const key = `${prefix}-${i}`;
    const value = key.repeat(i % 2 === 0 ? 1 : 500);
    await client.put(key, value);
    if (i % 5 === 0) await client.delete(key);
    expected.set(key, i % 5 === 0 ? undefined : value);
  });
  await Promise.all(writes);
}

async function stop(name: string): Promise<void> {
  const { process } = cluster.node(name);
  process.signal('SIGTERM');
  expect(await process.ended).toMatchObject({ code: 0 });
  await writeOnce(`without-${name}-${expected.size}`);
}

/** Starts a stopped node at its earlier addresses, by default with this build. */
async function start(name: string, launcher?: string): Promise<void> {
  const { listen, peer, http } = cluster.node(name).ready;
  const addresses = ['--listen', listen, '--peer-listen', peer, '--http-listen', http];
  await cluster.startNode(name, addresses, launcher);
  await cluster.settled();
  await load.more(100);
}

async function progress(through: string): Promise<UpgradeView & { readonly code: number | null }> {
  const { code, document } = await stage.json(['cluster', 'upgrade', '--check', '-e', at(through)]);
  expect(document.error).toBeUndefined();
  return { code, ...(document.result as UpgradeView) };
}

function formats({ nodes }: UpgradeView): readonly string[] {
  return nodes.map(
    ({ metadataFormat, dataFormat }) => `${metadataFormat ?? '?'}/${dataFormat ?? '?'}`,
  );
}

async function oldCommand(args: readonly string[]): Promise<CommandEnd> {
  const run = stage.run([process.execPath, first, ...args]);
  return { ...(await run.ended), stdout: run.stdout, stderr: run.stderr };
}

/** Runs a command line through a node: with TLS as admin through n1, the first to be upgraded. */
function kv(line: string, through: string): Promise<CommandEnd> {
  const login = through === 'n1' ? ['--ca', 'ca.crt', '--cert', 'admin.crt'] : [];
  return stage.command([...line.split(' '), '-e', at(through), ...login], { cwd: stage.dir });
}

const WAITING = [
  'namespace create locks --mode serial',
  'namespace create carts --mode siblings',
  'scan --count',
  `backup create ${join(stage.dir, 'backups')}`,
  'user create ana --no-password',
  'security audit --data writes',
  'security stage optional',
];

describe('a rolling upgrade from the first release under load', () => {
  it('warns beforehand that the first restart cannot be undone', async () => {
    const { stdout, code } = await stage.command(['cluster', 'upgrade', '-e', at('n1')]);
    expect(stdout).toContain('0 of 3 nodes upgraded');
    expect(stdout).toMatch(/restart n1 .* cannot be undone/);
    expect(code).toBe(0);
  });

  it('shows the same progress through a new and an old node', async () => {
    await stop('n1');
    await start('n1');
    for (const view of await Promise.all([progress('n1'), progress('n2')])) {
      expect(formats(view)).toEqual(['7/2', '4/1', '4/1']);
      expect(view.features.map(({ waitsFor }) => waitsFor.join())).toEqual(Array(5).fill('n2,n3'));
      expect(view.downgrades.map(({ possible }) => possible)).toEqual(['yes', 'no']);
      expect(view.code).toBe(5);
    }
  });

  it.each(WAITING.map((line) => [line.replace(stage.dir, 'DIR'), line]))(
    'refuses kv %s through either, and names an old node',
    async (_, line) => {
      for (const { code, stderr } of await Promise.all([kv(line, 'n1'), kv(line, 'n2')])) {
        expect(stderr).toMatch(/(n2|n3|:\d+) runs? an older version of kv/);
        expect(stderr).toContain('kv cluster upgrade');
        expect(code).toBe(6);
      }
    },
  );

  it('reads the audit log of a new node through an old one', async () => {
    await kv('node resume n1', 'n1');
    const { stdout, stderr } = await kv('events --audit', 'n2');
    expect(stdout).toContain('node.resume (by admin');
    expect(stderr).toContain('n3: its older version of kv has no audit log');
  });

  it('lets the old command line use a new node', async () => {
    const status = await oldCommand(['status', '-e', at('n1')]);
    expect(status.stdout).toContain('3 up');
    expect(await oldCommand(['namespace', 'create', 'plain', '-e', at('n1')])).toMatchObject({
      code: 0,
    });
  });

  it('does not guess the version of a node that is down', async () => {
    await stop('n2');
    const view = await progress('n3');
    await start('n2');
    expect(formats(view)).toEqual(['7/2', '?/?', '4/1']);
    expect(view.features[0]).toMatchObject({ waitsFor: ['n3'], unconfirmed: ['n2'] });
  });

  it('lets a node go back to metadata format 5 while no newer entry exists', async () => {
    await stop('n2');
    await start('n2', await earlierBuild(PREVIOUS));
    expect(formats(await progress('n2'))).toEqual(['7/2', '5/2', '4/1']);
    await stop('n2');
    await start('n2');
  });

  it('fails no operation and loses nothing', async () => {
    await stop('n3');
    await start('n3');
    await load.stop();
    expect(await load.lost()).toEqual([]);
    const reads = [...expected.keys()].map(
      async (key) => [key, (await client.get(key)).text()] as const,
    );
    expect(new Map(await Promise.all(reads))).toEqual(expected);
    expect(await progress('n3')).toMatchObject({ complete: true, code: 0 });
  });

  it('then offers every feature, which closes the way back', async () => {
    for (const line of WAITING) {
      const { code, stderr } = await kv(line, 'n1');
      expect(code, stderr).toBe(0);
    }
    expect((await kv('events --audit --by admin --outcome ok', 'n1')).stdout).toMatch(
      /backup.create \S+backups [^]* security.stage optional/,
    );
    const live = [...expected.values()].filter((value) => value !== undefined);
    expect(await client.scan().count()).toBe(live.length + load.keys().length);
    expect((await progress('n2')).downgrades.map(({ possible }) => possible)).toEqual(['no', 'no']);
    for (const command of ['status', 'events'])
      expect(await oldCommand([command, '-e', at('n1')])).toMatchObject({ code: 0 });
  });
});

it('says how to get a commit that a shallow clone lacks', async () => {
  await expect(earlierBuild('0'.repeat(40))).rejects.toThrow('git fetch --unshallow');
});
