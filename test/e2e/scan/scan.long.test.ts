import { once } from 'node:events';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import {
  KvClient as GrpcKv,
  ScanRequest,
  type ScanResponse,
} from '../../../src/generated/kv/v1/kv.js';
import { shellWords } from '../../../src/stdx/shell-words.js';
import { startKv } from '../../support/processes/kv-process.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { WarmStage } from '../../support/processes/warm-stage.js';
import { collect, keysOf } from '../../support/scan/scan-cluster.js';

const KEYS = keysOf(1_500);
const VALUE = 'v'.repeat(1_000);
const stage = new WarmStage();
let cluster: RealCluster;
let client: KvClient;

interface ScanDocument {
  readonly result: {
    readonly items: readonly { readonly key: string }[];
    readonly cursor?: string;
  };
}

const argv = (line: string) => [...line.split(' '), '-e', cluster.endpoints()];
const kv = (line: string) => stage.command(argv(line));
const linesOf = (text: string) => text.split('\n').slice(0, -1);

beforeAll(async () => {
  cluster = await RealCluster.start(stage, 3);
  client = cluster.client();
  await client.putMany(
    KEYS.map((key) => [key, VALUE]),
    { level: 'all' },
  );
  await client.putMany(
    [
      ['{t}a', 'plain'],
      ['{t}b', 'two\nlines\x1b[2J\u009b'],
      ['{t}c', Uint8Array.of(0xff)],
    ],
    { level: 'all' },
  );
});

afterAll(async () => {
  await stage.clear();
  await client.close();
});

it('prints one harmless line per key, and exact bytes as JSON', async () => {
  expect(linesOf((await kv('scan --tag t')).stdout)).toEqual([
    '{t}a\tplain',
    '{t}b\t"two\\nlines\\u001b[2J\\u009b"',
    '{t}c\t0xff',
  ]);
  const { stdout } = await kv('scan --from {t}b -o ndjson');
  expect(stdout).not.toContain('\u009b');
  expect(linesOf(stdout).map((line) => (JSON.parse(line) as ScanDocument).result)).toMatchObject([
    { items: [{ key: '{t}b', value: 'two\nlines\x1b[2J\u009b' }] },
    { items: [{ key: '{t}c', value: '/w==', valueEncoding: 'base64' }] },
    { items: [], count: 2 },
  ]);
});

it('prints the command that continues a limited scan', async () => {
  const first = await kv('scan k --keys --limit 1000');
  const second = await stage.command(
    shellWords(/^try: kv (.+)$/m.exec(first.stderr)?.[1] ?? '') ?? [],
  );
  expect(linesOf(first.stdout + second.stdout)).toEqual(KEYS);
  expect(second).toMatchObject({ code: 0, stderr: '' });
});

it('counts as many keys as the status and the list of namespaces', async () => {
  expect((await kv('scan --count')).stdout).toBe('1503\n');
  expect((await kv('status')).stdout).toContain('data: default ~1503 keys 1.4 MiB');
  expect((await kv('namespace list')).stdout).toMatch(/^default .* ~1503 +1\.4 MiB$/m);
});

it('streams all pages to a plain gRPC client, or as many keys as it asks for', async () => {
  const grpc = new GrpcKv(cluster.node('n2').ready.listen, credentials.createInsecure());
  try {
    for (const [limit, count] of [
      [0, 1_503],
      [700, 700],
    ] as const) {
      const pages = await collect<ScanResponse>(
        grpc.scan({ ...ScanRequest.decode(new Uint8Array(0)), limit }),
      );
      expect(pages.flatMap(({ entries }) => entries)).toHaveLength(count);
    }
  } finally {
    grpc.close();
  }
});

it('carries siblings and their context over gRPC', async () => {
  await kv('namespace create carts --mode siblings');
  const carts = { namespace: 'carts' };
  for (const value of ['a', 'b']) await client.put('c', value, carts);
  expect(linesOf((await kv('scan -n carts')).stdout).sort()).toEqual(['c\ta', 'c\tb']);
  for await (const { key, context } of client.scan(carts))
    await client.delete(key, { context, ...carts });
  expect(await kv('scan -n carts')).toMatchObject({
    code: 0,
    stdout: '',
    stderr: 'no keys in namespace carts\n',
  });
});

it('ends its JSON with the error and a cursor when a needed node dies', async () => {
  const child = startKv(argv('scan k -c all --json --timeout 2s'));
  const closed = once(child, 'close');
  let stdout = '';
  // The full pipe holds the scan back until the node is dead.
  for await (const chunk of child.stdout) {
    if (stdout === '') await cluster.node('n3').process.kill();
    stdout += String(chunk);
  }
  expect(await closed).toEqual([75, null]);
  const document = JSON.parse(stdout) as ScanDocument;
  expect(document).toMatchObject({ error: { code: 'KV_UNAVAILABLE' } });
  const { items, cursor = '' } = document.result;
  for (const from of [cursor, 'start']) {
    const again = await kv(`scan k -c all --json --timeout 500ms --cursor ${from}`);
    expect(JSON.parse(again.stdout)).toMatchObject({ result: { items: [], cursor: from } });
  }
  const rest = await kv(`scan k --keys --cursor ${cursor}`);
  expect([...items.map(({ key }) => key), ...linesOf(rest.stdout)]).toEqual(KEYS);
});
