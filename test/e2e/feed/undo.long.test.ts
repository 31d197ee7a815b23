import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import {
  NAMESPACE_MODES,
  type NamespaceMode,
} from '../../../src/core/metadata/cluster-metadata.js';
import { defaultLevelOf } from '../../../src/core/mode-rules.js';
import { shellWords } from '../../../src/stdx/shell-words.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';
import { collect } from '../../support/scan/scan-cluster.js';

const DAY_MS = 86_400_000;
const SLOW = { timeout: 60_000 } as const;
/** Not even root can create a file there. */
const UNWRITABLE = '/proc';
const stage = new Stage();
let cluster: RealCluster;
let client: KvClient;
let names = 0;

beforeAll(async () => {
  cluster = await RealCluster.start(stage, 1);
  client = cluster.client();
});

afterAll(async () => {
  await client.close();
  await stage.clear();
});

async function create(mode: NamespaceMode, defaultTtlMs?: number): Promise<string> {
  const settings = { replication: undefined, defaultTtlMs, changesMs: DAY_MS };
  const namespace = { name: `s${names++}`, mode, defaultLevel: defaultLevelOf(mode), ...settings };
  await client.askAny((node, ms) => node.changeNamespace({ action: 'create', namespace }, ms));
  return namespace.name;
}

async function contentOf(namespace: string): Promise<unknown[]> {
  return (await collect(client.scan({ namespace }))).map((entry) => [
    entry.key.toHex(),
    (entry.siblings ?? [entry]).map((one) => `${one.value.toHex()} ${one.expiresAtMs}`).sort(),
  ]);
}

/** A target whose key `k` differs from its source's, and a directory to run in. */
async function pair(mode: NamespaceMode = 'lww') {
  const source = await create(mode);
  const target = await create(mode, DAY_MS);
  await client.put('k', 'theirs', { namespace: source });
  await client.put('k', 'only copy', { namespace: target, expiresAtMs: 'never' });
  const cwd = mkdtempSync(join(stage.dir, "it's here"));
  const at = cluster.endpoints();
  const line = `mirror -n ${source} -e ${at} --to ${at} --to-namespace ${target} --confirm ${target} --no-default-ttl`;
  const words = (flags: string): string[] => `${line} ${flags}`.split(' ');
  const run = (flags: string, options = {}) => stage.command(words(flags), { cwd, ...options });
  return { source, target, cwd, words, run };
}

async function undoBy(output: string): Promise<void> {
  const command = /run: kv (import .*)\n$/.exec(output)?.[1] ?? '';
  expect(await stage.command(shellWords(command) ?? [])).toMatchObject({ code: 0 });
}

it.each(NAMESPACE_MODES)('the last line of a mend undoes it in %s mode', async (mode) => {
  const { target: namespace, run } = await pair(mode);
  const binary = Uint8Array.of(0xff, 0, 10, 0xc3);
  await client.put(binary, binary, { namespace, ttlMs: 7 * DAY_MS });
  await client.put(binary, '', { namespace, expiresAtMs: 'never' });
  await client.put(' line\n\u2028"', '\uFEFF{"a": 1}\r\n', { namespace });
  await client.put('large', new Uint8Array(500_000), { namespace });
  const before = await contentOf(namespace);
  const { code, stdout } = await run('--verify --mend');
  expect([code, await contentOf(namespace)]).toEqual([0, [expect.anything()]]);
  await undoBy(stdout);
  expect(await contentOf(namespace)).toEqual(before);
});

it.each(['--cursor-file c --mend', '--cursor-file c', '--verify --mend -q'])(
  'a mirror with %s ends with its undo',
  async (flags) => {
    const { target, run } = await pair();
    const before = await contentOf(target);
    const { stdout, stderr } = await run(flags);
    expect(await contentOf(target)).not.toEqual(before);
    await undoBy(flags.endsWith('-q') ? stderr : stdout);
    expect(await contentOf(target)).toEqual(before);
  },
);

