import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect } from 'vitest';
import { endpointOf } from './real-node.js';
import type { CommandEnd, Stage } from './stage.js';
import { ROOT } from './staged-process.js';

const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
  version: string;
};

/** The file that `npm pack` writes. */
export const PACKAGE_FILE = `kv-${version}.tgz`;

const PROGRAM = `
import { GrpcClientTransport, KvClient, KvError, systemEnv, type ClientOptions, type KvManyError } from 'kv';

const [host = '', port = ''] = (process.argv[2] ?? '').split(':');
const env = systemEnv();
const endpoints = [{ host, port: Number(port) }];
const client = new KvClient({ ...env, endpoints, transport: new GrpcClientTransport(env) });
const { value } = await client.get(new TextEncoder().encode('hello'), { level: 'quorum' });
const bytes: Uint8Array | undefined = value;
console.log(new TextDecoder().decode(bytes), new KvError('KV_USAGE', 'no').code);
client.close();

// A program's own errors may use the names of KvError's facts.
class Declined extends KvError {
  subject?: string;
  constructor(readonly reason: string) {
    super('KV_USAGE', 'declined', { reason });
  }
}
class Wrapped extends KvError {
  override readonly brief = 'short';
  get reason(): string {
    return 'seven';
  }
}
const own: KvError = new Wrapped('KV_USAGE', 'no', { cause: new Declined('funds') });
if (own.reason !== 'seven') throw own;
class Sealed extends KvError {
  readonly reason = 'my own';
}

// The facts have types. With \`any\`, these callbacks would not compile.
const partsOf = (error: KvError) => error.subject?.split(':').map((part) => part.trim());
partsOf(new Sealed('KV_USAGE', 'no'));
new KvError('KV_USAGE', 'no').reason?.split('-').map((word) => word);
(error: unknown) => error instanceof KvError && error.brief?.split(' ').map((word) => word);
(error: KvManyError) => error.subject?.split(':').map((part) => part);

// The admin calls are no part of the published types.
// @ts-expect-error
void client.status;

type Transport = ClientOptions['transport'];
class Logging implements Transport {
  private readonly tracer = console;
  connect: Transport['connect'] = (to) => new GrpcClientTransport(env).connect(to);
}
class Named extends GrpcClientTransport {
  private get tracer(): string {
    return 'mine';
  }
}
for (const transport of [new Logging(), new Named(env)]) {
  const other = new KvClient({ ...env, endpoints, transport });
  await other.put('other', 'value');
  for await (const entry of other.scan()) void entry;
  other.close();
}
`;

/** This user's variables, for npm's settings and cache, without those that `npm run` adds. */
export function userEnv(): Record<string, string> {
  const entries = Object.entries(process.env).flatMap(([name, value]) =>
    value === undefined || name.startsWith('npm_') ? [] : [[name, value] as const],
  );
  return Object.fromEntries(entries);
}

/** Runs a program until it exits. */
export async function finish(
  stage: Stage,
  command: readonly string[],
  env?: Readonly<Record<string, string>>,
): Promise<CommandEnd> {
  const process = stage.run(command, { env });
  const end = await process.ended;
  return { ...end, stdout: process.stdout, stderr: process.stderr };
}

/** Packs the existing build, and unpacks it as a dependency of a new folder, which it returns. */
export async function unpackRelease(stage: Stage): Promise<string> {
  mkdirSync(join(ROOT, '.cache'), { recursive: true });
  // Inside the project, where the package finds its dependencies without installing them.
  const folder = mkdtempSync(join(ROOT, '.cache/package-'));
  // Skip the lifecycle scripts, which would rebuild.
  const pack = ['npm', 'pack', '--ignore-scripts', '--json', '--pack-destination', folder];
  expect((await finish(stage, pack)).code).toBe(0);
  const target = join(folder, 'node_modules/kv');
  mkdirSync(target, { recursive: true });
  const unpack = ['tar', 'xzf', join(folder, PACKAGE_FILE), '--strip-components=1', '-C', target];
  expect((await finish(stage, unpack)).code).toBe(0);
  return folder;
}

/** Packs kv-client from the existing build, and installs it in a project. */
export async function installClient(stage: Stage, project: string): Promise<void> {
  const pack = [process.execPath, join(ROOT, 'scripts/build/pack-client.mjs'), project];
  expect(await finish(stage, pack)).toMatchObject({ code: 0 });
  const flags = ['--offline', '--no-audit', '--no-fund', '--prefix', project];
  const file = join(project, `kv-client-${version}.tgz`);
  expect(await finish(stage, ['npm', 'install', ...flags, file])).toMatchObject({ code: 0 });
}

/**
 * Checks an installed kv as a user would: starts a node, writes, reads, runs a script, and
 * compiles and runs a TypeScript client.
 */
export async function expectWorkingKv(stage: Stage, folder: string): Promise<void> {
  const kv = [process.execPath, join(folder, 'node_modules/kv/bin/run.js')];
  const node = stage.run([
    ...[...kv, 'node', 'start', '--init', '--name', 'n1', '--data-dir', join(folder, 'n1')],
    ...['--listen', '127.0.0.1:0', '--redis-listen', '127.0.0.1:0', '--log-format', 'json'],
  ]);
  const { listen = '', redis = '' } = JSON.parse(await node.line(/"listen":/)) as Record<
    string,
    string
  >;
  const put = await finish(stage, [...kv, 'put', 'hello', 'world', '-e', listen]);
  expect(put).toMatchObject({ code: 0 });
  const get = await finish(stage, [...kv, 'get', 'hello', '-e', listen]);
  expect(get).toMatchObject({ code: 0, stdout: 'world' });
  const script = `EVAL "return redis.call('incrby', KEYS[1], 6 * 7)" 1 k\r\n`;
  expect(await text(connect(endpointOf(redis)).end(script))).toBe(':42\r\n');
  // Only such a command loads the certificate library.
  const authority = ['--name', 'test', '--no-use', '--authority', join(folder, 'authority')];
  const config = { ...userEnv(), XDG_CONFIG_HOME: join(folder, 'config') };
  expect(await finish(stage, [...kv, 'cert', 'init', ...authority], config)).toMatchObject({
    code: 0,
  });

  writeFileSync(join(folder, 'package.json'), '{"type":"module"}');
  writeFileSync(join(folder, 'program.ts'), PROGRAM);
  const compiled = await finish(stage, [
    ...[process.execPath, `${ROOT}/node_modules/typescript/bin/tsc`, join(folder, 'program.ts')],
    ...[
      '--ignoreConfig',
      '--strict',
      '--noImplicitOverride',
      '--target',
      'es2023',
      '--module',
      'nodenext',
    ],
    ...['--types', 'node', '--typeRoots', `${ROOT}/node_modules/@types`],
  ]);
  expect(compiled).toMatchObject({ code: 0, stdout: '' });
  const program = await finish(stage, [process.execPath, join(folder, 'program.js'), listen]);
  expect(program).toMatchObject({ code: 0, stdout: 'world KV_USAGE\n', stderr: '' });
  await node.kill();
}
