import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runKv } from '../../support/processes/kv-process.js';
import { startNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const tsc = join(root, 'node_modules/typescript/bin/tsc');
const page = readFileSync(join(root, 'docs/client.md'), 'utf8');
const samples = [...page.matchAll(/^```ts\n(.*?)^```/gms)].map(([, code = '']) => code);

let stage: Stage;
let address: string;

/**
 * Compiles the samples against the installed package, with strict checks and TypeScript's default
 * libraries.
 */
beforeAll(async () => {
  stage = new Stage();
  address = (await startNode(stage, 'n1', ['--init'])).ready.listen;
  for (const [name, mode] of Object.entries({ accounts: 'serial', carts: 'siblings' }))
    await runKv(['namespace', 'create', name, '--mode', mode, '-e', address]);
  mkdirSync(join(stage.dir, 'node_modules'));
  symlinkSync(root, join(stage.dir, 'node_modules/kv'));
  writeFileSync(join(stage.dir, 'package.json'), '{ "type": "module" }');
  const settings = { strict: true, exactOptionalPropertyTypes: true, module: 'nodenext' };
  const compilerOptions = { ...settings, target: 'es2022' };
  writeFileSync(join(stage.dir, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  for (const [i, code] of samples.entries())
    writeFileSync(join(stage.dir, `sample-${i}.ts`), code.replace('127.0.0.1:7401', address));
  const compiler = stage.run([process.execPath, tsc, '-p', stage.dir]);
  const { code } = await compiler.ended;
  expect(code, compiler.stdout).toBe(0);
});

afterAll(async () => {
  await stage.clear();
});

describe('docs/client.md', () => {
  it.each(samples.map((code, i) => [i, code] as const))(
    'sample %i compiles, and prints what its comments say',
    async (i, code) => {
      const reported = [...code.matchAll(/console\.log\(.*\); \/\/ (.*)$/gm)].map(
        ([, text]) => text,
      );
      const program = stage.run([process.execPath, join(stage.dir, `sample-${i}.js`)], {
        env: { KV_ENDPOINTS: address },
      });
      const { code: status } = await program.ended;
      expect({ status, stderr: program.stderr }).toEqual({ status: 0, stderr: '' });
      expect(program.stdout.trimEnd().split('\n')).toEqual(reported);
    },
  );
});
