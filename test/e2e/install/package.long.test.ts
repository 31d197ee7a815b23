import { cpSync, existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { expectWorkingKv, finish, unpackRelease } from '../../support/processes/installed-kv.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

let stage: Stage;
let folder: string;
let target: string;

beforeAll(async () => {
  stage = new Stage();
  folder = await unpackRelease(stage);
  target = join(folder, 'node_modules/kv');
});

afterAll(async () => {
  await stage.clear();
  rmSync(folder, { recursive: true, force: true });
});

const read = (path: string): string => readFileSync(join(target, path), 'utf8');

it('the package of a built clone contains all the code and types it needs', async () => {
  await expectWorkingKv(stage, folder);
});

it('the package contains every page, and every other file but source code, that its pages link to', () => {
  const files = readdirSync(target, { recursive: true, encoding: 'utf8' });
  const linked = files
    .filter((file) => file.endsWith('.md'))
    .flatMap((page) =>
      [...read(page).matchAll(/\]\(([^#:)]+)[#)]/g)].map(([, path = '']) =>
        join(dirname(page), path),
      ),
    );
  expect(linked).toContain('docs/coding/redis.md');
  expect(linked.filter((path) => !path.endsWith('.ts') && !existsSync(join(target, path)))).toEqual(
    [],
  );
});

it('`npm ci` in a clone has nothing to warn about', async () => {
  for (const file of ['package.json', 'package-lock.json', '.npmrc'])
    cpSync(join(ROOT, file), join(stage.dir, 'clone', file));
  const flags = [
    '--dry-run',
    '--offline',
    '--ignore-scripts',
    '--prefix',
    join(stage.dir, 'clone'),
  ];
  expect(await finish(stage, ['npm', 'ci', ...flags])).toMatchObject({ code: 0, stderr: '' });
});

it.each([
  ['dist/key-commands.cjs', ['@grpc/grpc-js', '@oclif/core', '@bufbuild/protobuf']],
  ['dist/other-commands.cjs', ['@grpc/grpc-js', '@oclif/core', 'cli-table3']],
  ['dist/servers.cjs', ['@grpc/grpc-js', 'pino', 'prom-client']],
  ['dist/host/objects/s3-worker.js', ['@aws-sdk/client-s3', '@smithy/core']],
  ['dist/commonjs/library.cjs', ['@grpc/grpc-js', '@bufbuild/protobuf']],
  ['dist/tui/main.mjs', ['ink', 'react', 'yoga-layout']],
])('the package has the licences of what %s bundles', (bundle, some) => {
  expect(read('THIRD_PARTY_NOTICES.md')).toContain(`${bundle}.LICENSES.txt`);
  const notices = read(`${bundle}.LICENSES.txt`).split(/^=== /m).slice(1);
  // The wrapper of a module names its file.
  const named = [
    ...read(bundle).matchAll(
      /"[\w@./-]*?node_modules\/((?:@[\w-]+\/)?[\w.-]+)\/(?!node_modules)[\w./-]+"\(/g,
    ),
  ];
  expect(notices.map((notice) => notice.split(' ')[0])).toEqual(
    expect.arrayContaining([...some, ...named.map(([, name]) => name)]),
  );
  for (const notice of notices) expect(notice).toMatch(/copyright/i);
});

it('the bill of materials lists what is installed, bundled or copied, and no build tool', async () => {
  const file = join(stage.dir, 'sbom.cdx.json');
  const written = await finish(stage, [
    process.execPath,
    `${ROOT}/scripts/build/write-sbom.mjs`,
    file,
  ]);
  expect(written).toMatchObject({ code: 0 });
  const { components, dependencies } = JSON.parse(readFileSync(file, 'utf8')) as {
    components: { name: string; purl: string; 'bom-ref': string }[];
    dependencies: { dependsOn: string[] }[];
  };
  const names = components.map(({ name }) => name);
  const bundled = read('dist/host/objects/s3-worker.js.LICENSES.txt').match(/(?<=^=== )\S+/gm);
  expect(names).toEqual(
    expect.arrayContaining([
      'classic-level',
      'leveldb',
      'lua-redis-wasm',
      '@aws-sdk/client-s3',
      ...(bundled ?? ['']),
    ]),
  );
  expect(names.filter((name) => /^(?:vitest|eslint|esbuild|typescript)$/.test(name))).toEqual([]);
  expect(components.filter(({ purl }) => !purl.startsWith('pkg:'))).toEqual([]);
  expect(new Set(components.map((one) => one['bom-ref'])).size).toBe(components.length);
  expect(dependencies).toHaveLength(components.length + 1);
  expect(components.map((one) => one['bom-ref'])).toEqual(
    expect.arrayContaining(dependencies.flatMap(({ dependsOn }) => dependsOn)),
  );
});
