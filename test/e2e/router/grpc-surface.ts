import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import {
  Client,
  credentials,
  status as codes,
  type MethodDefinition,
  type StatusObject,
} from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { assert } from '../../../src/stdx/assert.js';
import { ROOT } from '../../support/processes/staged-process.js';

const PROTO = join(ROOT, 'proto');
const FILES = readdirSync(join(PROTO, 'kv/v1')).map((file) => `kv/v1/${file}`);
/** A generic client, as `grpcurl` is: it sends only the fields that a request names. */
const METHODS = new Map(
  Object.values(loadSync(FILES, { includeDirs: [PROTO], longs: Number }))
    .flatMap((service) =>
      'format' in service ? [] : Object.values<MethodDefinition<object, object>>(service),
    )
    .map((method) => [method.path.slice('/kv.v1.'.length), method]),
);

/** A router refuses every call that does not only view. */
const ONLY_NODES = 'KV_USAGE';
/** A router does not have the service. */
const ABSENT = 'UNIMPLEMENTED';

/** How a request without any field ends on a node, and on a router if that differs. */
const EMPTY_REQUESTS: readonly (readonly [method: string, node: string, router?: string])[] = [
  ...['Get', 'Exists', 'Put', 'Delete'].map((name) => [`Kv/${name}`, 'KV_KEY_INVALID'] as const),
  ['Kv/Transact', 'KV_USAGE'],
  ['Kv/ReadKeys', 'OK'],
  ['Kv/ReadRange', 'KV_USAGE'],
  ['Kv/Commit', 'KV_USAGE'],
  ['Kv/GetMany', 'KV_USAGE'],
  ...['Open', 'Renew', 'Close'].map((verb) => [`Kv/${verb}Snapshot`, 'KV_WRONG_MODE'] as const),
  ['Kv/Scan', 'OK'],
  ['Kv/Changes', 'KV_CHANGES_OFF'],
  ['Kv/Session', 'OK'],
  ...[
    ...['Diagnostics', 'Namespaces', 'Topology', 'ChangeAudit', 'Hot', 'Latency', 'Watch', 'Tick'],
    ...['Describe', 'Status', 'Ring', 'Gossip', 'Events', 'Storage', 'Tombstones', 'Settings'],
  ].map((name) => [`Admin/${name}`, 'OK'] as const),
  ['Admin/Owners', 'KV_KEY_INVALID'],
  ...['Node', 'Repair', 'Hints', 'StorageJob', 'ChangeNamespace', 'ChangeTopology', 'Backup'].map(
    (name) => [`Admin/${name}`, 'KV_USAGE'] as const,
  ),
  ['Admin/Slow', 'OK'],
  ['Admin/Profile', 'KV_USAGE', ONLY_NODES],
  ['Admin/Drain', 'OK', ONLY_NODES],
  ['Admin/EndSnapshot', 'OK', ONLY_NODES],
  ['Admin/Audit', 'OK', ONLY_NODES],
  ['Admin/ReportRouter', 'KV_USAGE', 'KV_FORBIDDEN'],
  ['Admin/Forward', 'KV_USAGE'],
  ...['SetStage', 'RevokeNode', 'RevokeRouter'].map(
    (name) => [`Security/${name}`, 'KV_FORBIDDEN', ONLY_NODES] as const,
  ),
  ['Users/WhoAmI', 'OK'],
  ['Users/ListUsers', 'OK', ONLY_NODES],
  ['Users/ChangeUser', 'KV_FORBIDDEN', ONLY_NODES],
  ['Logins/CheckLogin', 'KV_FORBIDDEN', ABSENT],
  ['Logins/RecheckLogins', 'OK', ABSENT],
  ...['MarkRestore', 'ChangeRestore', 'LoadRecords', 'ListIds'].map(
    (name) => [`Restore/${name}`, 'KV_USAGE'] as const,
  ),
];

/** The bounds of a scan of five keys, and the number of keys in each page that has some. */
const SCANS: readonly (readonly [bounds: object, pages: readonly number[]])[] = [
  [{}, [5]],
  [{ pageSize: 2 }, [2, 2, 1]],
  [{ pageSize: 2, maxPages: 1 }, [2]],
  [{ pageSize: 2, maxPages: 2 }, [2, 2]],
  [{ pageSize: 2, limit: 3 }, [2, 1]],
  [{ limit: 1 }, [1]],
];

