import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ESLint } from 'eslint';
import { describe, expect, it, onTestFinished } from 'vitest';

const root = fileURLToPath(new URL('../..', import.meta.url));

describe('lint rules', () => {
  const eslint = new ESLint({ cwd: root });
  const lint = async (filePath: string, text: string) => {
    const [result] = await eslint.lintText(text, { filePath: join(root, filePath) });
    return (result?.messages ?? []).map(({ line, ruleId }) => `${line} ${ruleId ?? 'parser'}`);
  };

  it('keep time, randomness and process state out of the deterministic layers', async () => {
    const lines = [
      'Date.now()',
      'Math.random()',
      'Math.exp(1)',
      'Math.log(2)',
      'Math.pow(2, 0.5)',
      'setTimeout(() => 1, 1)',
      'setInterval(() => 1, 1)',
      'setImmediate(() => 1)',
      'performance.now()',
      'process.pid',
      'Buffer.from([1])',
      'crypto.randomUUID()',
      'AbortSignal.timeout(1)',
      'Atomics.waitAsync(new Int32Array(1), 0, 0)',
      'new WeakRef({})',
      'new FinalizationRegistry(() => undefined)',
      'new Intl.Collator()',
      "'a'.localeCompare('b')",
      '(1).toLocaleString()',
      "'I'.toLocaleLowerCase()",
      'navigator.hardwareConcurrency',
      'new MessageChannel()',
      'new BroadcastChannel("a")',
      'eval("1")',
      'new Function("return 1")',
      'import.meta.url',
    ];
    const text = lines.map((line, at) => `export const a${at} = ${line};\n`).join('');
    const found = await lint('src/stdx/assert.ts', text);
    const caught = found.filter((line) => line.includes('no-restricted'));

    expect(new Set(caught.map((line) => Number(line.split(' ')[0])))).toEqual(
      new Set(lines.map((_, at) => at + 1)),
    );
  });

  it('forbid a search for words in a message, but not for a name', async () => {
    const searches = [
      "error.message.includes('is revoked')",
      'error.message.startsWith(`${name} is down`)',
      '/not a member/.test(error.message)',
      'WORDS.exec(error.message)',
      "error.message.replace(/check the context/, '')",
      "error.message === 'it is down'",
      'error.message.startsWith(`${name} `)',
      "error.message.split('\\n')",
    ];
    const text = searches
      .map((one, at) => `export const f${at} = (error: Error, name: string) => [name, ${one}];\n`)
      .join('');
    const found = await lint('src/stdx/assert.ts', `${text}const WORDS = /down/;\n`);

    expect(found.filter((line) => line.includes('kv/'))).toEqual(
      [1, 2, 3, 4, 5, 6].map((line) => `${line} kv/no-message-search`),
    );
  });

  it('forbid variables that are packed into a tuple, but not a swap or the items of a list', async () => {
    const lines = [
      'const [a, b] = [1, 2];',
      "const [c, d] = ['written', []] as const;",
      'let [e, f]: [number, number] = [1, 2];',
      'for (let [g, h] = [0, 1]; g < h; g++) h--;',
      '[e, f] = [f, e];',
      'const [first] = [...new Set([a, b])];',
      "const [head, tail] = c.split('t');",
      'for (const [key, value] of [[d, first]]) structuredClone([key, value, head, tail]);',
    ];
    const found = await lint('src/stdx/assert.ts', `${lines.join('\n')}\n`);

    expect(found.filter((line) => line.includes('kv/'))).toEqual(
      [1, 2, 3, 4].map((line) => `${line} kv/no-packed-declaration`),
    );
  });

  it('allow deterministic built-ins', async () => {
    const lines = [
      'queueMicrotask(() => undefined);',
      'export const first = Promise.race([Promise.resolve(1), Promise.resolve(2)]);',
      'export const one = Promise.any([Promise.resolve(1), Promise.resolve(2)]);',
      'export const copy = structuredClone({ a: 1 });',
      "export const names = ['b', 'a'].sort();",
      'for (const [key, value] of new Map([[1, 2]])) structuredClone([key, value]);',
      'export const fields = Object.keys({ b: 1, a: 2 });',
    ];
    expect(await lint('src/stdx/assert.ts', `${lines.join('\n')}\n`)).toEqual([]);
  });

  it.each([
    'src/stdx/assert.ts',
    'src/core/limits.ts',
    'src/wording/verdict.ts',
    'src/env/clock.ts',
    'src/measures/slow-log.ts',
    'src/pacing/pacer.ts',
    'src/store/store.ts',
    'src/node/node.ts',
    'src/node/backup/backup-job.ts',
    'src/restore/spool.ts',
    'src/sim/wire.ts',
    'src/client/client.ts',
  ])('forbid for-in loops in %s', async (path) => {
    const loop = 'export const f = (x: object): void => {\n  for (const k in x) f({ k });\n};\n';
    expect(await lint(path, loop)).toEqual(['2 no-restricted-syntax']);
  });

  it.each([
    'src/node/io/seeds.ts',
    'src/store/io/api.ts',
    'src/restore/io/open-backup.ts',
    'src/host/turn.ts',
  ])('let %s read clocks and paths', async (path) => {
    const text = 'export const now = Date.now();\nexport const here = import.meta.url;\n';
    expect(await lint(path, text)).toEqual([]);
  });

  it.each([
    "Reflect.get(server, 'anything')",
    "Object.defineProperty(server, 'anything', {})",
    "server['anything']",
    'server._anything',
    'class extends server { _anything() {} }',
    'server as unknown as { anything: 1 }',
    'server as { http2Servers?: 1 }',
    "1;\nimport '@grpc/grpc-js/build/src/server.js'",
  ])("allow %s only in the folder for gRPC's private parts", async (access) => {
    const text = `export const server = {};\nexport const found = ${access};\n`;
    for (const folder of ['rpc', 'server/grpc', 'client/grpc', 'node/io/grpc', 'router/io/grpc'])
      expect(await lint(`src/${folder}/a.ts`, text)).toEqual([
        expect.stringContaining('no-restricted-syntax'),
      ]);
    expect(await lint('src/rpc/grpc-internals/a.ts', text)).toEqual([]);
  });

  it.each<readonly [what: string, rule: string, text: string]>([
    [
      'an import of a type as a value',
      '@typescript-eslint/consistent-type-imports',
      "import { Heap } from './heap.js';\nexport type T = Heap<number>;\n",
    ],
    ['any', '@typescript-eslint/no-explicit-any', 'export const f = (x: any): unknown => x;\n'],
    [
      'a fourth parameter',
      '@typescript-eslint/max-params',
      'export const f = (a: 1, b: 1, c: 1, d: 1): number => a + b + c + d;\n',
    ],
    ['a default export', 'no-restricted-exports', 'export default 1;\n'],
    ['a suppression', 'no-restricted-exports', '/* eslint-disable */\nexport default 1;\n'],
    ['a suppression for oxlint', 'no-warning-comments', '// oxlint-disable-next-line\n'],
    ['a re-export', 'no-restricted-syntax', "export * from './heap.js';\n"],
    ['an enum', 'no-restricted-syntax', 'export enum E {\n  A,\n}\n'],
    ['a namespace', 'no-restricted-syntax', 'export namespace N {\n  export const a = 1;\n}\n'],
    ['the private keyword', 'no-restricted-syntax', 'export class C {\n  private x = 1;\n}\n'],
    [
      'a parameter property',
      'no-restricted-syntax',
      'export class C {\n  constructor(readonly x: number) {}\n}\n',
    ],
    ['a file of 601 lines', 'max-lines', 'export {};\n'.repeat(601)],
    [
      'a function of 71 lines',
      'max-lines-per-function',
      `export function f(): void {\n${'  f();\n'.repeat(69)}}\n`,
    ],
  ])('reject %s with %s', async (_what, rule, text) => {
    const found = await lint('src/stdx/assert.ts', text);

    expect(found.map((line) => line.split(' ')[1])).toContain(rule);
  });
});

