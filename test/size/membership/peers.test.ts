import { describe, expect, it } from 'vitest';
import { largeCluster } from '../../../bench/size/large-cluster.js';
import { Connections } from '../../../src/client/cluster/connections.js';
import { TokenMap } from '../../../src/client/cluster/token-map.js';
import { firstRoute } from '../../../src/client/policies/route-policy.js';
import type { ClientConnection } from '../../../src/client/transport.js';
import { GOSSIP_LIMITS } from '../../../src/core/gossip-limits.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { DescribeView } from '../../../src/core/views/describe-views.js';
import { eachTurn } from '../../../src/host/turn.js';
import { ClockOffsets } from '../../../src/node/membership/clock-offset.js';
import { Membership } from '../../../src/node/membership/membership.js';
import { addressesOf, helloOf, idOf, metadataOf } from '../../../src/sim/gossip/gossip-members.js';
import { SimNetwork } from '../../../src/sim/network.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { neverCalled } from '../../support/rpc/grpc-fixtures.js';

/** Starts one node whose 400 peers are dead, and returns a function that counts its dials. */
function amongDeadPeers(): (forMs: number) => Promise<number> {
  const scheduler = new Scheduler(eachTurn);
  const random = new SeededRandom(1);
  let dials = 0;
  // No message is sent to a dead peer, so only a refused dial takes a latency.
  const latencyMs = (): number => {
    dials += 1;
    return 1;
  };
  const network = new SimNetwork(scheduler, random, { latencyMs, loss: () => 0 });
  const clock = new SimProcess('n0', scheduler);
  const transport = network.transportOf(clock, { host: addressesOf(0).host, port: 8400 });
  const nothing = (): undefined => undefined;
  const calls = { control: neverCalled, meta: neverCalled, repair: neverCalled };
  transport.start({ ...calls, admit: nothing, refused: nothing, data: nothing }, () => helloOf(0));
  const [log, metrics] = [new LogRecorder().logger('n0'), new MetricsRecorder()];
  const membership = new Membership({
    env: { clock, random, transport, log, metrics, buggify: () => false },
    self: helloOf(0),
    events: { emit: nothing },
    onEpochSeen: nothing,
    onPeerSeen: nothing,
  });
  membership.setMembers(metadataOf(401));
  membership.start();
  return async (forMs) => {
    dials = 0;
    await scheduler.advance(forMs);
    return dials;
  };
}

describe('a node with 400 dead peers', () => {
  it('dials them at a bounded rate, and closes the links once they are down', async () => {
    const dialsIn = amongDeadPeers();
    expect(await dialsIn(10_000)).toBeLessThan(400 + 12 * LIMITS.redialsPerSecond);
    await dialsIn(30_000);
    // Gossip still tries one down peer in each round.
    expect(await dialsIn(10_000)).toBeLessThan(8 * LIMITS.redialsPerSecond);
  });
});

describe('the median of 1,200 clocks', () => {
  it('follows a step of all clocks after a bounded number of readings', () => {
    const clocks = new ClockOffsets();
    const read = (node: number, peerWallMs: number): void => {
      clocks.note(idOf(node), { peerWallMs, sentMonoMs: 0, receivedMonoMs: 0 });
    };
    for (let node = 1; node < 1_200; node++) read(node, 1_000);
    for (let node = 1; node <= GOSSIP_LIMITS.clockPeers; node++) read(node, 61_000);
    expect(clocks.ownOffset({ wallMs: 61_000, monoMs: 0 })).toBeCloseTo(0);
  });
});

describe('a new client of 1,200 nodes', () => {
  it('dials only a few of them for its first operation', () => {
    const nodes = largeCluster(1_200, 1).members.map((member) => ({
      ...member,
      ...member.addresses,
      membership: 'normal',
      liveness: 'up',
      addressHost: member.addresses.host,
    }));
    // Routing reads no other fields of the view or of a connection.
    const view = {
      epoch: 1,
      replicationFactor: 3,
      nodes,
      namespaces: [],
    } as unknown as DescribeView;
    let dials = 0;
    const idle = { state: () => 'idle', connect: () => (dials += 1) };
    const connect = (): ClientConnection => ({ ...idle }) as unknown as ClientConnection;
    const clock = new SimProcess('c1', new Scheduler(eachTurn));
    const connections = new Connections({ connect }, clock, {
      admit: () => undefined,
      clusterId: undefined,
    });
    const sources = { endpoints: [], map: new TokenMap(view), connections, dc: 'dc1' };
    const place = { key: utf8Encode('k'), namespace: 'default', level: 'quorum' };
    firstRoute(place, { ...sources, isNear: () => true, staysLocal: () => false }, 0);
    expect(dials).toBe(3 + LIMITS.clientDials);
  });
});
