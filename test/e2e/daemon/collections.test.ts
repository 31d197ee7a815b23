import { afterAll, beforeAll, expect, it } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { startNode, type RealNode } from '../real-node.js';
import { Stage } from '../stage.js';

let stage: Stage;
let node: RealNode;

beforeAll(async () => {
  stage = new Stage();
  node = await startNode(stage, 'n1', ['--init']);
});

afterAll(async () => {
  await stage.clear();
});

/** Returns the number of full garbage collections since the process started. */
async function collections(): Promise<number> {
  const body = await (await fetch(`http://${node.ready.http}/metrics`)).text();
  const line = /^nodejs_gc_duration_seconds_count\{kind="major"\} (\d+)/m;
  return Number(line.exec(body)?.[1] ?? 0);
}

it('a node that serves 10 KB values rarely runs a full garbage collection', async () => {
  const env = systemEnv();
  const transport = new GrpcClientTransport(env);
  const client = new KvClient({ ...env, endpoints: [node.client], transport });
  const value = new Uint8Array(10_240).fill(120);
  const before = await collections();
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < 10_000) {
      const key = utf8Encode(`k${next++ % 1_000}`);
      await client.put(key, value, { level: 'one' });
      await client.get(key, { level: 'one' });
    }
  };
  await Promise.all(Array.from({ length: 16 }, work));
  client.close();
  // With default settings, V8 runs about 30.
  expect((await collections()) - before).toBeLessThan(10);
});
