import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import {
  kill,
  runKv,
  startKv,
  TestNodes,
  type NodeProcess,
} from '../../support/processes/kv-process.js';

const ROWS = 8_000;
const KEYS = 5_000;
const cluster = new TestNodes();
const dir = mkdtempSync(join(tmpdir(), 'kv-import-'));
const table = join(dir, 'rows.csv');
let nodes: readonly NodeProcess[];

const words = (line: string): string[] => [
  ...line.split(' '),
  '--timeout',
  '8s',
  '-e',
  nodes.map(({ listen }) => listen).join(),
];
const kv = (line: string, input?: string) => runKv(words(line), { input });
const load = (prefix: string): string => `import ${table} --key ${prefix}:{k} --value v`;
const underWay = (): Promise<boolean> =>
  vi.waitUntil(() => existsSync(`${table}.progress`), { timeout: 60_000, interval: 5 });

/** Checks that every key holds the number of its last row. */
async function expectLoaded(prefix: string): Promise<void> {
  const { stdout } = await kv(`export --prefix ${prefix}: --format csv --no-header`);
  const values = stdout
    .trimEnd()
    .split('\n')
    .map((line) => Number(line.split(',')[1]));
  expect([values.length, Math.min(...values)]).toEqual([KEYS, ROWS - KEYS]);
}

beforeAll(async () => {
  writeFileSync(
    table,
    `k,v\n${Array.from({ length: ROWS }, (_, i) => `${i % KEYS},${i}\n`).join('')}`,
  );
  nodes = await cluster.start(3);
  await kv('status --until healthy');
});

afterAll(async () => {
  await cluster.stop();
  rmSync(dir, { recursive: true });
});

it('previews, imports, exports, deletes and restores the sample', async () => {
  const sample = 'import examples/products.csv --key product:{sku}';
  expect((await kv(`${sample} --dry-run`)).stdout).toMatch(
    /^(product:0.*\n){3}would import 5 rows/,
  );
  expect(await kv('get product:00417')).toMatchObject({ code: 3 });
  expect(await kv(sample)).toMatchObject({ code: 0 });
  const before = (await kv('export')).stdout;
  expect((await kv(`export -o ${dir}/all.csv --json`)).stdout).toContain('"keys": 5');
  await kv('delete --batch', (await kv('scan product: --keys --json')).stdout);
  expect((await kv('export')).stdout).toBe('');
  await kv(`import ${dir}/all.csv`);
  expect((await kv('export')).stdout).toBe(before);
  expect(await kv(`import - --rejected ${dir}/rejects`, `${before}{"key":""}`)).toMatchObject({
    code: 65,
  });
});

it.each(['SIGINT', 'SIGKILL'] as const)('resumes after %s', async (signal) => {
  const child = startKv(words(load(signal)));
  await underWay();
  child.kill(signal);
  expect(await once(child, 'exit')).toContain(signal === 'SIGINT' ? 130 : signal);

  const { stdout, stderr } = await kv(load(signal));
  expect(stderr).toContain('resuming after row');
  expect(stdout).toMatch(/^imported 8000 rows.*\n3000 duplicate keys/);
  await expectLoaded(signal);
});

it('reports a full disk, and ends quietly on a closed pipe', async () => {
  const full = await kv('export -o /dev/full --format csv');
  expect(full.stderr).toContain('cannot write /dev/full: no space left on device');
  expect(full.code).toBe(74);

  const child = startKv(words('export'));
  const notes = child.stderr.toArray();
  await once(child.stdout, 'data');
  child.stdout.destroy();
  expect([await once(child, 'exit'), await notes]).toEqual([[0, null], []]);
});

it('answers a line of a batch before the next arrives', async () => {
  const child = startKv(words('put --batch'), { input: '' });
  child.stdin?.write('{"key":"first","value":"1"}\n');
  expect(String(await once(child.stdout, 'data'))).toContain('"version"');
  child.kill('SIGINT');
  expect(await once(child, 'exit')).toContain(130);
});

it('stops when too few replicas are left, rejects nothing, and resumes', async () => {
  const running = kv(`${load('outage')} -c all`);
  await underWay();
  await kill(nodes[2]!.child);
  expect((await running).stderr).toMatch(/rows written.*run the same command to resume/);
  expect(existsSync(`${table}.rejected`)).toBe(false);

  expect((await kv(load('outage'))).stderr).toContain('resuming after row');
  await expectLoaded('outage');
});
