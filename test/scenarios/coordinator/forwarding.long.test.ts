import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { DataReply, WriteRequest } from '../../../src/core/messages.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import type { PeerLink } from '../../../src/env/transport.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { faultyLinks, type LinkFault } from '../../support/cluster/link-faults.js';
import {
  EAST,
  keysOf,
  LINK_MS,
  LinkedCentres,
  NORTH,
  VALUE_BYTES,
  WEST,
} from '../../support/cluster/linked-centres.js';

const KEYS = keysOf(100);
const RESENDS = 'kv_coordinator_forward_resends_total';

/** Returns a key and its replicas in the west. The first of them forwards. */
function routeOf(cluster: LinkedCentres): readonly [string, string, string, string] {
  const idOf = (name: string): string => cluster.at(name).node.nodeId;
  const sorted = WEST.toSorted((a, b) => (idOf(a) < idOf(b) ? -1 : 1));
  const forwarder = sorted[tokenOf(utf8Encode('k')) % WEST.length]!;
  const others = cluster
    .replicas('n1', 'k')
    .filter((one) => WEST.includes(one) && one !== forwarder);
  return ['k', forwarder, others[0]!, others[1]!];
}

async function timeOf(cluster: LinkedCentres, key: string, level: string): Promise<number> {
  const startMs = cluster.scheduler.nowMs();
  await cluster.writeAll([key], { level });
  return cluster.scheduler.nowMs() - startMs;
}

describe('a write to three replicas in another data centre', () => {
  it.each([
    ['lww', { mode: 'lww' }, 'local-quorum'],
    ['lww at level all', { mode: 'lww' }, 'all'],
    ['siblings', { mode: 'siblings' }, 'each-quorum'],
    ['serial', { mode: 'serial' }, ''],
    ['serial with its home here', { mode: 'serial', home: 'east' }, ''],
    ['serial with its home there', { mode: 'serial', home: 'west' }, ''],
  ] as const)('crosses the link once in %s', async (_, spec, level) => {
    const cluster = await LinkedCentres.open(6);
    await cluster.create('app', spec);
    const copies = await cluster.copiesDuring(KEYS, async () => {
      await cluster.writeAll(KEYS, { namespace: 'app', level });
      await cluster.stored([...EAST, ...WEST], KEYS);
    });
    expect(copies).toBeGreaterThan(1);
    // The simulator charges each of a ballot's many small messages more than its real size.
    expect(copies).toBeLessThan(spec.mode === 'serial' ? 1.25 : 1.1);
    expect(cluster.total('kv_node_hints_kept_total', EAST)).toBe(0);
    expect(cluster.total(RESENDS)).toBe(0);
  });

  it('crosses once to each of two other data centres', async () => {
    const cluster = await LinkedCentres.open(9);
    await cluster.scheduler.advance(5_000);
    const copies = await cluster.copiesDuring(KEYS, () => cluster.writeAll(KEYS, { level: 'all' }));
    await cluster.stored([...WEST, ...NORTH], KEYS);
    expect(copies).toBeLessThan(2.2);
    expect(cluster.total('kv_coordinator_forward_resends_total')).toBe(0);
    for (const name of [...WEST, ...NORTH])
      expect(cluster.total('kv_forwarder_writes_total', [name])).toBeGreaterThan(KEYS.length / 3);
  });

  it('crosses once as a read repair', async () => {
    const cluster = await LinkedCentres.open(6);
    for (const name of EAST) cluster.at(name).node.hints.stop();
    cluster.cut(EAST, WEST);
    await cluster.writeAll(KEYS, { level: 'local-quorum' });
    await cluster.scheduler.advance(2_500);
    cluster.network.healAll();
    await cluster.until(() => cluster.isSettled(6));
    await cluster.scheduler.advance(LIMITS.forwarderMemoryMs);
    const copies = await cluster.copiesDuring(KEYS, async () => {
      for (const key of KEYS) await cluster.get('n1', key, 'all');
    });
    await cluster.stored(WEST, KEYS);
    expect(copies).toBeGreaterThan(1);
    expect(copies).toBeLessThan(1.3);
  });

  it('crosses once as a restored record', async () => {
    const cluster = await LinkedCentres.open(6);
    const { node } = cluster.at('n1');
    const mark = { step: 'begin', backup: '20260101-000000-0a1b', namespaces: ['default'] };
    const stamp = await cluster.run(node.restore.mark(mark, 2_000));
    const value = new Uint8Array(VALUE_BYTES);
    const batch = {
      clusterId: node.clusterId(),
      namespaceId: 1,
      version: { ...stamp, writerHi: 1, writerLo: 0 },
      records: KEYS.map((key) => ({ key: utf8Encode(key), value, sibling: 0 })),
    };
    const copies = await cluster.copiesDuring(KEYS, async () => {
      await cluster.run(node.restore.load(batch, 5_000));
      await cluster.stored(WEST, KEYS);
    });
    expect(copies).toBeLessThan(1.1);
  });

  it('shows the hop and each acknowledgement in its trace', async () => {
    const cluster = await LinkedCentres.open(6);
    const [key, forwarder, second, third] = routeOf(cluster);
    const result = await cluster.run(cluster.write(key, { level: 'all', trace: true }));
    assert(!(result instanceof KvError), 'the write succeeds');
    expect(result.trace?.steps.map(({ node, what, note }) => `${node} ${what}: ${note}`)).toEqual(
      expect.arrayContaining([
        `${forwarder} write: ok`,
        `${forwarder} forward: to ${second} ${third}`,
        `${second} write: ok via ${forwarder}`,
        `${third} write: ok via ${forwarder}`,
      ]),
    );
  });

  it('is not sent again while it waits on a busy link', async () => {
    const cluster = await LinkedCentres.open(6);
    cluster.network.options = { ...cluster.network.options, bytesPerMs: 600 };
    // Replies to later writes overtake this replica's.
    cluster.diskDelayMs = (name, step) => (name === 'n5' && step === 'sync' ? 15 : 0);
    const writes = [];
    for (const key of KEYS) {
      writes.push(cluster.write(key, { level: 'all' }));
      await cluster.scheduler.advance(0.1);
    }
    const results = await cluster.run(Promise.all(writes));
    expect(results.filter((result) => result instanceof KvError)).toEqual([]);
    expect(cluster.total(RESENDS)).toBe(0);
  });
});

