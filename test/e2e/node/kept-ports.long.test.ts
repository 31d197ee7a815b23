import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { afterAll, expect, it } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';
import { unusedAddress } from '../../support/processes/unused-address.js';

const stage = new Stage();
afterAll(() => stage.clear());

/** Linux chooses among about 7,000 ports, so these draws meet nearly all of them. */
const DRAWS = 20_000;

it("no other server gets a stopped node's ports, or an unused address", async () => {
  const cluster = await RealCluster.start(stage, 1, ['--redis-listen', '127.0.0.1:0']);
  const { ready, process } = cluster.node('n1');
  await process.kill();
  const kept = [ready.listen, ready.peer, ready.http, ready.redis, await unusedAddress()];
  const drawn = new Set<string | undefined>();
  for (let i = 0; i < DRAWS; i++) {
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    drawn.add(`127.0.0.1:${(server.address() as AddressInfo).port}`);
    server.close();
  }
  expect(kept.filter((address) => drawn.has(address))).toEqual([]);
  const { listen, peer, http, redis } = ready;
  expect((await cluster.restart('n1')).ready).toMatchObject({ listen, peer, http, redis });
});
