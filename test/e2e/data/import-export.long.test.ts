import { once } from 'node:events';
import { existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { runKv, startKv } from '../../support/processes/kv-process.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';

/**
 * Even rows have a key of their own, so no later row hides a lost one. Odd rows share 1,000 keys,
 * which shows rows that are written out of order.
 */
const ROWS = Array.from({ length: 8_000 }, (_, i) => [i % 2 === 0 ? i : i % 2_000, i] as const);
const stage = new Stage();
const { dir } = stage;
const table = join(dir, 'rows.csv');
let cluster: RealCluster;
let endpoints: string;

const words = (line: string): string[] => [...line.split(' '), '--timeout', '8s', '-e', endpoints];
const kv = (line: string, input?: string) => runKv(words(line), { input });
const load = (prefix: string): string => `import ${table} --key ${prefix}:{k} --value v`;
const underWay = (): Promise<boolean> =>
  vi.waitUntil(() => existsSync(`${table}.progress`), { timeout: 60_000, interval: 5 });

/** Checks that every key holds the number of its last row. */
async function expectLoaded(prefix: string): Promise<void> {
  const { stdout } = await kv(`export --prefix ${prefix}: --format csv --no-header`);
  const exported = new Set(
    stdout
      .trimEnd()
      .split('\n')
      .map((line) => line.split(',', 2).join()),
  );
  const wanted = [...new Map(ROWS)].map(([key, value]) => `${prefix}:${key},${value}`);
  const missing = wanted.filter((row) => !exported.has(row));
  expect({ keys: exported.size, missing: missing.slice(0, 5) }).toEqual({
    keys: 5_000,
    missing: [],
  });
}

beforeAll(async () => {
  writeFileSync(table, `k,v\n${ROWS.map((row) => `${row.join()}\n`).join('')}`);
  cluster = await RealCluster.start(stage, 3);
  endpoints = cluster.endpoints();
  await kv('status --until healthy');
});

afterAll(() => stage.clear());

it('previews, imports, exports, deletes and restores the sample', async () => {
  const sample = 'import examples/products.csv --key product:{sku}';
  expect((await kv(`${sample} --dry-run`)).stdout).toMatch(
    /^(product:0.*\n){3}would import 5 rows/,
  );
  expect(await kv('get product:00417')).toMatchObject({ code: 3 });
  const imported = await kv(sample);
  expect(imported.code).toBe(0);
  expect(imported.stderr).toContain('importing into namespace default at 127.0.0.1:');
  const before = (await kv('export')).stdout;
  expect((await kv(`export -o ${dir}/all.csv --json`)).stdout).toContain('"keys": 5');
  const deleted = await kv('delete --batch', (await kv('scan product: --keys --json')).stdout);
  expect(deleted.stderr).toContain('deleting keys from namespace default at 127.0.0.1:');
  expect((await kv('export')).stdout).toBe('');
  await kv(`import ${dir}/all.csv`);
  expect((await kv('export')).stdout).toBe(before);
  expect(await kv(`import - --rejected ${dir}/rejects`, `${before}{"key":""}`)).toMatchObject({
    code: 65,
  });
});

it('a batch reads the keys of another namespace if -n names it, but does not write them', async () => {
  const line = '{"key":"k","value":"new","namespace":"elsewhere"}';
  await kv('namespace create stage');
  await kv('put k staged -n stage');
  const read = await kv('get --batch -n stage', line);
  expect(JSON.parse(read.stdout)).toMatchObject({ value: 'staged', namespace: 'stage' });
  for (const command of ['get --batch', 'put --batch -n stage', 'delete --batch -n stage'])
    expect(await kv(command, line)).toMatchObject({ code: 2 });
});

it('an import, a batch and a mirror name an endpoint that responds', async () => {
  const live = endpoints.split(',')[0];
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const dead = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const both = `${dead},${live}`;
  const row = '{"key":"named","value":"v"}\n';
  for (const name of ['here', 'there']) await kv(`namespace create ${name}`);
  const mirror = `mirror --verify --to ${both} --to-namespace there`;
  for (const line of ['import -', 'put --batch', 'delete --batch', mirror]) {
    const args = [...line.split(' '), '-n', 'here', '--timeout', '8s', '-e', both];
    const { stdout, stderr } = await runKv(args, { input: row });
    expect(stdout + stderr).toContain(` at ${live}`);
    expect(stdout + stderr).not.toContain(dead);
  }
});

it("a dry run shows a sample, and uses the cluster's value limit", async () => {
  const row = `k,v,ttl_days\na,${'x'.repeat(1_100_000)},30\n`;
  const preview = 'import - --key k --value v --ttl-column ttl_days --dry-run';
  expect(await kv(preview, row)).toMatchObject({ code: 65 });
  expect(await kv('cluster settings --value-limit 2MiB')).toMatchObject({ code: 0 });
  const { code, stderr } = await vi.waitUntil(
    () => kv(preview, row).then((end) => end.code !== 65 && end),
    { timeout: 60_000 },
  );
  expect(code).toBe(0);
  expect(stderr).toContain('30 is read as 30 days');
});

it('a scan or an export is applied to another namespace only if the user says so', async () => {
  await kv('namespace create cache');
  await kv('put shared own');
  await kv('put shared cached -n cache');
  for (const list of [
    'scan --keys --json',
    'scan --keys',
    'export',
    'export --format csv',
    'get shared --json',
  ]) {
    const { stdout } = await kv(`${list} -n cache`);
    expect(await kv('delete --batch', stdout)).toMatchObject({ code: 2 });
  }
  const { stdout } = await kv('export -n cache');
  expect(await kv('import -', stdout)).toMatchObject({ code: 65 });
  expect((await kv('get shared')).stdout).toBe('own');
  await kv('import - -n default', stdout);
  expect((await kv('get shared')).stdout).toBe('cached');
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

it('keeps an old export if it cannot examine the file that would spare it', async () => {
  const file = join(dir, 'last.jsonl');
  writeFileSync(file, 'precious');
  symlinkSync(`${file}.replaced`, `${file}.replaced`);
  expect(await kv(`export --prefix none: -o ${file}`)).toMatchObject({ code: 74 });
  expect(readFileSync(file, 'utf8')).toBe('precious');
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
  await cluster.node('n3').process.kill();
  expect((await running).stderr).toMatch(/rows written.*run the same command to resume/);
  expect(existsSync(`${table}.rejected`)).toBe(false);

  expect((await kv(load('outage'))).stderr).toContain('resuming after row');
  await expectLoaded('outage');
});
