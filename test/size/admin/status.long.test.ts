import { describe, expect, it } from 'vitest';
import { deadRack, StatusCluster, type ClusterShape } from '../../../bench/size/status-cluster.js';
import { measureStatus } from '../../../bench/size/status.js';
import { LIMITS } from '../../../src/core/limits.js';
import { observersOf } from '../../../src/core/views/gossip-views.js';
import { hintsByTarget, unlistedHints } from '../../../src/core/views/hint-backlog.js';
import type { LivenessState } from '../../../src/core/views/node-views.js';
import type { Clock } from '../../../src/env/clock.js';
import {
  AdminService,
  GossipResponse,
  StatusResponse,
  WatchTick,
} from '../../../src/generated/kv/v1/admin.js';
import { reportReply } from '../../../src/node/reports/brief-report.js';
import {
  gossipFromMessage,
  gossipToMessage,
  tickToMessage,
} from '../../../src/rpc/wire/gossip-message.js';
import { preparedTick, withPreparedResponses } from '../../../src/server/grpc/large-responses.js';
import { assert } from '../../../src/stdx/assert.js';

/** A clock that stands still until the test moves it, and that calls back before each timer runs. */
class TurnClock implements Clock {
  nowMs = 0;
  onTurn = (): void => undefined;

  wallMs = (): number => 1_800_000_000_000;
  monotonicMs = (): number => this.nowMs;

  after(_delayMs: number, run: () => void): { cancel: () => void } {
    const timer = setImmediate(() => {
      this.onTurn();
      run();
    });
    return {
      cancel: () => {
        clearImmediate(timer);
      },
    };
  }
}

function clusterOf(shape: ClusterShape, clock = new TurnClock()): StatusCluster {
  return new StatusCluster({ vnodes: 2, ...shape }, clock);
}

/** A dead rack, and a different suspect in every view. */
const disputed = (observer: number, member: number): LivenessState =>
  member === observer + 3 && member % 3 !== 2 ? 'suspect' : deadRack()(observer, member);

describe('the status', () => {
  it('costs no more per member in a cluster that is four times as large', async () => {
    const rows = await measureStatus(1.5);
    for (const unit of ['message bytes', 'tick bytes', 'peer bytes']) {
      const [small = 0, smallRack = 0, large = 0, largeRack = 0] = rows.map(
        ({ costs }) => costs[unit],
      );
      expect(large / small).toBeLessThan(4.4);
      expect(largeRack / smallRack).toBeLessThan(4.4);
    }
  });

  it('of 300 members is under 1 MB, even with a dead rack', async () => {
    const { admin } = clusterOf({ members: 300, sees: disputed });
    expect(StatusResponse.encode(await admin.status()).finish().length).toBeLessThan(1e6);
  });

  it('of 1,200 members fits a tick when all views differ, also when complete', async () => {
    const { admin } = clusterOf({ members: 1_200, sees: disputed });
    const tick = tickToMessage(await admin.tick(0, true));
    const bytes = withPreparedResponses(AdminService.watch).responseSerialize(
      await preparedTick(tick),
    );
    expect(bytes.length).toBeLessThan(LIMITS.grpcReceiveBytes);
    // Encoding in batches changes the order of the fields, and nothing else.
    const again = WatchTick.encode(WatchTick.decode(bytes)).finish();
    expect(Buffer.compare(again, WatchTick.encode(tick).finish())).toBe(0);
  });

  it('of 300 members has one alert, and is under 1 MB, if half cannot dial the other half', async () => {
    const dcOf = (at: number): string => (at < 150 ? 'dc1' : 'dc2');
    const { admin } = clusterOf({
      members: 300,
      dcOf,
      isBlocked: (from, to) => from >= 150 && to < 150,
    });
    const status = await admin.status();
    expect(status.alerts).toMatchObject([{ code: 'KV_LINK_BROKEN', links: { count: 150 * 150 } }]);
    expect(status.alerts[0]?.message).toMatch(/^data centre dc2 .* cannot dial data centre dc1 /);
    expect(StatusResponse.encode(status).finish().length).toBeLessThan(1e6);
  });

  it('of 1,200 members fits a tick if every node cannot dial different peers', async () => {
    const isBlocked = (from: number, to: number): boolean =>
      from >= 600 && to < 600 && to !== from - 600;
    const { admin, traffic } = clusterOf({ members: 1_200, isBlocked });
    const tick = await admin.tick(0, true);
    expect(tick.status.alerts).toMatchObject([{ links: { count: 600 * 599 } }]);
    expect(tick.gossip.brokenLinks).toHaveLength(1);
    expect(traffic.bytes).toBeLessThan(1_200 * 1_000);
    const { length } = WatchTick.encode(tickToMessage(tick)).finish();
    expect(length).toBeLessThan(LIMITS.grpcReceiveBytes);
  });

  it('lists every peer in a small cluster, and on request while that fits a message', async () => {
    const listed = async (members: number, complete: boolean): Promise<number | undefined> => {
      const status = await clusterOf({ members }).admin.status({ complete });
      return status.nodes[1]?.report?.sightings.length;
    };
    expect([await listed(32, false), await listed(33, false)]).toEqual([32, 0]);
    expect([await listed(40, true), await listed(193, true)]).toEqual([40, 0]);
  });

  it('counts all hints, and lists all of those for a named node', async () => {
    const { admin } = clusterOf({ members: 90, sees: deadRack() });
    const status = await admin.status({ about: 'n90' });
    const targets = hintsByTarget(status);
    const listed = targets.reduce((sum, { count }) => sum + count, 0);
    expect(listed + unlistedHints(status).count).toBe(60 * 30 * 500);
    expect(targets.find(({ target }) => target === 'n90')?.holders).toHaveLength(60);
  });

  it('counts the ranges without a quorum as a walk over all ranges does', async () => {
    const isDown = (member: number): boolean => member % 4 === 3 || member % 7 === 5;
    const { admin, view } = clusterOf({
      members: 60,
      vnodes: 32,
      sees: (_, at) => (isDown(at) ? 'down' : 'up'),
    });
    const placement = view.placementOf(view.metadata.namespaces[0]!);
    const down = view.ring
      .ranges()
      .map(
        ({ start }) =>
          placement.replicaSetOf(start).filter((id) => isDown(Number.parseInt(id, 16) - 1)).length,
      );
    expect((await admin.status()).ranges).toMatchObject({
      full: down.filter((count) => count === 0).length,
      degraded: down.filter((count) => count === 1).length,
      noQuorum: down.filter((count) => count > 1).length,
    });
  });
});

