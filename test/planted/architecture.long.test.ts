import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const root = fileURLToPath(new URL('../..', import.meta.url));
const run = promisify(execFile);

interface Cruise {
  readonly summary: {
    readonly violations: readonly {
      readonly from: string;
      readonly rule: { readonly name: string };
      readonly to: string;
    }[];
  };
}

/** Checks a tree against the layer rules, as `npm run check` does. */
async function cruise(cwd: string, ...folders: readonly string[]): Promise<Cruise> {
  const depcruise = join(root, 'node_modules/dependency-cruiser/bin/dependency-cruiser.mjs');
  const config = join(root, '.dependency-cruiser.cjs');
  const args = [depcruise, '--config', config, '--output-type', 'json', ...folders];
  const { stdout } = await run(process.execPath, args, { cwd, maxBuffer: 64 * 1024 * 1024 });
  // `Cruise` declares the part of the reporter's format that the tests use.
  return JSON.parse(stdout) as Cruise;
}

async function filesUnder(folder: string): Promise<string[]> {
  const entries = await readdir(join(root, folder), { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(root.length).replaceAll('\\', '/'))
    .sort();
}

/** A module that breaks one rule: its path, what it imports, the rule. */
type Breach = readonly [path: string, imports: string, rule: string];

const breaches: readonly Breach[] = [
  ['src/stdx/a.ts', '../core/target.js', 'layer-stdx'],
  ['src/core/a.ts', '../env/target.js', 'layer-core'],
  ['src/core/c.ts', '../wording/target.js', 'layer-core'],
  ['src/wording/a.ts', '../env/target.js', 'layer-wording'],
  ['src/wording/b.ts', 'node:util', 'nothing-but-source'],
  ['src/env/a.ts', '../node/replica/target.js', 'layer-env'],
  ['src/env/c.ts', '../pacing/target.js', 'layer-env'],
  ['src/env/d.ts', '../measures/target.js', 'layer-env'],
  ['src/measures/a.ts', '../pacing/target.js', 'layer-measures'],
  ['src/measures/b.ts', 'node:perf_hooks', 'nothing-but-source'],
  ['src/pacing/a.ts', '../node/replica/target.js', 'layer-pacing'],
  ['src/pacing/b.ts', 'node:timers', 'nothing-but-source'],
  ['src/core/d.ts', '../pacing/target.js', 'layer-core'],
  ['src/rpc/a.ts', '../client/target.js', 'layer-rpc'],
  ['src/node/io/m.ts', '../../client/grpc/target.js', 'layer-nodeIo'],
  ['src/node/replica/e.ts', '../../rpc/target.js', 'layer-node'],
  ['src/node/replica/a.ts', '../io/target.js', 'layer-node'],
  ['src/node/a.ts', './io/target.js', 'layer-node'],
  ['src/node/replica/b.ts', '../../client/target.js', 'layer-node'],
  ['src/node/replica/c.ts', '../../sim/target.js', 'layer-node'],
  ['src/client/a.ts', '../node/replica/target.js', 'layer-client'],
  ['src/client/grpc/a.ts', '../../node/io/target.js', 'layer-clientGrpc'],
  ['src/node/io/a.ts', '../../cli/target.js', 'layer-nodeIo'],
  ['src/node/io/b.ts', '../../sim/target.js', 'layer-nodeIo'],
  ['src/node/backup/a.ts', './io/target.js', 'layer-node'],
  ['src/node/backup/b.ts', '../../host/target.js', 'layer-node'],
  ['src/node/security/io/a.ts', '../../../cli/target.js', 'layer-nodeIo'],
  ['src/node/replica/f.ts', '../../server/target.js', 'layer-node'],
  ['src/node/replica/g.ts', '../../store/io/api.js', 'layer-node'],
  ['src/node/coordinator/a.ts', '../replica/target.js', 'node-order'],
  ['src/node/admin/a.ts', '../node.js', 'node-order'],
  ['src/node/wiring/a.ts', '../unlisted/target.js', 'node-order'],
  ['src/store/a.ts', '../node/replica/target.js', 'layer-store'],
  ['src/store/b.ts', './io/target.js', 'layer-store'],
  ['src/store/c.ts', 'node:fs', 'nothing-but-source'],
  ['src/store/io/a.ts', '../../server/target.js', 'layer-storeIo'],
  ['src/store/io/b.ts', '../../node/io/target.js', 'layer-storeIo'],
  ['src/node/replica/h.ts', '../../store/target.js', 'store-through-api'],
  ['src/cli/e.ts', '../store/io/target.js', 'store-through-api'],
  ['test/unit/store/a.ts', '../../../src/sim/ok.js', 'store-tests-need-no-node'],
  ['src/server/a.ts', '../node/io/target.js', 'layer-server'],
  ['src/server/b.ts', '@grpc/grpc-js', 'grpc-in-grpc'],
  ['src/router/io/b.ts', '../../node/io/target.js', 'layer-routerIo'],
  ['src/restore/c.ts', '../node/replica/target.js', 'layer-restore'],
  ['src/restore/io/b.ts', '../../node/io/target.js', 'layer-restoreIo'],
  ['src/host/b.ts', '../store/io/api.js', 'layer-host'],
  ['src/host/a.ts', '../node/io/target.js', 'layer-host'],
  ['src/redis/a.ts', '../node/replica/target.js', 'layer-redis'],
  ['src/redis/b.ts', 'node:net', 'nothing-but-source'],
  ['src/redis/io/a.ts', '../../node/io/target.js', 'layer-redisIo'],
  ['src/router/a.ts', '../node/replica/target.js', 'layer-router'],
  ['src/router/io/a.ts', '../../cli/target.js', 'layer-routerIo'],
  ['src/restore/a.ts', './io/target.js', 'layer-restore'],
  ['src/restore/b.ts', 'node:fs', 'nothing-but-source'],
  ['src/node/security/a.ts', 'node:tls', 'nothing-but-source'],
  ['src/restore/io/a.ts', '../../cli/target.js', 'layer-restoreIo'],
  ['src/sim/a.ts', '../cli/target.js', 'layer-sim'],
  ['src/generated/a.ts', '../stdx/target.js', 'layer-generated'],
  ['src/tui/a.ts', '../cli/target.js', 'layer-tui'],
  ['src/cli/a.ts', '../commands/target.js', 'layer-cli'],
  ['src/commands/a.ts', '../node/replica/target.js', 'layer-commands'],
  ['src/node/io/c.ts', 'classic-level', 'leveldb-in-io-level'],
  ['src/node/io/d.ts', '@grpc/grpc-js', 'grpc-in-grpc'],
  ['src/cli/b.ts', '@grpc/grpc-js', 'grpc-in-grpc'],
  ['src/node/io/e.ts', '@oclif/core', 'oclif-in-cli'],
  ['src/cli/c.ts', 'ink', 'ink-in-tui'],
  ['src/commands/b.ts', 'react', 'ink-in-tui'],
  ['src/stdx/b.ts', 'node:fs', 'nothing-but-source'],
  ['src/core/b.ts', 'zod', 'nothing-but-source'],
  ['src/env/b.ts', 'node:timers', 'nothing-but-source'],
  ['src/node/replica/d.ts', 'node:crypto', 'nothing-but-source'],
  ['src/client/b.ts', 'zod', 'nothing-but-source'],
  ['src/sim/b.ts', 'node:perf_hooks', 'nothing-but-source'],
  ['src/node/io/f.ts', '../../generated/target.js', 'generated-in-grpc'],
  ['src/sim/c.ts', '../client/through.js', 'sim-reaches-no-socket'],
  ['src/cli/d.ts', '../tui/target.js', 'dashboard-on-demand'],
  ['src/host/s.ts', './objects/s3-requests.js', 'sdk-in-s3-thread'],
  ['src/node/io/g.ts', '../../../test/support/target.js', 'source-stands-alone'],
  ['test/e2e/store/a.ts', '../../unit/target.js', 'suites-stand-alone'],
  ['test/support/a.ts', '../unit/target.js', 'suites-stand-alone'],
  ['bench/a.ts', '../test/unit/target.js', 'suites-stand-alone'],
  ['src/node/io/h.ts', 'undeclared', 'no-dev-dependency'],
  ['src/node/io/i.ts', 'dev-only', 'no-dev-dependency'],
  ['src/node/io/l.ts', './missing.js', 'resolvable'],
];

/** Imports that look like breaches but are allowed. */
const allowed: readonly (readonly [path: string, imports: string])[] = [
  ['src/store/io/level/ok.ts', 'classic-level'],
  ['src/node/io/grpc/ok.ts', '@grpc/grpc-js'],
  ['src/client/grpc/ok.ts', '../../generated/target.js'],
  ['src/node/backup/io/ok.ts', 'node:fs'],
  ['src/node/hints/ok.ts', '../replica/target.js'],
  ['src/node/security/io/ok.ts', '../../node.js'],
  ['src/restore/ok.ts', '../store/api/target.js'],
  ['src/cli/ok.ts', '../store/io/api.js'],
  ['src/router/io/ok.ts', '../../server/target.js'],
  ['src/server/grpc/ok.ts', '@grpc/grpc-js'],
  ['src/commands/ok.ts', '@oclif/core'],
  ['src/tui/ok.ts', 'ink'],
  ['src/node/replica/ok.ts', '../../env/target.js'],
  ['src/store/ok.ts', '../pacing/target.js'],
  ['src/sim/ok.ts', '../node/replica/target.js'],
  ['test/unit/cli/ok.ts', '../target.js'],
  ['test/e2e/ok.ts', '../support/target.js'],
];

const packages = ['classic-level', 'zod', 'ink', 'react', '@oclif/core', '@grpc/grpc-js'];

/** Writes a project that contains exactly the breaches in the table. */
async function plant(folder: string): Promise<void> {
  const write = async (path: string, text: string) => {
    await mkdir(dirname(join(folder, path)), { recursive: true });
    await writeFile(join(folder, path), text);
  };
  const dependencies = Object.fromEntries(packages.map((name) => [name, '1.0.0']));
  await write(
    'package.json',
    JSON.stringify({ type: 'module', dependencies, devDependencies: { 'dev-only': '1.0.0' } }),
  );
  await write('tsconfig.json', '{"compilerOptions": {"module": "nodenext"}}');
  for (const name of [...packages, 'undeclared', 'dev-only']) {
    await write(`node_modules/${name}/package.json`, JSON.stringify({ name, main: 'index.js' }));
    await write(`node_modules/${name}/index.js`, '');
  }

  // Every imported file exists, and is empty unless it is written below.
  for (const [path, imports, rule] of [...breaches, ...allowed])
    if (imports.startsWith('.') && rule !== 'resolvable')
      await write(join(dirname(path), imports.replace(/js$/, 'ts')), '');
  await write(
    'src/client/through.ts',
    "export type T = typeof import('./grpc/target.js').target;\n",
  );
  for (const [path, imports] of [...breaches, ...allowed])
    await write(path, `import '${imports}';\n`);
}

describe('layer rules', () => {
  let folder: string;
  let found: readonly string[];

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'kv-layers-'));
    await plant(folder);
    const { summary } = await cruise(folder, 'src', 'test', 'bench');
    found = summary.violations.map(({ from, rule }) => `${from} ${rule.name}`);
  });

  afterAll(async () => {
    await rm(folder, { recursive: true, force: true });
  });

  it.each(breaches)('reject %s importing %s (%s)', (path, _imports, rule) => {
    expect(found).toContain(`${path} ${rule}`);
  });

  it.each(allowed)('allow %s to import %s', (path) => {
    expect(found.filter((line) => line.startsWith(path))).toEqual([]);
  });

  it('each have a failing example', async () => {
    const config: unknown = createRequire(import.meta.url)('../../.dependency-cruiser.cjs');
    // dependency-cruiser has already validated the configuration against its schema.
    const { forbidden } = config as { readonly forbidden: readonly { readonly name: string }[] };
    const proven = new Set(breaches.map(([, , rule]) => rule));

    expect(forbidden.map(({ name }) => name).filter((name) => !proven.has(name))).toEqual([]);
  });
});

