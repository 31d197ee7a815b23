import { setMaxListeners } from 'node:events';
import { afterEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { WatchTick } from '../../../src/core/views/event-views.js';
import { nextTurn } from '../../../src/host/turn.js';
import {
  openClientPort,
  type ClientPort,
  type ClientPortOptions,
} from '../../support/rpc/grpc-fixtures.js';
import {
  DESCRIBE,
  EVENTS,
  GOSSIP,
  NODE,
  OWNERS,
  RING,
  STATUS,
} from '../../support/views/every-field.js';
import {
  NAMESPACE_CHANGED,
  NAMESPACE_CHANGES,
  NAMESPACES,
} from '../../support/views/example-namespaces.js';
import {
  exampleJobs,
  exampleStorage,
  exampleTombstones,
} from '../../support/views/example-storage.js';
import { TOPOLOGY, TOPOLOGY_REQUESTS } from '../../support/views/example-topology.js';

const TICK: WatchTick = { status: STATUS, ring: RING, gossip: GOSSIP, events: EVENTS };

describe('admin calls over gRPC', () => {
  const ports: ClientPort[] = [];

  afterEach(() => {
    for (const port of ports.splice(0)) port.close();
  });

  async function open(options: ClientPortOptions): Promise<ClientPort> {
    const port = await openClientPort(options);
    ports.push(port);
    return port;
  }

  it('deliver every view unchanged', async () => {
    const requests: unknown[] = [];
    const keep = (...request: unknown[]): void => void requests.push(request);
    const { connection } = await open({
      admin: {
        describe: async () => DESCRIBE,
        status: async () => STATUS,
        ring: async (options) => (keep(options), RING),
        owners: async (key, options) => (keep([...key], options), OWNERS),
        gossip: async () => GOSSIP,
        node: async (name) => (keep(name), NODE),
        events: async (options) => (keep(options), EVENTS),
        storage: async () => exampleStorage[2]!,
        tombstones: async () => exampleTombstones[0]!,
        storageJob: async (request) => (keep(request), exampleJobs[1]!),
        namespaces: async () => NAMESPACES,
        changeNamespace: async (change) => (keep(change), NAMESPACE_CHANGED),
        topology: async () => TOPOLOGY,
        changeTopology: async (request) => (keep(request), TOPOLOGY),
        hints: async (action, target) => (keep(action, target), { node: 'n1', hints: 3 }),
      },
    });
    expect(await connection.describe(5_000)).toEqual(DESCRIBE);
    expect(await connection.status(5_000)).toEqual(STATUS);
    expect(await connection.ring({ all: true }, 5_000)).toEqual(RING);
    const owners = await connection.owners(
      Uint8Array.of(0, 255),
      { offline: true, namespace: 'orders' },
      5_000,
    );
    expect({ ...owners, key: [...owners.key] }).toEqual({ ...OWNERS, key: [...OWNERS.key] });
    expect(await connection.gossip(5_000)).toEqual(GOSSIP);
    expect(await connection.node('n1', 5_000)).toEqual(NODE);
    expect(await connection.events({ limit: 7 }, 5_000)).toEqual(EVENTS);
    expect(await connection.hints('purge', 'n4', 5_000)).toEqual({ node: 'n1', hints: 3 });
    expect(await connection.storage(5_000)).toEqual(exampleStorage[2]);
    expect(await connection.tombstones(5_000)).toEqual(exampleTombstones[0]);
    const job = { kind: 'compact', action: 'stop', range: { start: 5, end: 4096 } } as const;
    expect(await connection.storageJob(job, 5_000)).toEqual(exampleJobs[1]);
    expect(await connection.namespaces(5_000)).toEqual(NAMESPACES);
    for (const change of NAMESPACE_CHANGES)
      expect(await connection.changeNamespace(change, 5_000)).toEqual(NAMESPACE_CHANGED);
    expect(await connection.topology(5_000)).toEqual(TOPOLOGY);
    for (const request of TOPOLOGY_REQUESTS)
      expect(await connection.changeTopology(request, 5_000)).toEqual(TOPOLOGY);
    expect(requests).toEqual([
      [{ all: true }],
      [[0, 255], { offline: true, namespace: 'orders' }],
      ['n1'],
      [{ limit: 7 }],
      ['purge', 'n4'],
      [job],
      ...NAMESPACE_CHANGES.map((change) => [change]),
      ...TOPOLOGY_REQUESTS.map((request) => [request]),
    ]);
  });

  it('deliver a coded error with all its fields', async () => {
    const error = new KvError('KV_NOT_READY', 'draining', {
      hints: ['kv status'],
      replicas: [{ node: 'n1', state: 'down', detail: undefined }],
    });
    const { connection } = await open({ admin: { status: () => Promise.reject(error) } });
    await expect(connection.status(5_000)).rejects.toMatchObject({
      code: 'KV_NOT_READY',
      message: 'draining',
      outcome: 'not_applied',
      hints: ['kv status'],
      replicas: [{ node: 'n1', state: 'down', detail: undefined }],
    });
  });

  it('pass the remaining time to the node, and time out at the deadline', async () => {
    const seen: number[] = [];
    const { connection } = await open({
      admin: {
        describe: async () => DESCRIBE,
        status: (timeoutMs) => {
          seen.push(timeoutMs);
          return new Promise(() => undefined);
        },
      },
    });
    await connection.describe(5_000);
    await expect(connection.status(200)).rejects.toMatchObject({ code: 'KV_READ_TIMEOUT' });
    expect(seen).toHaveLength(1);
    expect(seen[0]).toBeGreaterThan(0);
    expect(seen[0]).toBeLessThanOrEqual(200);
  });

  it('stream watch ticks until aborted, then end without an error', async () => {
    let given: unknown;
    const ended: boolean[] = [];
    const { connection, server } = await open({
      admin: {
        watch: (options, signal) => {
          given = options;
          signal.addEventListener('abort', () => {
            ended.push(true);
          });
          return endless();
        },
      },
    });
    const abort = new AbortController();
    const ticks: WatchTick[] = [];
    for await (const tick of connection.watch({ intervalMs: 250 }, abort.signal)) {
      ticks.push(tick);
      if (ticks.length === 3) abort.abort();
    }
    expect(ticks).toEqual([TICK, TICK, TICK]);
    expect(given).toEqual({ intervalMs: 250 });
    while (ended.length === 0 || server.streams() > 0) await nextTurn();
  });

  it.each([
    [0, 1_000],
    [1, 100],
    [250.5, 251],
    [0xffff_ffff, 3_600_000],
  ])('adjust a watch interval of %i ms to %i ms', async (intervalMs, served) => {
    const given: unknown[] = [];
    const { connection } = await open({
      admin: {
        watch: (options) => {
          given.push(options);
          return endless();
        },
      },
    });
    const abort = new AbortController();
    await first(connection.watch({ intervalMs }, abort.signal));
    expect(given).toEqual([{ intervalMs: served }]);
    abort.abort();
  });

  it('report a change as unknown if its response is lost, and as not applied if it was never sent', async () => {
    const never = (): Promise<never> => new Promise(() => undefined);
    const admin = { drain: never, changeNamespace: never, status: never };
    const { connection, server } = await open({ admin });
    const lost = { code: 'KV_ANSWER_LOST', outcome: 'unknown' };
    await expect(connection.drain(true, 200)).rejects.toMatchObject(lost);
    await expect(connection.status(200)).rejects.toMatchObject({ code: 'KV_READ_TIMEOUT' });
    const cutOff = connection.changeNamespace(NAMESPACE_CHANGES[0]!, 5_000);
    await expect(connection.status(200)).rejects.toMatchObject({ code: 'KV_READ_TIMEOUT' });
    server.close();
    await expect(cutOff).rejects.toMatchObject(lost);
    const refused = { code: 'KV_UNREACHABLE', outcome: 'not_applied' };
    await expect(connection.drain(true, 2_000)).rejects.toMatchObject(refused);
  });

  it('fail a watch when the node disconnects', async () => {
    const { connection, server } = await open({ admin: { watch: () => endless() } });
    const signal = new AbortController().signal;
    const ticks = connection.watch({ intervalMs: 1_000 }, signal)[Symbol.asyncIterator]();
    await ticks.next();
    server.close();
    const reading = (async () => {
      while ((await ticks.next()).done !== true);
    })();
    await expect(reading).rejects.toMatchObject({ code: 'KV_UNREACHABLE' });
  });

  it('limit the number of concurrent watches', async () => {
    const { connection, server } = await open({ admin: { watch: () => endless() } });
    const abort = new AbortController();
    setMaxListeners(0, abort.signal);
    const readers = Array.from({ length: LIMITS.watchStreams }, () =>
      first(connection.watch({ intervalMs: 60_000 }, abort.signal)),
    );
    await Promise.all(readers);
    expect(server.streams()).toBe(LIMITS.watchStreams);
    const one = first(connection.watch({ intervalMs: 60_000 }, abort.signal));
    await expect(one).rejects.toMatchObject({ code: 'KV_OVERLOADED' });
    abort.abort();
  });

  it('reject a response with an unknown enum value', async () => {
    const odd = { ...STATUS, health: 'PURPLE' } as unknown as typeof STATUS;
    const { connection } = await open({ admin: { status: async () => odd } });
    await expect(connection.status(5_000)).rejects.toMatchObject({ code: 'KV_NOT_A_KV_NODE' });
  });
});

/** Yields ticks as fast as they are consumed. */
async function* endless(): AsyncGenerator<WatchTick> {
  yield TICK;
  await nextTurn();
  yield* endless();
}

/** Returns the first tick and leaves the watch open. */
function first(ticks: AsyncIterable<WatchTick>): Promise<IteratorResult<WatchTick>> {
  return ticks[Symbol.asyncIterator]().next();
}