describe('the answering node', () => {
  it('sends a few requests in each turn of its event loop, and none to a dead rack', async () => {
    const clock = new TurnClock();
    const { admin, traffic } = clusterOf({ members: 300, sees: deadRack() }, clock);
    const sent = [0];
    clock.onTurn = () => sent.push(traffic.requests);
    await admin.status();
    expect(Math.max(...sent.map((count, at) => count - (sent[at - 1] ?? 0)))).toBeLessThanOrEqual(
      32,
    );
    expect(traffic.requests).toBe(199);
  });

  it('shares reports between ticks until a node goes down, but not with a later command', async () => {
    const clock = new TurnClock();
    let down = -1;
    const { admin, traffic } = clusterOf(
      { members: 600, sees: (_, at) => (at === down ? 'down' : 'up') },
      clock,
    );
    await Promise.all([admin.tick(0), admin.tick(0), admin.status()]);
    clock.nowMs += 1_000;
    await admin.tick(0);
    expect(traffic.requests).toBe(599);
    down = 7;
    await admin.tick(0);
    expect(traffic.requests).toBe(599 + 598);
    clock.nowMs += 1_000;
    await admin.status();
    expect(traffic.requests).toBe(599 + 2 * 598);
  });

  it("asks only a key's owners for their reports", async () => {
    const { admin, traffic } = clusterOf({ members: 300 });
    await admin.owners(Uint8Array.of(1), { offline: true });
    expect(traffic.requests).toBeLessThanOrEqual(3);
  });
});

describe('the liveness views of a large cluster', () => {
  it.each([false, true])('arrive unchanged (complete: %s)', async (complete) => {
    const { admin } = clusterOf({ members: 50, sees: disputed });
    const bytes = GossipResponse.encode(gossipToMessage(await admin.gossip(complete))).finish();
    const { observers, nodes } = gossipFromMessage(GossipResponse.decode(bytes));
    expect(observers.map(({ sees }) => sees && Object.values(sees))).toEqual(
      nodes.map((_, from) =>
        from % 3 === 2 ? undefined : nodes.map((_node, at) => disputed(from, at)),
      ),
    );
  });

  it('are grouped if they are equal', async () => {
    const view = await clusterOf({ members: 600, sees: deadRack() }).admin.gossip();
    expect(view.groups?.map(({ observers }) => observers.length)).toEqual([400]);
    expect(observersOf(view)[0]?.sees).toMatchObject({ n2: 'up', n3: 'down' });
  });

  it('list every peer that is not up for a node that has other members', async () => {
    const { admin, view } = clusterOf({ members: 60, sees: deadRack() });
    const { report } = (await admin.node('n2')).node;
    assert(report !== undefined, 'n2 is up');
    const livenessOf = new Map(report.sightings.map((one) => [one.nodeId, one]));
    expect(livenessOf.size).toBe(60);
    const reply = reportReply(
      {
        metadata: { current: () => view },
        liveness: {
          stateOf: (id) => livenessOf.get(id)?.liveness ?? 'down',
          linkFailure: () => undefined,
        },
        report: (ids = []) => ({
          ...report,
          sightings: ids.flatMap((id) => livenessOf.get(id) ?? []),
        }),
      },
      { membersHash: 0, about: [] },
    );
    expect([reply.liveness, reply.report.sightings.length]).toEqual([undefined, 20]);
  });
});

describe('a machine with several nodes', () => {
  const alertsWith = async (...states: LivenessState[]): Promise<readonly string[]> => {
    const { admin } = clusterOf({
      members: 12,
      nodesPerHost: 3,
      sees: (_, at) => states[at - 9] ?? 'up',
    });
    const { alerts } = await admin.status();
    return alerts.map(({ code, node, host }) => `${code} ${node ?? host?.nodes.join() ?? ''}`);
  };

  it('raises one alert from the moment that none of them is up', async () => {
    expect(await alertsWith('suspect', 'suspect', 'suspect')).toEqual([
      'KV_NODE_SUSPECT n10,n11,n12',
    ]);
    expect(await alertsWith('suspect', 'down', 'suspect')).toEqual(['KV_NODE_DOWN n10,n11,n12']);
    expect(await alertsWith('down', 'down', 'down')).toEqual(['KV_NODE_DOWN n10,n11,n12']);
  });

  it('raises an alert per node while one of them is up', async () => {
    expect(await alertsWith('down', 'up', 'down')).toEqual([
      'KV_NODE_DOWN n10',
      'KV_NODE_DOWN n12',
    ]);
  });
});