describe('source files', () => {
  it('have descriptive names in kebab-case, or PascalCase for components', async () => {
    const wrong = [...(await filesUnder('src')), ...(await filesUnder('test'))]
      .filter((path) => /\.tsx?$/.test(path) && !path.startsWith('src/generated/'))
      .filter((path) => {
        const name = basename(path).replace(/\..*/, '');
        const kebab = /^[a-z0-9]+(-[a-z0-9]+)*$/.test(name);
        const component = path.endsWith('.tsx') && /^[A-Z][A-Za-z0-9]*$/.test(name);
        const vague = /^(utils?|helpers?|misc|common|.*-manager|.*-impl)$/.test(name);
        const barrel = name === 'index' && !path.startsWith('src/commands/');
        return vague || barrel || !(kebab || component);
      });

    expect(wrong).toEqual([]);
  });

  it('contain no skipped, focused or todo tests', async () => {
    const marked: string[] = [];
    for (const path of (await filesUnder('test')).filter((name) => name.endsWith('.test.ts'))) {
      const text = await readFile(join(root, path), 'utf8');
      if (/\b(describe|it|test)\.(skip|only|todo|fails|skipIf|runIf)\b/.test(text))
        marked.push(path);
    }

    expect(marked).toEqual([]);
  });
});

describe('the command manifest', () => {
  it('lists exactly the existing commands and has the package version', async () => {
    const json = async (path: string): Promise<unknown> =>
      JSON.parse(await readFile(join(root, path), 'utf8'));
    const ids = (await filesUnder('src/commands')).map((path) =>
      path
        .slice('src/commands/'.length)
        .replace(/(\/?index)?\.ts$/, '')
        .replaceAll('/', ':'),
    );
    const { version } = (await json('package.json')) as { version: string };
    const manifest = (await json('oclif.manifest.json')) as { commands: object; version: string };

    expect(Object.keys(manifest.commands)).toEqual(ids.sort());
    expect(manifest.version).toBe(version);
  });
});
