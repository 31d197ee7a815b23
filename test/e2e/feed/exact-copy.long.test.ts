import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { exportPages, exportWriter } from '../../../src/cli/data/export.js';
import { ImportParts } from '../../../src/cli/data/import-parts.js';
import { runImport } from '../../../src/cli/data/import-run.js';
import { FILE_FORMATS, type FileFormat } from '../../../src/cli/data/table.js';
import { CursorFile } from '../../../src/cli/feed/cursor-file.js';
import { MirrorSide } from '../../../src/cli/feed/mirror-side.js';
import { mirror } from '../../../src/cli/feed/mirror.js';
import { changeLine } from '../../../src/cli/feed/render-changes.js';
import type { KvClient } from '../../../src/client/client.js';
import {
  NAMESPACE_MODES,
  type NamespaceMode,
} from '../../../src/core/metadata/cluster-metadata.js';
import { defaultLevelOf } from '../../../src/core/mode-rules.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { piped } from '../../support/data/piped.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';
import { collect } from '../../support/scan/scan-cluster.js';

const DAY_MS = 86_400_000;
const LAST_MS = 2 ** 48 - 1;
const stage = new Stage();
const { signal } = new AbortController();
const ignore = (): Promise<void> => Promise.resolve();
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

async function create(mode: NamespaceMode, name = `space${names++}`): Promise<string> {
  const settings = { replication: undefined, defaultTtlMs: DAY_MS, changesMs: DAY_MS };
  const namespace = { name, mode, defaultLevel: defaultLevelOf(mode), ...settings };
  await client.askAny((node, ms) => node.changeNamespace({ action: 'create', namespace }, ms));
  return name;
}

async function contentOf(namespace: string): Promise<unknown> {
  return (await collect(client.scan({ namespace }))).map((entry) => [
    entry.key.toHex(),
    (entry.siblings ?? [entry]).map(({ value, expiresAtMs }) => [value.toHex(), expiresAtMs]),
  ]);
}

async function load(text: string, namespace: string): Promise<void> {
  const parts = new ImportParts(async () => piped(text), {});
  await parts.check(['-']);
  const rejectedPath = join(stage.dir, 'rejected');
  const options = {
    namespace,
    signal,
    rejectedPath,
    nowMs: Date.now,
    note: ignore,
    progress: ignore,
  };
  await runImport(client, parts, { ttlMs: 'never', ...options }).finally(() => parts.close());
}

async function exported(namespace: string, format: FileFormat): Promise<string> {
  let text = '';
  const write = async (more: string): Promise<void> => void (text += more);
  await exportPages(client.scan({ namespace }).pages(), exportWriter(format, namespace), {
    write,
    progress: ignore,
  });
  return text;
}

async function mirrorOnce(from: string, to: string): Promise<void> {
  const side = (namespace: string): Promise<MirrorSide> =>
    MirrorSide.open({ client, namespace, signal, clock: new SystemClock() });
  const [source, target] = await Promise.all([side(from), side(to)]);
  const cursorFile = new CursorFile(join(stage.dir, to), target.id);
  const feed = { follow: false, cursor: await cursorFile.load() };
  const warn = (): void => expect.unreachable();
  await mirror({ source, target, feed, cursorFile, warn, onCaughtUp: ignore });
  await cursorFile.save();
}

const bytes = fc.oneof(fc.uint8Array(), fc.string({ unit: 'binary' }).map(utf8Encode));
const anyWrite = fc.record({
  key: fc.oneof(
    fc.constantFrom('a', '=b', 'k'.repeat(2048)),
    bytes.filter((key) => key.length > 0),
  ),
  value: fc.option(bytes),
  lifetime: fc.oneof(
    fc.constantFrom(
      {},
      ...([0, LAST_MS, 'never'] as const).map((expiresAtMs) => ({ expiresAtMs })),
    ),
    fc.record({ ttlMs: fc.integer({ min: DAY_MS, max: LAST_MS - 2 ** 43 }) }),
  ),
  replaces: fc.boolean(),
});
const anyRound = fc.array(anyWrite, { minLength: 15, maxLength: 30 });

