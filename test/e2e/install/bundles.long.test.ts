import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { cleanEnv, runKv } from '../../support/processes/kv-process.js';
import { startNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));

it('a server is built with compiled code that V8 accepts', () => {
  const check = `
    import { codeCacheOf, loadCompiled } from './bin/bundled-commands.mjs';
    console.log(loadCompiled('dist/servers.cjs', 'dist/' + codeCacheOf('servers.cjs')).cachedDataRejected);`;
  const args = ['--input-type=module', '-e', check];

  expect(spawnSync(process.execPath, args, { cwd: root }).stdout.toString()).toBe('false\n');
});

describe('another command', () => {
  function runBare(...args: readonly string[]) {
    const folder = mkdtempSync(join(tmpdir(), 'kv-bundle-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    for (const file of ['bin', 'package.json', 'oclif.manifest.json', 'dist/other-commands.cjs'])
      cpSync(join(root, file), join(folder, file), { recursive: true });
    const options = { cwd: folder, env: cleanEnv(), encoding: 'utf8' } as const;
    return spawnSync(process.execPath, ['bin/run.js', ...args], options);
  }

  it.each(['repair', 'repair list', 'repair status 7'])(
    'runs from its bundle alone: kv %s',
    (line) => {
      const { stderr } = runBare(...line.split(' '), '--unknown');

      expect(stderr).toContain(`kv help ${line.replace(' 7', '')}\n`);
    },
  );

  it('leaves an unknown subcommand to oclif, which suggests another', async () => {
    const { stderr } = await runKv(['repair', 'stats']);

    expect(stderr).toContain('kv repair status');
  });
});

describe('a key command', () => {
  const CACHE = `dist/.key-commands-${process.version}.cache`;
  const stage = new Stage();
  let endpoint: string;

  beforeAll(async () => {
    endpoint = (await startNode(stage, 'n1', ['--init'])).ready.listen;
    await runKv(['put', 'colour', 'grün', '-c', 'one', '-e', endpoint]);
  });

  afterAll(() => stage.clear());

  /** Copies the launcher and the bundle to a folder that has no other modules. */
  function bareCopy(): string {
    const folder = mkdtempSync(join(tmpdir(), 'kv-bundle-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const files = ['bin', 'package.json', 'oclif.manifest.json', 'dist/key-commands.cjs', CACHE];
    for (const file of files) cpSync(join(root, file), join(folder, file), { recursive: true });
    return folder;
  }

  function get(folder: string, ...flags: readonly string[]) {
    const args = ['bin/run.js', 'get', 'colour', '-c', 'one', '-e', endpoint, ...flags];
    return spawnSync(process.execPath, args, { cwd: folder, env: cleanEnv(), encoding: 'utf8' });
  }

  function zeroBlock(file: string, at: number): void {
    writeFileSync(file, readFileSync(file).fill(0, at, at + 4096));
  }

  function makeUnreadable(file: string): void {
    rmSync(file);
    mkdirSync(file);
  }

  it.each([
    ['with its compiled code', () => undefined],
    ['without compiled code', (file: string) => rmSync(file)],
    ['with compiled code that V8 rejects', (file: string) => writeFileSync(file, 'not code')],
    ['with an empty file of compiled code', (file: string) => writeFileSync(file, '')],
    ['with a damaged block in its compiled code', (file: string) => zeroBlock(file, 4096)],
    ['with compiled code that cannot be read', (file: string) => makeUnreadable(file)],
  ])('runs from its bundle alone, %s', (_, change) => {
    const folder = bareCopy();
    change(join(folder, CACHE));

    expect(get(folder)).toMatchObject({ status: 0, stdout: 'grün', stderr: '' });
  });

  it('does not run the compiled code of another bundle of the same length', () => {
    const folder = bareCopy();
    const file = join(folder, 'dist/key-commands.cjs');
    writeFileSync(
      file,
      readFileSync(file, 'utf8').replaceAll('an existing namespace', 'an EXISTING namespace'),
    );

    expect(get(folder, '-n', 'missing').stderr).toContain('an EXISTING namespace');
  });

  it('adds the endpoint to advice that names a command outside the bundle', () => {
    const { stderr } = get(bareCopy(), '-n', 'missing');

    expect(stderr).toContain(`kv namespace list -e ${endpoint}`);
  });

  it.each([
    ['missing', (file: string) => rmSync(file)],
    ['damaged', (file: string) => zeroBlock(file, 4096)],
  ])('still reports its error if the manifest is %s', (_, change) => {
    const folder = bareCopy();
    change(join(folder, 'oclif.manifest.json'));

    expect(get(folder, '-n', 'missing').stderr).toContain('KV_NAMESPACE_UNKNOWN');
  });

  it('loads the Unicode tables only for text that needs them', () => {
    const folder = bareCopy();
    const withoutSegmenter = (...flags: readonly string[]) => {
      const preload = ['--import', 'data:text/javascript,delete Intl.Segmenter'];
      const args = [...preload, 'bin/run.js', ...flags, '-c', 'one', '-e', endpoint];
      return spawnSync(process.execPath, args, { cwd: folder, env: cleanEnv(), encoding: 'utf8' });
    };

    expect(withoutSegmenter('put', 'shape', 'round').status).toBe(0);
    expect(withoutSegmenter('get', 'shape').stdout).toBe('round');
    expect(withoutSegmenter('get', 'shape', '-n', 'missing').stderr).toContain('KV_NAMESPACE');
    expect(get(folder, '-n', '日本').stderr).toMatch(/KV_(NAMESPACE_UNKNOWN|USAGE)/);
  });

  it('says that txn takes no arguments', async () => {
    const { stderr } = await runKv(['txn', 'put', 'a', '-e', endpoint]);

    expect(stderr).toContain('kv txn takes none');
  });

  it('does not load the library for tables', () => {
    expect(readFileSync(join(root, 'dist/key-commands.cjs')).includes('cli-table3')).toBe(false);
  });

  it('is built with compiled code that V8 accepts', () => {
    const check = `
      import { loadCompiled } from './bin/bundled-commands.mjs';
      console.log(loadCompiled('dist/key-commands.cjs', '${CACHE}').cachedDataRejected);`;
    const args = ['--input-type=module', '-e', check];

    expect(spawnSync(process.execPath, args, { cwd: root }).stdout.toString()).toBe('false\n');
  });
});