describe('a write whose forwarder', () => {
  it('is silent goes through another, and later writes avoid it', async () => {
    const cluster = await LinkedCentres.open(6);
    const [key, forwarder, ...others] = routeOf(cluster);
    cluster.isolate(forwarder);
    const copies = await cluster.copiesDuring([key], async () => {
      expect(await timeOf(cluster, key, 'each-quorum')).toBeLessThan(300);
    });
    expect(copies).toBeLessThan(2.5);
    await cluster.stored(others, [key]);
    expect(await timeOf(cluster, key, 'each-quorum')).toBeLessThan(3 * LINK_MS);
    await cluster.scheduler.advance(2_100);
    const hinted = cluster.at('n1').node.hints.report();
    expect(hinted).toMatchObject([{ target: cluster.at(forwarder).node.nodeId, count: 2 }]);
  });

  it('is killed in flight goes through another at once', async () => {
    const cluster = await LinkedCentres.open(6);
    const [key, forwarder] = routeOf(cluster);
    const time = timeOf(cluster, key, 'each-quorum');
    cluster.kill(forwarder);
    expect(await time).toBeLessThan(4 * LINK_MS);
    expect(cluster.total(RESENDS)).toBe(1);
  });

  it('cannot reach the other replicas still reaches them', async () => {
    const cluster = await LinkedCentres.open(6);
    const [, ...replicas] = routeOf(cluster);
    for (const name of replicas) cluster.cut([name], WEST);
    await cluster.writeAll(KEYS.slice(0, 20), { level: 'all' });
    await cluster.scheduler.advance(20_000);
    await cluster.writeAll(KEYS.slice(0, 20), { level: 'all' });
    expect(cluster.total('kv_node_hints_kept_total')).toBe(0);
  });

  it('has a slow disk, or a slow replica behind it, does not wait for that one', async () => {
    const cluster = await LinkedCentres.open(6);
    const [key, forwarder, second] = routeOf(cluster);
    for (const slow of [second, forwarder]) {
      cluster.diskDelayMs = (name) => (name === slow ? 300 : 0);
      expect(await timeOf(cluster, key, 'each-quorum')).toBeLessThan(3 * LINK_MS);
      cluster.diskDelayMs = () => 0;
      await cluster.scheduler.advance(LIMITS.forwarderMemoryMs + 1_000);
    }
  });

  it('is far slower than its neighbours is the only one to wait for it', async () => {
    const cluster = await LinkedCentres.open(6);
    const [key, forwarder] = routeOf(cluster);
    await cluster.writeAll(KEYS, { level: 'all' });
    cluster.delaysMs.set(forwarder, 30);
    await timeOf(cluster, key, 'each-quorum');
    expect(await timeOf(cluster, key, 'each-quorum')).toBeLessThan(3 * LINK_MS);
  });

  it('is silent does not make the replicas behind it late', async () => {
    const cluster = await LinkedCentres.open(6);
    const [key, forwarder] = routeOf(cluster);
    await cluster.writeAll(KEYS, { level: 'all' });
    cluster.isolate(forwarder);
    await cluster.writeAll([key], { level: 'local-quorum' });
    await cluster.scheduler.advance(180);
    const { metrics } = cluster.at('n1');
    const late = WEST.filter(
      (replica) => metrics.value('kv_coordinator_replica_late_seconds', { replica }) > 0,
    );
    expect(late).toEqual([forwarder]);
  });

  it.each(['lww', 'serial'] as const)(
    'fails after forwarding has an unknown outcome in %s, although every reply is a refusal',
    async (mode) => {
      const FULL: DataReply = { kind: 'failed', code: 'KV_DISK_FULL', message: 'full' };
      const LOST: DataReply = { kind: 'failed', code: 'KV_UNREACHABLE', message: 'reset' };
      let isFaulty = false;
      const fault: LinkFault = (link, { machine }) => ({
        forward: (call, done) => {
          if (!isFaulty || !WEST.includes(link.address.host)) {
            link.forward(call, done);
            return;
          }
          const targets = call.targets.map((one) => ({ ...one, done: () => one.done(LOST) }));
          link.forward({ ...call, targets }, () => done(FULL));
        },
        data: (request, remainingMs, done) => {
          const isWrite = request.kind !== 'serial' || request.body.kind === 'accept';
          if (isFaulty && isWrite && machine.name === 'n1') done(FULL);
          else link.data(request, remainingMs, done);
        },
      });
      const cluster = await LinkedCentres.open(6, faultyLinks(fault));
      await cluster.create('app', { mode, replication: { west: 3 } });
      isFaulty = true;
      const level = mode === 'lww' ? 'one' : '';
      const result = await cluster.run(cluster.write('k', { namespace: 'app', level }));
      expect(result).toMatchObject({ code: 'KV_DISK_FULL', outcome: 'unknown' });
    },
  );
});

