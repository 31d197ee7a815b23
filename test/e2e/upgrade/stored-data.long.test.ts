import { connect as dial } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { connect } from '../../../src/client/grpc/connect.js';
import { EARLIER_RELEASES } from '../../../src/core/releases.js';
import { earlierBuild, RELEASES } from '../../support/processes/earlier-build.js';
import {
  endpointOf,
  startNode,
  startOtherBuild,
  type RealNode,
} from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

/** Each namespace, the first release that can create it, and its flags. */
const NAMESPACES = [
  ['plain', '0.1.0', []],
  ['locks', '0.2.0', ['--mode', 'serial']],
  ['carts', '0.2.0', ['--mode', 'siblings']],
  ['packed', '0.4.0', ['--compression', 'snappy']],
  ['fed', '0.5.0', ['--changes', '1h']],
] as const;

const VALUES: readonly (readonly [key: string | Uint8Array, value: string, ttlMs?: number])[] = [
  ['small', 'tea'],
  ['empty', ''],
  ['large', 'coffee'.repeat(20_000)],
  [Uint8Array.of(0, 255, 13), 'under a binary key'],
  ['expiring', 'milk', 86_400_000],
];
const KEYS = [...VALUES.map(([key]) => key), 'deleted'];
const REDIS = ['--redis-listen', '127.0.0.1:0'];

async function fill(kv: KvClient, namespace: string): Promise<void> {
  for (const [key, value, ttlMs] of VALUES) await kv.put(key, value, { namespace, ttlMs });
  // In siblings mode, this leaves two values.
  await kv.put('small', 'more tea', { namespace });
  await kv.put('deleted', 'gone', { namespace });
  const { context } = await kv.get('deleted', { namespace });
  await kv.delete('deleted', { namespace, context });
}

/** Reads every key of the namespaces through a node, and then closes the client. */
async function contents(node: RealNode, namespaces: readonly string[]) {
  await using kv = await connect(node.ready.listen, { timeoutMs: 30_000 });
  const reads = namespaces.flatMap((namespace) =>
    KEYS.map(async (key) => {
      const { values } = await kv.get(key, { namespace });
      const stored = values.map((one) => ({
        text: one.text(),
        version: one.version,
        expiresAtMs: one.expiresAtMs,
      }));
      return { namespace, key, stored };
    }),
  );
  return await Promise.all(reads);
}

/** A restore gives every value a new version, so siblings may also change their order. */
function withoutVersions(reads: Awaited<ReturnType<typeof contents>>) {
  return reads.map(({ stored }) => new Set(stored.map(({ version: _, ...rest }) => rest)));
}

function redis({ ready }: RealNode, command: string): Promise<string> {
  return text(dial(endpointOf(ready.redis ?? '')).end(`${command}\r\n`));
}

/** Runs `kv changes` on the namespace `fed`, and returns the changes in the order of their keys. */
async function changes(stage: Stage, line: string, launcher?: string) {
  const end = await stage.command(`changes -n fed ${line}`.split(' '), {
    launcher,
    cwd: stage.dir,
  });
  expect(end.code, end.stderr).toBe(0);
  const rows = end.stdout.split('\n').filter(Boolean);
  return rows
    .map((row) => JSON.parse(row) as { readonly key: string })
    .sort((a, b) => a.key.localeCompare(b.key));
}

/** Reads the feed with the old release, and returns a check that a later node continues it. */
async function leaveFeed(stage: Stage, old: RealNode, launcher: string) {
  await changes(stage, `--history --cursor-file cursor -e ${old.ready.listen}`, launcher);
  await using kv = await connect(old.ready.listen, { timeoutMs: 30_000 });
  await kv.put('unread', 'old', { namespace: 'fed' });
  const history = await changes(stage, `--history -e ${old.ready.listen}`, launcher);
  expect(new Set(history.map(({ key }) => key)).size).toBe(KEYS.length + 1);
  return async ({ ready: { listen } }: RealNode): Promise<void> => {
    expect(await changes(stage, `--history -e ${listen}`)).toMatchObject(history);
    await stage.command(['put', 'upgraded', 'new', '-n', 'fed', '-e', listen]);
    expect(await changes(stage, `--cursor-file cursor -e ${listen}`)).toMatchObject([
      { change: 'put', key: 'unread', value: 'old' },
      { change: 'put', key: 'upgraded', value: 'new' },
    ]);
  };
}

it('says how to get a commit that a shallow clone lacks', async () => {
  await expect(earlierBuild('0'.repeat(40))).rejects.toThrow('git fetch --unshallow');
});

it('starts from every earlier release', () => {
  expect(Object.keys(RELEASES).reverse()).toEqual(EARLIER_RELEASES.map(({ release }) => release));
});

it.each(Object.entries(RELEASES))(
  'opens what a killed node of %s stored, and restores its backup',
  async (release, commit) => {
    const stage = new Stage();
    onTestFinished(() => stage.clear());
    const [launcher, backups] = [await earlierBuild(commit), join(stage.dir, 'backups')];
    const [hasBackups, hasRedis] = [release >= '0.2.0', release >= '0.3.0'];
    const flags = ['--init', ...(hasRedis ? REDIS : [])];
    const old = await startOtherBuild(stage, 'n1', { launcher, flags });
    const oldCommand = async (...args: string[]): Promise<void> => {
      const end = await stage.command([...args, '-e', old.ready.listen], { launcher });
      expect(end.code, end.stderr).toBe(0);
    };
    const known = NAMESPACES.filter(([, since]) => release >= since);
    const namespaces = known.map(([name]) => name);
    for (const [name, , options] of known)
      await oldCommand('namespace', 'create', name, ...options);
    const kv = await connect(old.ready.listen, { timeoutMs: 30_000 });
    for (const namespace of namespaces) await fill(kv, namespace);
    await kv.close();
    if (hasRedis) expect(await redis(old, 'HSET user name ana')).toBe(':1\r\n');
    if (hasBackups) await oldCommand('backup', 'create', backups);
    const before = await contents(old, namespaces);
    expect(before.filter(({ stored }) => stored.length > 0)).toHaveLength(
      namespaces.length * VALUES.length,
    );
    const expectFeed = namespaces.includes('fed')
      ? await leaveFeed(stage, old, launcher)
      : undefined;
    await old.process.kill();

    const upgraded = await startNode(stage, 'n1', REDIS);
    expect(await contents(upgraded, namespaces)).toEqual(before);
    await expectFeed?.(upgraded);
    if (!hasBackups) return;
    const fresh = await startNode(stage, 'fresh', ['--init', ...REDIS]);
    const restore = await stage.command(['restore', backups, '-e', fresh.ready.listen]);
    expect(restore.code, restore.stderr).toBe(0);
    expect(withoutVersions(await contents(fresh, namespaces))).toEqual(withoutVersions(before));
    for (const node of hasRedis ? [upgraded, fresh] : [])
      expect(await redis(node, 'HGET user name')).toBe('$3\r\nana\r\n');
  },
);
