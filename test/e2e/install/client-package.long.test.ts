import { readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from '../../../src/client/grpc/connect.js';
import { examplesOf, isTypedProgram, printedBy } from '../../support/docs/pages.js';
import { finish, installClient } from '../../support/processes/installed-kv.js';
import { startNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

/** The test of the manual runs the program with TLS, also with this package. */
const PROGRAMS = examplesOf('docs/coding/client.md').filter(isTypedProgram);
/** The page's commands that create namespaces, as words after `kv`. */
const CREATIONS = (
  readFileSync(join(ROOT, 'docs/coding/client.md'), 'utf8').match(
    /(?<=^kv )namespace create .*/gm,
  ) ?? []
).map((line) => line.split(' '));

/** Its folder is the project. It lies outside the checkout, so it finds none of kv's dependencies. */
let stage: Stage;
let address: string;

beforeAll(async () => {
  stage = new Stage();
  const [node] = await Promise.all([
    startNode(stage, 'n1', ['--init']),
    installClient(stage, stage.dir),
  ]);
  address = node.ready.listen;
});

afterAll(() => stage.clear());

const inProject = (path: string): string => join(stage.dir, path);
const read = (path: string): string =>
  readFileSync(inProject(`node_modules/kv-client/${path}`), 'utf8');

async function outputOf(script: string, ...args: readonly string[]): Promise<string> {
  const end = await finish(stage, [process.execPath, script, ...args], { KV_ENDPOINTS: address });
  expect(end).toMatchObject({ code: 0, stderr: '' });
  return end.stdout;
}

/** Gives the programs empty namespaces, because they write only keys that are absent. */
async function createNamespaces(): Promise<void> {
  await using kv = await connect(address);
  const { namespaces } = await kv.namespaces();
  for (const words of CREATIONS) {
    const [, , name = ''] = words;
    if (namespaces.some((one) => one.name === name))
      await kv.askAny((node, ms) => node.changeNamespace({ action: 'drop', name }, ms));
    expect((await stage.command([...words, '-e', address])).code).toBe(0);
  }
}

it('kv-client is one small package without scripts, with its licences and bill of materials', () => {
  const installed = readdirSync(inProject('node_modules'), { recursive: true, encoding: 'utf8' });
  expect(installed.filter((path) => !/^(?:kv-client|\.)/.test(path))).toEqual([]);
  const sizes = installed.map((path) => statSync(inProject(`node_modules/${path}`)).size);
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(2_000_000);
  expect(JSON.parse(read('package.json'))).not.toHaveProperty('scripts');
  expect(read('README.md')).toContain("from 'kv-client'");
  expect(read('LICENSE')).toContain('Apache License');
  const { components } = JSON.parse(read('sbom.cdx.json')) as { components: { name: string }[] };
  const notices = read('THIRD_PARTY_NOTICES.md').split(/^## /m).slice(1);
  const names = components.map(({ name }) => name);
  expect(names).toContain('@grpc/grpc-js');
  expect(notices.map((notice) => notice.split(' ')[0])).toEqual(names);
  for (const notice of notices) expect(notice).toMatch(/copyright/i);
});

describe("the manual's programs", () => {
  const files = PROGRAMS.map((_, at) => `example-${at}`);
  const expected = PROGRAMS.map(printedBy);

  it('compile against its types alone, and run', async () => {
    for (const [at, { code }] of PROGRAMS.entries())
      writeFileSync(inProject(`${files[at]}.mts`), code.replace('127.0.0.1:7401', address));
    writeFileSync(inProject('required.cts'), "export * from 'kv-client';");
    const compilerOptions = { module: 'node16', target: 'es2022', strict: true, types: [] };
    writeFileSync(inProject('tsconfig.json'), JSON.stringify({ compilerOptions }));
    await outputOf(join(ROOT, 'node_modules/typescript-native/bin/tsc'), '-p', stage.dir);
    await createNamespaces();
    for (const [at, file] of files.entries())
      expect(await outputOf(inProject(`${file}.mjs`))).toBe(expected[at]);
  });

  it('run as a bundle of esbuild, which needs no node_modules', async () => {
    const elsewhere = new Stage();
    const outfile = join(elsewhere.dir, 'function.mjs');
    const contents = files.map((file) => `await import('./${file}.mjs');`).join('\n');
    const options = { bundle: true, minify: true, platform: 'node', format: 'esm' } as const;
    try {
      const stdin = { contents, resolveDir: stage.dir };
      expect((await build({ stdin, outfile, ...options })).warnings).toEqual([]);
      await createNamespaces();
      expect(await outputOf(outfile)).toBe(expected.join(''));
    } finally {
      await elsewhere.clear();
    }
  });
});

it('kv-client has the exports of kv in both forms, and they share their errors', async () => {
  symlinkSync(ROOT, inProject('node_modules/kv'));
  const program = `
    import { deepEqual, ok } from 'node:assert/strict';
    import { createRequire } from 'node:module';
    const imported = await import('kv-client');
    deepEqual(Object.keys(imported), Object.keys(await import('kv')));
    deepEqual({ ...imported }, { ...createRequire(import.meta.url)('kv-client') });
    const both = [await import('kv'), await import('kv-client')];
    for (const [one, other] of [both, both.toReversed()]) {
      const kv = await one.connect();
      const single = await kv.get('').catch((error) => error);
      const many = await kv.getMany(['']).catch((error) => error);
      ok(single instanceof other.KvError && !(single instanceof other.KvManyError));
      ok(many instanceof other.KvError && many instanceof other.KvManyError);
      await kv.close();
    }`;
  writeFileSync(inProject('both.mjs'), program);
  expect(await outputOf(inProject('both.mjs'))).toBe('');
});
