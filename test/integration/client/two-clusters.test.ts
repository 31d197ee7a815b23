import { afterEach, describe, expect, it } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import type { ClientResult } from '../../../src/core/operations.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { openClientPort, realEnv, type ClientPort } from '../../support/rpc/grpc-fixtures.js';
import { DESCRIBE } from '../../support/views/every-field.js';

const KEY = utf8Encode('k');
const READ = {
  kind: 'read',
  value: undefined,
  version: undefined,
  expiresAtMs: undefined,
  coordinator: 'n1',
  tookMs: 1,
  trace: undefined,
} as const;

describe('a client whose endpoints belong to two clusters with the same name', () => {
  const closing: (() => void)[] = [];

  afterEach(() => {
    for (const close of closing.splice(0)) close();
  });

  /** Opens a node of the given cluster that returns the same result for every read. */
  async function open(clusterId: string, found: boolean): Promise<ClientPort> {
    const nodeId = String(closing.length).padStart(16, '0');
    const port = await openClientPort({
      clusterId,
      execute: (_, done) => {
        done({ ...READ, found } satisfies ClientResult);
      },
      admin: {
        describe: () => Promise.resolve({ ...DESCRIBE, clusterId, cluster: 'shop', nodeId }),
      },
    });
    closing.push(() => {
      port.close();
    });
    return port;
  }

  function clientOf(ports: readonly ClientPort[]): KvClient {
    const env = realEnv();
    const client = new KvClient({
      clock: env.clock,
      random: env.random,
      endpoints: ports.map(({ port }) => ({ host: '127.0.0.1', port })),
      transport: new GrpcClientTransport(env),
      routing: 'any',
      onWarning: () => undefined,
    });
    closing.push(() => {
      client.close();
    });
    return client;
  }

  it('never fails over to the other cluster', async () => {
    const own = [await open('a'.repeat(16), true), await open('a'.repeat(16), true)];
    const other = await open('b'.repeat(16), false);
    const client = clientOf([other, ...own]);
    expect(await client.get(KEY)).toMatchObject({ found: true });
    for (const port of own) port.close();
    await expect(client.get(KEY, { timeoutMs: 2_000 })).rejects.toMatchObject({
      name: 'KvError',
      outcome: 'not_applied',
    });
    expect(other.requests).toHaveLength(0);
  });

  it('reports the cluster of each endpoint instead of "not found"', async () => {
    const ports = [await open('a'.repeat(16), false), await open('b'.repeat(16), true)];
    const [first, second] = ports.map(({ port }) => `127.0.0.1:${port}`);
    const error = { code: 'KV_CLUSTER_MISMATCH', hints: [`kv status -e ${first},${second}`] };
    const read = clientOf(ports).get(KEY);
    await expect(read).rejects.toMatchObject(error);
    await expect(read).rejects.toThrow(
      `${first} to shop (${'a'.repeat(16)}), ${second} to shop (${'b'.repeat(16)})`,
    );
  });

  it('reports "not found" if most endpoints belong to its cluster', async () => {
    const own = [await open('a'.repeat(16), false), await open('a'.repeat(16), false)];
    const client = clientOf([...own, await open('b'.repeat(16), true)]);
    expect(await client.get(KEY)).toMatchObject({ found: false });
  });
});
