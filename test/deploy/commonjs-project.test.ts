import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { finish, unpackRelease } from '../support/processes/installed-kv.js';
import { startNode } from '../support/processes/real-node.js';
import { Stage } from '../support/processes/stage.js';
import { ROOT } from '../support/processes/staged-process.js';

/** TypeScript 5 and Jest, from `test/deploy/consumer/package.json`. */
const TOOLS = join(ROOT, '.cache/consumer/node_modules');

const PROGRAM = `
import { connect, KvClient } from 'kv';
import { KvError } from 'kv/errors';
import { GrpcClientTransport } from 'kv/grpc';
import { systemEnv } from 'kv/system-env';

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

test('the entry points share their classes', async () => {
  expect(require('kv/errors').KvError).toBe(KvError);
  const kv = await connect();
  await expect(kv.get('')).rejects.toBeInstanceOf(KvError);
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
  if (!existsSync(TOOLS)) throw new Error('Jest is missing: run scripts/install-deploy-tools.sh');
  folder = await unpackRelease(stage);
  writeFileSync(join(folder, 'package.json'), '{"type":"commonjs"}');
  writeFileSync(join(folder, 'program.ts'), PROGRAM);
  writeFileSync(join(folder, 'kv.test.js'), JEST_TESTS);
  env = { KV_ENDPOINTS: (await startNode(stage, 'n1', ['--init'])).ready.listen };
});

afterAll(async () => {
  await stage.clear();
  rmSync(folder, { recursive: true, force: true });
});

const node = (...args: string[]) => finish(stage, [process.execPath, ...args], env);

it.each(['commonjs', 'node16'])('TypeScript 5 compiles a program for %s', async (module) => {
  const compiled = await node(
    ...[join(TOOLS, 'typescript/bin/tsc'), join(folder, 'program.ts'), '--strict'],
    ...['--target', 'es2020', '--module', module],
    ...['--types', 'node', '--typeRoots', join(TOOLS, '@types')],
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

it.each([false, true])('Jest runs tests, with fake timers from the start: %s', async (isFake) => {
  const config = { rootDir: folder, testTimeout: 30_000, fakeTimers: { enableGlobally: isFake } };
  const end = await node(
    ...[join(TOOLS, 'jest/bin/jest.js'), '--runInBand', '--no-watchman'],
    ...['--cacheDirectory', join(stage.dir, 'jest'), '--config', JSON.stringify(config)],
  );
  expect(end.stderr).toMatch(/^Tests: +2 passed, 2 total$/m);
  expect(end.code).toBe(0);
});