describe('lint rules that need types or other files', () => {
  it.each<readonly [what: string, rule: string, text: string]>([
    ['a cycle through a type', 'no-cycle', "import './other.js';\nexport type T = 1;\n"],
    ['a floating promise', 'no-floating-promises', 'async function f(): Promise<void> {}\nf();\n'],
    [
      'an async function whose result is ignored',
      'no-misused-promises',
      'export const f = (g: (h: () => void) => void): void => g(async () => undefined);\n',
    ],
    [
      'a non-exhaustive switch',
      'switch-exhaustiveness-check',
      "export function f(x: 'a' | 'b'): 1 | 2 {\n  switch (x) {\n    case 'a':\n      return 1;\n  }\n  return 2;\n}\n",
    ],
    [
      'numbers sorted as strings',
      'require-array-sort-compare',
      'export const f = (x: number[]): number[] => x.sort();\n',
    ],
    [
      'numbers sorted as strings by toSorted',
      'require-array-sort-compare',
      'export const f = (x: number[]): number[] => x.toSorted();\n',
    ],
  ])('reject %s with %s', (_what, rule, text) => {
    const folder = mkdtempSync(join(tmpdir(), 'kv-lint-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, 'tsconfig.json'), '{ "compilerOptions": { "lib": ["es2023"] } }');
    writeFileSync(join(folder, 'planted.ts'), `/* eslint-disable */\n${text}`);
    writeFileSync(
      join(folder, 'other.ts'),
      "import type { T } from './planted.js';\nexport type U = T;\n",
    );
    const args = ['node_modules/oxlint/bin/oxlint', '--config', '.oxlintrc.json', folder];

    const { status, stdout } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });

    expect(stdout).toContain(rule);
    expect(status).toBe(1);
  });
});