/** Requests that put a text of the caller's into an error. */
const ECHOES: readonly (readonly [method: string, request: (text: string) => object])[] = [
  ['Admin/Node', (name) => ({ name })],
  ['Admin/Owners', (namespace) => ({ key: Buffer.from('k'), namespace })],
  ['Admin/Repair', (node) => ({ action: 'plan', node })],
  ['Admin/Repair', (action) => ({ action })],
  ['Admin/Forward', (node) => ({ node, method: 'Status' })],
  ['Kv/Get', (namespace) => ({ key: Buffer.from('k'), namespace })],
  ['Kv/Get', (level) => ({ key: Buffer.from('k'), level })],
  ['Kv/Scan', (cursor) => ({ cursor })],
  ['Kv/Changes', (cursor) => ({ cursor })],
  ['Kv/Changes', (namespace) => ({ namespace })],
];
const LONG_TEXTS = ['n', 'a b', '鍵', 'x😀'].map((part) => part.repeat(100_000 / part.length));
/** The default limit of gRPC for Java, Python and C++. */
const TRAILER_BYTES_MAX = 8192;

interface CallEnd {
  /** `OK`, kv's error code, or the gRPC status of a failure without one. */
  readonly end: string;
  readonly responses: readonly object[];
  readonly trailerBytes: number;
}

/** Sends one request to a method of any kind. A watch never ends, so its first response counts. */
function call(client: Client, name: string, request: object): Promise<CallEnd> {
  const method = METHODS.get(name);
  assert(method !== undefined, `${name} is a method`);
  const { path, requestSerialize, responseDeserialize } = method;
  const options = { deadline: Date.now() + 20_000 };
  const stream = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, options);
  const responses: object[] = [];
  return new Promise((resolve) => {
    stream.on('data', (response: object) => {
      responses.push(response);
      if (name !== 'Admin/Watch') return;
      resolve({ end: 'OK', responses, trailerBytes: 0 });
      stream.cancel();
    });
    stream.on('error', ({ code, details, metadata }: StatusObject) => {
      const error = Buffer.from(metadata.get('kv-error-bin')[0] ?? '').toString('base64');
      const trailerBytes = encodeURI(details).length + error.length;
      resolve({ end: /^KV_\w+/.exec(details)?.[0] ?? codes[code], responses, trailerBytes });
    });
    stream.on('end', () => resolve({ end: 'OK', responses, trailerBytes: 0 }));
    stream.end(request);
  });
}

/** Every method of the client port, called as a program in another language would call it. */
export function describeGrpcSurface(server: 'node' | 'router', address: () => string): void {
  describe(`the gRPC surface of a ${server}`, () => {
    const tag = Buffer.from(`surface of a ${server}`);
    let client: Client;

    beforeAll(async () => {
      client = new Client(address(), credentials.createInsecure());
      for (const name of 'abcde') {
        const put = await call(client, 'Kv/Put', { key: Buffer.from(`{${String(tag)}}${name}`) });
        expect(put.end).toBe('OK');
      }
    });

    afterAll(() => client.close());

    it('is listed here whole', () => {
      expect(EMPTY_REQUESTS.map(([name]) => name).sort()).toEqual([...METHODS.keys()].sort());
    });

    it.for(EMPTY_REQUESTS)('answers %s without any field', async ([name, node, router = node]) => {
      expect((await call(client, name, {})).end).toBe({ node, router }[server]);
    });

    it.for(SCANS)('scans with %j in pages of %j', async ([bounds, pages]) => {
      const { end, responses } = await call(client, 'Kv/Scan', { tag, ...bounds });
      const sizes = responses.map((page: { entries?: unknown[] }) => page.entries?.length ?? 0);
      expect([end, sizes.filter((size) => size > 0)]).toEqual(['OK', pages]);
    });

    it.for(ECHOES)('bounds an error of %s, and goes on serving', async ([name, request]) => {
      for (const text of LONG_TEXTS) {
        const { end, trailerBytes } = await call(client, name, request(text));
        expect(end).toMatch(/^KV_(?!INTERNAL|UNREACHABLE|READ_TIMEOUT)/);
        expect(trailerBytes).toBeLessThan(TRAILER_BYTES_MAX);
        expect((await call(client, 'Admin/Status', {})).end).toBe('OK');
      }
    });
  });
}