describe('a forwarder', () => {
  /** Opens a cluster, and returns a function that sends n1's last write to n4 for one target. */
  async function opened(): Promise<{
    cluster: LinkedCentres;
    forward: (to: string, change?: Partial<WriteRequest> & { boot?: number }) => Promise<DataReply>;
  }> {
    let last: { link: PeerLink; request: WriteRequest } | undefined;
    const cluster = await LinkedCentres.open(
      6,
      faultyLinks((link) => ({
        forward: (call, done) => {
          if (call.request.kind === 'write' && link.address.host === 'n4')
            last = { link, request: call.request };
          link.forward(call, done);
        },
      })),
    );
    await cluster.writeAll(KEYS.slice(0, 20));
    assert(last !== undefined, 'n4 forwards some writes');
    const { link, request } = last;
    return {
      cluster,
      forward: (to, { boot = 1, ...change } = {}) =>
        new Promise((done) => {
          const nodeId = cluster.find(to)?.node.nodeId ?? to;
          const call = { request: { ...request, ...change }, remainingMs: 2_000 };
          link.forward({ ...call, targets: [{ nodeId, boot, done }] }, () => undefined);
        }),
    };
  }

  it('serves only members of its data centre, at the boot and epoch that the write names', async () => {
    const { cluster, forward } = await opened();
    expect(await cluster.run(forward('n5'))).toMatchObject({ kind: 'written' });
    for (const to of ['n2', 'n4', 'f'.repeat(16)])
      expect(await cluster.run(forward(to))).toMatchObject({ code: 'KV_NOT_READY' });
    expect(await cluster.run(forward('n5', { boot: 2 }))).toMatchObject({ code: 'KV_UNREACHABLE' });
    expect(await cluster.run(forward('n5', { epoch: 1 }))).toMatchObject({ kind: 'fenced' });
  });

  it('bounds its queue for a silent replica, and still serves the others', async () => {
    const { cluster, forward } = await opened();
    cluster.cut(['n4'], ['n5']);
    const large = {
      key: utf8Encode('large'),
      record: new Uint8Array(0.6 * LIMITS.forwardReplicaBytes),
    };
    void forward('n5', large);
    await cluster.scheduler.advance(2 * LINK_MS);
    expect(await cluster.run(forward('n5', large))).toMatchObject({
      code: 'KV_OVERLOADED',
      message: 'n4 cannot forward to n5: the queue is full',
    });
    expect(await cluster.run(forward('n6'))).toMatchObject({ kind: 'written' });
    await cluster.scheduler.advance(2_100);
    expect(cluster.total('kv_forwarder_queue_bytes', ['n4'])).toBe(0);
  });
});
