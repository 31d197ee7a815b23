import { expect, it, onTestFinished } from 'vitest';
import { largeCluster } from '../../../bench/size/large-cluster.js';
import { LIMITS } from '../../../src/core/limits.js';
import { GrpcTransport } from '../../../src/node/io/grpc/grpc-transport.js';
import { helloOf } from '../../../src/sim/gossip/gossip-members.js';
import { openPeer, realEnv, neverCalled } from '../../support/rpc/grpc-fixtures.js';

it('a node can pull the metadata snapshot of a full ring', async () => {
  const snapshot = largeCluster(LIMITS.ringTokens / 256, 256);
  const holder = new GrpcTransport(realEnv());
  const caller = await openPeer('a');
  onTestFinished(async () => {
    await Promise.all([holder.close(), caller.transport.close()]);
  });
  const nothing = (): undefined => undefined;
  const others = {
    admit: nothing,
    refused: nothing,
    data: nothing,
    control: neverCalled,
    repair: neverCalled,
  };
  holder.start({ ...others, meta: async () => ({ kind: 'log', snapshot, entries: [] }) }, () =>
    helloOf(1),
  );
  const port = await holder.listen({ host: '127.0.0.1', port: 0 });

  const link = caller.transport.link({ host: '127.0.0.1', port });
  const reply = await link.meta({ kind: 'pull', after: 0, history: undefined }, 60_000);
  expect(reply.kind === 'log' && reply.snapshot?.members.length).toBe(2_048);
});