it.each(NAMESPACE_MODES)(
  'a copy in %s mode ends like its source, by export, feed and mirror',
  async (mode) => {
    const copies = fc.property(
      fc.tuple(anyRound, anyRound),
      fc.constantFrom(...FILE_FORMATS),
      async (rounds, format) => {
        const namespace = await create(mode);
        const [imported, fed, mirrored] = [
          await create(mode),
          await create(mode),
          await create(mode),
        ];
        const feed = client.changes({ namespace, snapshot: true, follow: false });
        for (const round of rounds) {
          for (const { key, value, lifetime, replaces } of round) {
            const { context } = await client.exists(key, { namespace });
            if (value === null) await client.delete(key, { namespace, context });
            else
              await client.put(key, value, {
                namespace,
                ...(replaces && { context }),
                ...lifetime,
              });
          }
          await load((await collect(feed)).map((one) => changeLine(one, namespace)).join(''), fed);
          await mirrorOnce(namespace, mirrored);
        }
        await load(await exported(namespace, format), imported);
        for (const copy of [imported, fed, mirrored])
          expect(await contentOf(copy)).toEqual(await contentOf(namespace));
      },
    );
    await fc.assert(copies, { numRuns: 3, endOnFailure: true });
  },
);

it.each(NAMESPACE_MODES)(
  'a change that expired in a pipe removes the older value in %s mode',
  async (mode) => {
    const namespace = await create(mode);
    await client.put('k', 'old', { namespace });
    const row = { key: 'k', value: 'new', expiresAt: new Date(Date.now() - DAY_MS) };
    await load(JSON.stringify({ change: 'put', ...row }), namespace);
    expect(await contentOf(namespace)).toEqual([]);
  },
);

it('--verify finds a wrong copy, and --mend continues after a gap or with a new target', async () => {
  const [namespace, copy] = [await create('lww'), await create('lww')];
  const kv = (line: string) =>
    stage.command(`${line} -e ${cluster.endpoints()}`.split(' '), { cwd: stage.dir });
  const run = (flags: string, to = copy) =>
    kv(
      `mirror -n ${namespace} --to ${cluster.endpoints()} --to-namespace ${to} --cursor-file c ${flags}`,
    );
  const advisesMend = { stderr: expect.stringContaining('--mend') as string };
  await client.putMany(Object.entries({ a: '1', b: '2' }), { namespace });
  await run('-q');
  await kv(`namespace alter ${namespace} --changes off`);
  await client.delete('a', { namespace });
  const verified = await run('--verify --json');
  const result = { keys: 1, extra: 1, mended: 0, examples: [{ kind: 'extra', key: 'a' }] };
  expect([verified.code, JSON.parse(verified.stdout)]).toMatchObject([5, { result }]);
  await kv(`namespace alter ${namespace} --changes 1h`);
  expect(await run('-q')).toMatchObject({ code: 65, ...advisesMend });
  expect(await run('--mend', 'default')).toMatchObject({ code: 2 });
  expect(await run('--mend')).toMatchObject({ code: 0 });
  expect(await contentOf(copy)).toEqual(await contentOf(namespace));

  await kv(`namespace drop ${copy} --confirm ${copy}`);
  await create('lww', copy);
  expect(await run('-q')).toMatchObject({ code: 2, ...advisesMend });
  await run('--mend');
  await client.put('c', '3', { namespace });
  expect(await run('-q')).toMatchObject({ code: 0 });
  expect(await contentOf(copy)).toEqual(await contentOf(namespace));

  await kv(`namespace drop ${namespace} --confirm ${namespace}`);
  await create('lww', namespace);
  expect(await run('--mend')).toMatchObject({ code: 2 });
  expect(await contentOf(copy)).toHaveLength(2);
});

it('a mirror stops when another cluster takes the address of its target', async () => {
  const namespace = await create('lww');
  await client.put('k', 'v', { namespace });
  const others = new RealCluster(stage);
  const { ready, process } = await others.startNode('first', ['--init']);
  const line = `mirror -n ${namespace} -e ${cluster.endpoints()} --to ${ready.listen} --to-namespace default --cursor-file d -f`;
  const running = stage.kv(line.split(' '), { cwd: stage.dir });
  await using target = others.client();
  await expect.poll(async () => (await target.get('k')).found, { timeout: 60_000 }).toBe(true);
  await process.kill();
  const free = ['--peer-listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0'];
  await others.startNode('second', ['--init', '--listen', ready.listen, ...free]);
  expect(await running.ended).toMatchObject({ code: 78 });
});
