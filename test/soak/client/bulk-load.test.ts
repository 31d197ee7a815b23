import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { startNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const PRODUCT = utf8Encode('a product of 25 bytes ...');

describe('a program that starts all its operations concurrently', () => {
  const stage = new Stage();
  let client: KvClient;

  beforeAll(async () => {
    const node = await startNode(stage, 'n1', ['--init']);
    const env = systemEnv();
    const transport = new GrpcClientTransport(env);
    client = new KvClient({ ...env, endpoints: [node.client], transport });
  });

  afterAll(async () => {
    client.close();
    await stage.clear();
  });

  it.each([20_000, 200_000])('stores %i values and reads them back', async (count) => {
    const keys = Array.from({ length: count }, (_, i) => utf8Encode(`product ${i}`));
    await Promise.all(keys.map((key) => client.put(key, PRODUCT)));
    const read = await Promise.all(keys.map((key) => client.get(key)));
    expect(read.filter(({ value }) => value?.length === PRODUCT.length)).toHaveLength(count);
  });

  it('stores 200 values of 1 MiB within its timeout', async () => {
    const value = new Uint8Array(1024 ** 2).fill(7);
    const keys = Array.from({ length: 200 }, (_, i) => utf8Encode(`large ${i}`));
    const puts = keys.map((key) => client.put(key, value, { timeoutMs: 120_000 }));
    expect(await Promise.all(puts)).toHaveLength(200);
  });
});