it('no file is left by a run that destroys nothing, or declines it, or only follows its source', async () => {
  const { source, target, cwd, run } = await pair();
  await client.put('own', 'v', { namespace: target });
  await run('--verify');
  await run('--cursor-file c --no-undo-file');
  await client.put('k', 'newer', { namespace: source });
  await run('--cursor-file c');
  await run('--mend --no-undo-file');
  await client.put('missing', 'v', { namespace: source });
  expect(await run('--mend')).toMatchObject({ code: 0 });
  expect(await contentOf(target)).toEqual(await contentOf(source));
  expect(readdirSync(cwd)).toEqual(['c']);
});

it('a mend without any place for its undo file stops, unless it is told to go without', async () => {
  const { source, target, run } = await pair();
  const before = await contentOf(target);
  const nowhere = { cwd: UNWRITABLE, env: { XDG_STATE_HOME: UNWRITABLE } };
  const { code, stderr } = await run('--mend -q', nowhere);
  expect([code, await contentOf(target)]).toEqual([74, before]);
  expect(stderr).toContain('--no-undo-file');
  await run('--mend --no-undo-file', nowhere);
  expect(await contentOf(target)).toEqual(await contentOf(source));
});

it('a mend falls back to the state directory', async () => {
  const { run } = await pair();
  const env = { XDG_STATE_HOME: join(stage.dir, 'state') };
  const { stdout } = await run('--mend --json', { cwd: UNWRITABLE, env });
  const { undo } = (JSON.parse(stdout) as { result: { undo: { file: string } } }).result;
  expect(undo).toMatchObject({ keys: 1, command: expect.stringContaining(undo.file) as string });
  expect(dirname(undo.file)).toBe(join(env.XDG_STATE_HOME, 'kv'));
});

/** Mends `keys` extra values of 1 KB with files that cannot grow beyond 256 KiB. */
async function mendWithSmallFiles(keys: number, flags: string) {
  const { source, target: namespace, cwd, words } = await pair();
  const entries = Array.from({ length: keys }, (_, i) => [`x${i}`, 'v'.repeat(1000)] as const);
  await client.putMany(entries, { namespace });
  const before = await contentOf(namespace);
  const kv = [process.execPath, join(ROOT, 'bin/run.js'), ...words(`--mend ${flags}`)];
  const run = stage.run(['sh', '-c', 'ulimit -f 512 && exec "$@"', 'sh', ...kv], { cwd });
  const { code } = await run.ended;
  return { code, run, source, namespace, cwd, before };
}

it('a mend whose undo file fills up goes on in the next place, and names both files', async () => {
  const { code, run, source, namespace, cwd, before } = await mendWithSmallFiles(330, '--json');
  expect([code, await contentOf(namespace)]).toEqual([0, await contentOf(source)]);
  const { undo } = (
    JSON.parse(run.stdout) as {
      result: { undo: { file: string; files: string[]; keys: number; command: string } };
    }
  ).result;
  expect(undo.files.map(dirname)).toEqual([cwd, join(stage.dir, 'kv')]);
  expect(undo).toMatchObject({ file: undo.files[0], keys: 331 });
  await undoBy(`run: ${undo.command}\n`);
  expect(await contentOf(namespace)).toEqual(before);
});

it.each([
  [800, '-q'],
  [330, '--undo-file u'],
])(
  'a mend of %i keys with %s stops when its undo files are full, and loses no value',
  async (keys, flags) => {
    const { code, run, namespace, before } = await mendWithSmallFiles(keys, flags);
    expect(code).toBe(74);
    await undoBy(run.stderr);
    expect(await contentOf(namespace)).toEqual(before);
  },
);

it.each(['SIGINT', 'SIGKILL'] as const)('a mend loses no value at %s', async (signal) => {
  const { target: namespace, cwd, words } = await pair();
  const entries = Array.from({ length: 3_000 }, (_, i) => [`extra${i}`, `${i}`] as const);
  await client.putMany(entries, { namespace });
  const before = await contentOf(namespace);
  const running = stage.kv(words('--cursor-file c --mend --follow --undo-file u'), { cwd });
  await expect.poll(() => readFileSync(join(cwd, 'u')).length, SLOW).toBeGreaterThan(20_000);
  await running.stop(signal);
  const flags = `-n ${namespace} -e ${cluster.endpoints()} --no-default-ttl`;
  if (signal === 'SIGINT') await undoBy(running.stderr);
  else await stage.command(`import u ${flags}`.split(' '), { cwd });
  expect(await contentOf(namespace)).toEqual(before);
});
