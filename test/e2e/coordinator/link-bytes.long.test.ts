import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';

const WRITES = 200;
const VALUE_BYTES = 10_000;
const WEST = ['n2', 'n3', 'n4'];

let stage: Stage;
let cluster: RealCluster;

beforeAll(async () => {
  stage = new Stage();
  cluster = new RealCluster(stage);
  const { ready } = await cluster.startNode('n1', ['--init', '--dc', 'east']);
  await Promise.all(
    WEST.map((name) => cluster.startNode(name, ['--join', ready.listen, '--dc', 'west'])),
  );
  await cluster.settled();
});

afterAll(async () => {
  await stage.clear();
});

/** Returns the bytes that have crossed between the data centres, in both directions. */
async function crossedBytes(): Promise<number> {
  let bytes = 0;
  for (const { ready } of cluster.running()) {
    const page = await (await fetch(`http://${ready.http}/metrics`)).text();
    const other = WEST.includes(ready.name) ? 'east' : 'west';
    const series = new RegExp(
      `^kv_peer_(?:sent|received)_bytes_total\\{dc="${other}"\\} (\\d+)$`,
      'gm',
    );
    for (const [, value] of page.matchAll(series)) bytes += Number(value);
  }
  return bytes;
}

describe('real nodes in two data centres', () => {
  it('send a write to three remote replicas once, by the byte counters', async () => {
    const env = systemEnv();
    const transport = new GrpcClientTransport(env);
    const endpoints = [cluster.node('n1').client];
    const client = new KvClient({ ...env, endpoints, transport, routing: 'any', hedge: false });
    try {
      const put = (key: string): Promise<unknown> =>
        client.put(key, new Uint8Array(VALUE_BYTES), { level: 'all' });
      await put('opens the connections');
      const before = await crossedBytes();
      const keys = Array.from({ length: WRITES }, (_, i) => `k${i}`);
      await eachAtOnce(keys, 20, async (key) => {
        await put(key);
      });
      const copies = ((await crossedBytes()) - before) / (WRITES * VALUE_BYTES);
      expect(copies).toBeGreaterThan(1);
      expect(copies).toBeLessThan(1.2);
    } finally {
      client.close();
    }
  });
});
