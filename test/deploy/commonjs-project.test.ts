import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { finish, unpackRelease } from '../support/processes/installed-kv.js';
import { startNode } from '../support/processes/real-node.js';
import { Stage } from '../support/processes/stage.js';
import { consumerTool } from './tools.js';

const PROGRAM = `
import { connect, GrpcClientTransport, KvClient, KvError, systemEnv } from 'kv';

async function main(): Promise<void> {
  const kv: KvClient = await connect();
  await kv.put('hello', 'world');
  const text: string | undefined = (await kv.get('hello')).text();
  // @ts-expect-error This would compile if the import had no types.
  void kv.missing;
  const refusal: unknown = await kv.get('').catch((error: unknown) => error);
  console.log(text, refusal instanceof KvError, typeof new GrpcClientTransport(systemEnv()));
  await kv.close();
}
void main();`;

const JEST_TESTS = `
const { connect, KvError } = require('kv');

test('errors have the exported class', async () => {
  const kv = await connect();
  await expect(kv.get('')).rejects.toBeInstanceOf(KvError);
  await kv.close();
});

test('text, signals and admin calls work', async () => {
  const kv = await connect();
  const text = 'größer '.repeat(100);
  await kv.put('text', text, { signal: new AbortController().signal });
  expect((await kv.get('text')).text()).toBe(text);
  expect((await kv.status()).nodes[0].name).toBe('n1');
  await kv.close();
});

test('a transaction finds the newest built-ins', async () => {
  const kv = await connect({ namespace: 'bank' });
  await kv.transaction(async (t) => t.put('ada', String((await t.get('bob')).found)));
  expect((await kv.get('ada')).text()).toBe('false');
  await kv.close();
});

test('calls work under fake timers', async () => {
  const early = await connect();
  jest.useFakeTimers({ now: 0 });
  for (const kv of [early, await connect()]) {
    await kv.put('jest', Buffer.from('value'));
    jest.advanceTimersByTime(3_600_000);
    expect((await kv.get('jest')).text()).toBe('value');
    expect(await kv.scan({ prefix: 'jest' }).count()).toBe(1);
    await kv.close();
  }
});`;

const stage = new Stage();
let folder: string;
let env: Record<string, string>;

beforeAll(async () => {
  folder = await unpackRelease(stage);
  writeFileSync(join(folder, 'package.json'), '{"type":"commonjs"}');
  writeFileSync(join(folder, 'program.ts'), PROGRAM);
  writeFileSync(join(folder, 'kv.test.js'), JEST_TESTS);
  env = { KV_ENDPOINTS: (await startNode(stage, 'n1', ['--init'])).ready.listen };
  await stage.command(['namespace', 'create', 'bank', '--mode', 'serial'], { env });
});

afterAll(async () => {
  await stage.clear();
  rmSync(folder, { recursive: true, force: true });
});

const node = (...args: string[]) => finish(stage, [process.execPath, ...args], env);

it.each(['commonjs', 'node16'])('TypeScript 5 compiles a program for %s', async (module) => {
  const compiled = await node(
    ...[consumerTool('typescript/bin/tsc'), join(folder, 'program.ts'), '--strict'],
    ...['--target', 'es2020', '--module', module],
    ...['--types', 'node', '--typeRoots', consumerTool('@types')],
  );
  expect(compiled).toMatchObject({ code: 0, stdout: '' });
  for (const flags of [[], ['--no-experimental-require-module']]) {
    const end = await node(...flags, join(folder, 'program.js'));
    expect(end).toMatchObject({ code: 0, stdout: 'world true object\n', stderr: '' });
  }
});

it('`require` and `import` give one copy of each class', async () => {
  const file = join(folder, 'both.js');
  writeFileSync(
    file,
    `import('kv').then((kv) => console.log(kv.KvError === require('kv').KvError));`,
  );
  expect(await node(file)).toMatchObject({ code: 0, stdout: 'true\n' });
});

it.each([
  ['node', false],
  ['node', true],
  ['jsdom', false],
  ['jsdom', true],
])('Jest runs tests in %s, with fake timers from the start: %s', async (environment, isFake) => {
  const config = {
    rootDir: folder,
    testEnvironment: consumerTool(`jest-environment-${environment}`),
    testTimeout: 30_000,
    fakeTimers: { enableGlobally: isFake },
  };
  const end = await node(
    ...[consumerTool('jest/bin/jest.js'), '--runInBand', '--no-watchman'],
    ...['--cacheDirectory', join(stage.dir, 'jest'), '--config', JSON.stringify(config)],
  );
  expect(end.stderr).toMatch(/^Tests: +4 passed, 4 total$/m);
  expect(end.code).toBe(0);
});
