import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { assert } from '../../src/stdx/assert.js';
import { finish, installClient, unpackRelease } from '../support/processes/installed-kv.js';
import { startNode } from '../support/processes/real-node.js';
import { Stage } from '../support/processes/stage.js';
import { consumerTool } from './tools.js';

const PACKAGES = ['kv', 'kv-client'];

const stage = new Stage();
/** A project that has both packages. */
let folder: string;
let env: Record<string, string>;

beforeAll(async () => {
  folder = await unpackRelease(stage);
  await installClient(stage, stage.dir);
  cpSync(join(stage.dir, 'node_modules/kv-client'), join(folder, 'node_modules/kv-client'), {
    recursive: true,
  });
  write('package.json', '{}');
  env = { KV_ENDPOINTS: (await startNode(stage, 'n1', ['--init'])).ready.listen };
});

afterAll(async () => {
  await stage.clear();
  rmSync(folder, { recursive: true, force: true });
});

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

async function outputOf(...args: readonly string[]): Promise<string> {
  const end = await finish(stage, [process.execPath, ...args], env);
  expect(end, end.stdout).toMatchObject({ code: 0, stderr: '' });
  return end.stdout;
}

describe.each(PACKAGES)('a program that imports %s', (name) => {
  const program = `
    import { connect, KvError } from '${name}';
    connect().then(async (kv) => {
      await kv.put('k', 'v');
      const { message } = await kv.get('').catch((error) => error);
      console.log((await kv.get('k')).text(), (await kv.status()).nodes[0].name, message);
      console.log(JSON.stringify(new KvError('KV_UNAVAILABLE', '').row));
      await kv.close();
    });`;
  const tool = (path: string): string => `require(${JSON.stringify(consumerTool(path))})`;
  const rollup = (format: string): string => `
    const plugins = [
      ${tool('@rollup/plugin-node-resolve')}.nodeResolve({ preferBuiltins: true }),
      ${tool('@rollup/plugin-commonjs')}(),
      ${tool('@rollup/plugin-json')}(),
    ];
    ${tool('rollup')}
      .rollup({ input, plugins, onwarn() {} })
      .then((bundle) => bundle.write({ file, format: '${format}', inlineDynamicImports: true }));`;
  const webpack = (mode: string): string => `
    const output = { path: path.dirname(file), filename: path.basename(file) };
    ${tool('webpack')}({ entry: input, output, mode: '${mode}', target: 'node' }, (error, stats) => {
      if (error || stats.hasErrors() || stats.hasWarnings()) console.error(error ?? stats.toString());
    });`;

  it.each([
    ['Rollup as an ES module', 'mjs', () => rollup('es')],
    ['Rollup as CommonJS', 'cjs', () => rollup('cjs')],
    ['webpack', 'cjs', () => webpack('production')],
  ])('runs the same when bundled by %s', async (_, extension, script) => {
    const input = write('program.mjs', program);
    // Outside the project, so that the bundle finds no dependencies.
    const file = join(stage.dir, `bundle.${extension}`);
    const paths = `const [input, file] = ${JSON.stringify([input, file])};`;
    await outputOf('--eval', paths + script());
    expect(await outputOf(file)).toBe(await outputOf(input));
  });
});

describe('the types', () => {
  it.each(PACKAGES)('that the signatures of %s mention are all exported', (entry) => {
    expect(unexportedTypes(write('all.mts', `export * from '${entry}';`))).toEqual([]);
  });

  // Those of `kv` import the types of Node.js 26, which TypeScript 5.0 cannot read.
  it.each([
    ['typescript-5.0', 'commonjs', 'kv-client'],
    ['typescript-5.0', 'node16', 'kv-client'],
    ['typescript', 'commonjs', 'kv'],
    ['typescript', 'node16', 'kv'],
  ])('compile with %s for %s, with declarations and beside %s', async (compiler, module, other) => {
    const file = write('typed.ts', TYPED.replace("'kv'", `'${other}'`));
    const flags = ['--strict', '--declaration', '--target', 'es2022', '--module', module];
    const tsc = consumerTool(`${compiler}/bin/tsc`);
    const config = { compilerOptions: { types: [] }, files: [file] };
    expect(
      await outputOf(tsc, '-p', write('tsconfig.json', JSON.stringify(config)), ...flags),
    ).toBe('');
    expect(readFileSync(join(folder, 'typed.d.ts'), 'utf8')).not.toMatch(/\bany\b|\/dist\//);
  });
});

const TYPED = `
  import type * as whole from 'kv';
  import type { FoundValue, GetResult, KvClient, KvManyError, ScanEntry, Change } from 'kv-client';
  export const save = (kv: KvClient) => kv.put('k', 'v');
  export const check = (kv: KvClient) => kv.exists('k');
  export const saveWhole = (kv: whole.KvClient) => kv.put('k', 'v');
  type Own = [KvClient, GetResult, FoundValue, ScanEntry, Change, KvManyError];
  type Other = [whole.KvClient, whole.GetResult, whole.FoundValue, whole.ScanEntry, whole.Change, whole.KvManyError];
  export const there = (own: Own): Other => own;
  export const back = (other: Other): Own => other;`;

/** Returns the package's types that the exports of a module mention, but that it does not export. */
function unexportedTypes(file: string): readonly string[] {
  const program = ts.createProgram([file], {
    module: ts.ModuleKind.Node16,
    noLib: true,
    types: [],
  });
  const checker = program.getTypeChecker();
  const targetOf = (symbol: ts.Symbol): ts.Symbol =>
    symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  const source = program.getSourceFile(file);
  const module = source && checker.getSymbolAtLocation(source);
  assert(module !== undefined, 'the file is a module');
  const exported = new Set(checker.getExportsOfModule(module).map(targetOf));
  expect(exported.size).toBeGreaterThan(0);
  const named = ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias | ts.SymbolFlags.Class;
  const missing = new Set<string>();
  const visit = (node: ts.Node): void => {
    ts.forEachChild(node, visit);
    const symbol = ts.isIdentifier(node) ? checker.getSymbolAtLocation(node) : undefined;
    const type = symbol && targetOf(symbol);
    const isOwn = type?.declarations?.[0]?.getSourceFile().fileName.startsWith(folder) === true;
    if (isOwn && type.flags & named && !exported.has(type)) missing.add(type.name);
  };
  for (const { declarations } of exported) declarations?.forEach(visit);
  return [...missing];
}
