import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build, type BuildOptions } from 'esbuild';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { finish } from '../../support/processes/installed-kv.js';
import { startNode } from '../../support/processes/real-node.js';
import { Stage, type CommandEnd } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

const WITH_CONNECT = `
import { connect, KvError } from 'kv';
connect(process.argv[2]).then(async (kv) => {
  await kv.put('k', 'v');
  const refusal = await kv.get('').catch((error) => error);
  console.log(await kv.scan().count(), refusal instanceof KvError, 'require' in globalThis);
  await kv.close();
});`;

const WITH_TRANSPORT = `
import { GrpcClientTransport, systemEnv } from 'kv';
const [host, port] = process.argv[2].split(':');
const connection = new GrpcClientTransport(systemEnv()).connect({ host, port: Number(port) });
connection.describe(30_000).then(({ name }) => console.log(name)).finally(() => connection.close());`;

let stage: Stage;
let address: string;
/** Outside the project, so that a bundle finds no node_modules. */
let folder: string;

beforeAll(async () => {
  stage = new Stage();
  folder = mkdtempSync(join(tmpdir(), 'kv-bundle-'));
  address = (await startNode(stage, 'n1', ['--init'])).ready.listen;
});

afterAll(async () => {
  await stage.clear();
  rmSync(folder, { recursive: true, force: true });
});

async function runBundled(contents: string, options: BuildOptions): Promise<CommandEnd> {
  const outfile = join(folder, options.format === 'esm' ? 'program.mjs' : 'program.cjs');
  const stdin = { contents, resolveDir: ROOT };
  const { warnings } = await build({ stdin, outfile, bundle: true, platform: 'node', ...options });
  expect(warnings).toEqual([]);
  return await finish(stage, [process.execPath, outfile, address]);
}

it.each<BuildOptions>([
  { format: 'esm' },
  { format: 'esm', minify: true },
  { format: 'cjs', minify: true },
])('a program runs as an esbuild bundle: %j', async (options) => {
  const end = await runBundled(WITH_CONNECT, options);
  expect(end).toMatchObject({ code: 0, stdout: '1 true false\n', stderr: '' });
});

it('a program that imports only the transport runs as a bundle', async () => {
  const end = await runBundled(WITH_TRANSPORT, { format: 'esm' });
  expect(end).toMatchObject({ code: 0, stdout: 'n1\n', stderr: '' });
});
