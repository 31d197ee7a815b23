import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { DataReply, DataRequest } from '../../../src/core/messages.js';
import type { ClientResult } from '../../../src/core/operations.js';
import type { ScanResult } from '../../../src/core/scan/scan-messages.js';
import type { PeerLink } from '../../../src/env/transport.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import {
  openClientPort,
  openPeer,
  READ,
  type ClientPort,
  type OpenPeer,
} from '../../support/rpc/grpc-fixtures.js';

const NOISE = new Uint8Array(randomBytes(2_000_000));
const KEY = utf8Encode('k');
const VERSION = { ms: 1, logical: 0, writerHi: 0, writerLo: 1 };
const SAMPLES = 21;

let port: ClientPort;
let peers: readonly [OpenPeer, OpenPeer];
let link: PeerLink;

const valueOf = (bytes: number): Uint8Array => NOISE.subarray(bytes % 1_000).subarray(0, bytes);

function pageOf(sizes: readonly number[]): ScanResult {
  const entries = sizes.map((sizeBytes) => ({
    ...{ key: KEY, value: valueOf(sizeBytes), sizeBytes, version: VERSION },
    ...{ expiresAtMs: sizeBytes % 2 === 0 ? undefined : 2 ** 41, context: KEY },
  }));
  return { entries, cursor: 'next', startCursor: 'this', progress: 0.25, clusterId: 'c1' };
}

/** The key of a get is the size of its value, and the cursor of a scan lists the sizes of its values. */
beforeAll(async () => {
  const common = { version: VERSION, coordinator: 'n1', tookMs: 0, trace: undefined };
  port = await openClientPort({
    scan: ({ cursor }) => Promise.resolve(pageOf(JSON.parse(cursor) as number[])),
    execute: (request, done) => {
      if (request.kind !== 'get') {
        done({ kind: 'written', acks: [], warnings: [], ...common });
        return;
      }
      const value = valueOf(Number(utf8Decode(request.key)));
      done({ kind: 'read', found: true, value, expiresAtMs: undefined, ...common });
    },
  });
  peers = [await openPeer('a'), await openPeer('b')];
  link = peers[0].transport.link(peers[1].address);
});

afterAll(async () => {
  port.close();
  for (const peer of peers) await peer.transport.close();
});

function succeeded(result: ClientResult | KvError): ClientResult {
  if (result instanceof KvError) throw result;
  return result;
}

async function get(bytes: number): Promise<Uint8Array> {
  const result = succeeded(await port.get(String(bytes)));
  return (result.kind === 'read' ? result.value : undefined) ?? new Uint8Array(0);
}

function scan(sizes: readonly number[]): Promise<ScanResult> {
  const all = { prefix: valueOf(0), tag: valueOf(0), from: valueOf(0), to: valueOf(0) };
  const request = { namespace: 'default', level: '', keysOnly: false, pageSize: 0, ...all };
  assert(port.connection.scan !== undefined, 'the gRPC transport scans');
  return port.connection.scan({ cursor: JSON.stringify(sizes), ...request }, 5_000);
}

async function put(bytes: number): Promise<void> {
  const common = { namespace: 'default', key: KEY, level: '', trace: false, version: VERSION };
  succeeded(
    await port.operate({ kind: 'put', value: valueOf(bytes), ttlMs: undefined, ...common }),
  );
}

async function callPeer(request: DataRequest, replyBytes: number): Promise<void> {
  peers[1].node.reply = { kind: 'value', record: valueOf(replyBytes), stamp: READ.stamp };
  const reply = await new Promise<DataReply>((done) => link.data(request, 5_000, done));
  expect(reply.kind).toBe('value');
}

const operations = {
  'a get': get,
  'a put': put,
  "a peer's read": (bytes: number) => callPeer(READ, bytes),
  "a peer's write": (bytes: number) =>
    callPeer({ ...READ, kind: 'write', record: valueOf(bytes), repair: false }, 1),
};

/** Both ends run in this process. The median discards the samples with a garbage collection. */
async function allocatedBy(batch: () => Promise<unknown>): Promise<number> {
  const samples: number[] = [];
  for (let i = 0; i < SAMPLES; i++) {
    const before = process.memoryUsage().arrayBuffers;
    await batch();
    samples.push(process.memoryUsage().arrayBuffers - before);
  }
  return samples.sort((a, b) => a - b)[SAMPLES >> 1]!;
}

describe.each(Object.entries(operations))('both ends of %s together', (_, operate) => {
  // Node.js allocates each byte once, when it reads the socket.
  it.each([
    { count: 1, bytes: 10_000, max: 1.2 },
    { count: 4, bytes: 10_000, max: 1.2 },
    { count: 24, bytes: 10_000, max: 1.4 },
    { count: 1, bytes: 40_000, max: 1.2 },
    { count: 1, bytes: 600_000, max: 4.5 },
  ])(
    'allocate at most $max bytes for each byte of $count x $bytes',
    async ({ count, bytes, max }) => {
      const batch = (): Promise<unknown> =>
        Promise.all(Array.from({ length: count }, () => operate(bytes)));
      expect((await allocatedBy(batch)) / (count * bytes)).toBeLessThan(max);
    },
  );
});

describe('bytes that a program keeps', () => {
  const SIZES = [0, 1, 64, 65, 500, 3_000, 10_000, 10_001, 16_384, 50_000, 100_000, 300_000];
  const isCompact = (bytes: Uint8Array): boolean => bytes.buffer.byteLength <= 8 * bytes.length;

  it('stay intact, and hold at most eight times their size', async () => {
    const kept: Uint8Array[] = [];
    for (let i = 0; i < 5; i++) kept.push(...(await Promise.all([...SIZES, ...SIZES].map(get))));
    await Promise.all(SIZES.map(put));

    const differs = (value: Uint8Array, i: number): boolean =>
      Buffer.compare(value, valueOf(SIZES[i % SIZES.length]!)) !== 0;
    expect(kept.filter(differs).length).toBe(0);
    expect(kept.filter((value) => !isCompact(value)).map(({ length }) => length)).toEqual([]);
  });

  it('do not hold their page of a scan', async () => {
    const { entries } = await scan([...SIZES, ...SIZES]);
    const fields = entries.flatMap(({ key, value, context }) => [key, value, context ?? KEY]);
    expect(fields.filter((field) => !isCompact(field)).length).toBe(0);
  });
});

describe('a page of a scan', () => {
  const tenKilobytes = Array.from({ length: 100 }, (_, i) => 10_000 + i);

  it.each([[[]], [[1]], [tenKilobytes], [[1_900_000, 0, 1_900_001]]])(
    'arrives unchanged (case %#)',
    async (sizes) => {
      const plain = ({ entries, ...rest }: ScanResult): object => ({
        ...rest,
        entries: entries.map(({ key, value, context = KEY, ...fields }) => ({
          ...fields,
          bytes: [key, value, context].map((bytes) => crc32(bytes)),
        })),
      });
      expect(plain(await scan(sizes))).toEqual(plain(pageOf(sizes)));
    },
  );

  // gRPC copies it once at the server, and Node.js allocates it when it reads the socket.
  it('takes both ends together at most 2.6 bytes for each of its own', async () => {
    expect((await allocatedBy(() => scan(tenKilobytes))) / 1_000_000).toBeLessThan(2.6);
  });
});
