import { expect } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import type { Snapshot } from '../../../src/client/snapshot.js';
import { KvError } from '../../../src/core/errors.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import type { SerialRequestBody } from '../../../src/core/serial/serial-messages.js';
import { namespaceNamed } from '../../../src/core/metadata/namespaces.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import { pause } from '../../../src/env/pause.js';
import { keyOf, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { withLittleUpkeep } from '../cluster/booted-cluster.js';
import { LOG_FINDER, upkeepOf } from '../restore/backup-dir.js';
import { A, C, D, SerialCluster, X } from './serial-cluster.js';
import { add, transact, transactionCluster } from './transaction-cluster.js';

const KEPT_KEYS = { gte: Uint8Array.of(0x73), lt: Uint8Array.of(0x74) };
const EXPIRY_INDEX = { gte: Uint8Array.of(0x78), lt: Uint8Array.of(0x79) };

type Matches = (body: SerialRequestBody, receiver: string) => boolean;

/** A client that sends everything to one node. */
export function clientOf(cluster: SimCluster, node: string): KvClient {
  const endpoints = [clientAddressOf(node)];
  const options = { endpoints, namespace: NAMESPACE, routing: 'any', failFast: true } as const;
  return cluster.client(`client of ${node} at ${cluster.scheduler.nowMs()}`, options).client;
}

/** Nodes with a serial namespace, in which a test also holds back messages between them. */
export async function snapshotCluster(
  spec: Partial<NamespaceSpec> = {},
  prepare: (cluster: SimCluster) => void = withLittleUpkeep,
  size = 3,
) {
  let holds: Matches | undefined;
  const held: (() => void)[] = [];
  const steer = (cluster: SimCluster): void => {
    prepare(cluster);
    cluster.startOptions = { ...cluster.startOptions, diskReserveBytes: 8_000_000 };
    cluster.observer = {
      launched: (run, env) => {
        const linkTo = env.transport.link.bind(env.transport);
        env.transport.link = (address) => {
          const link = linkTo(address);
          const data = link.data.bind(link);
          link.data = (request, ms, done) => {
            if (request.kind === 'serial' && holds?.(request.body, address.host) === true)
              held.push(() => data(request, ms, done));
            else data(request, ms, done);
          };
          return link;
        };
        return LOG_FINDER.launched(run, env);
      },
      up: () => undefined,
      failed: () => undefined,
    };
  };
  const stage = await transactionCluster(steer, spec, size);
  const { cluster } = stage;
  const run = cluster.run.bind(cluster);
  const kv = clientOf(cluster, 'n1');
  return {
    ...stage,
    kv,
    run,
    /** Holds back the matching messages, and returns the function that sends them. */
    hold: (matches: Matches): (() => void) => {
      holds = matches;
      return () => {
        holds = undefined;
        for (const send of held.splice(0)) send();
      };
    },
    join: ({ token }: Snapshot, node: string) => run(clientOf(cluster, node).snapshot({ token })),
    /** Returns a key that only this node owns, in a namespace with one replica. */
    keyOn: (node: string, prefix = 'key'): string => {
      const view = cluster.view('n1');
      const namespace = namespaceNamed(view.metadata.namespaces, NAMESPACE);
      const nodeId = view.metadata.members.find(({ name }) => name === node)?.nodeId;
      for (let n = 0; ; n++)
        if (view.ownersOf(namespace, tokenOf(utf8Encode(`${prefix}${n}`))).write[0] === nodeId)
          return `${prefix}${n}`;
    },
    /** Leaves each node this much space above the level at which snapshots end. */
    leaveRoom: async (bytes: number): Promise<void> => {
      for (const one of cluster.running())
        one.machine.disk.setFreeBytes(upkeepOf(one).room().thresholds.plenty + bytes);
      await stage.wait(10_000);
    },
    keptKeys: (node: string): number =>
      cluster.machine(node).disk.rawKeys(SHARD_FOLDER, KEPT_KEYS).length,
  };
}

/** Returns all keys and values of a scan. */
export async function contentOf(
  scan: ReturnType<Snapshot['scan']>,
): Promise<Record<string, string>> {
  const entries = await Array.fromAsync(scan, (one) => [one.keyText(), one.text()] as const);
  return Object.fromEntries(entries);
}

/** Returns a key's text in a snapshot, or the code of the error. */
export function textIn(snapshot: Snapshot, key: string): Promise<string | undefined> {
  return snapshot.get(key).then(
    (result) => result.text(),
    (error: unknown) => (error as KvError).code,
  );
}

/** Histories in which a snapshot would give a wrong answer without one of its rules. */
export const STORIES = {
  'keeps a record that is replaced before the replicas know the cut': async () => {
    const { cluster, kv, run, hold, wait, join } = await snapshotCluster();
    await run(kv.put('a', 'old'));
    const release = hold((body) => body.kind === 'snapshot' && body.action === 'barrier');
    const opening = kv.snapshot();
    await wait(50);
    await run(kv.put('a', 'new'));
    await wait(100);
    release();
    const snapshot = await join(await run(opening), 'n2');
    cluster.kill('n1');
    expect(await run(textIn(snapshot, 'a'))).toBe('old');
  },

  'is served by no replica that has restarted': async () => {
    const { cluster, kv, run, wait } = await snapshotCluster();
    await run(kv.put('a', 'old'));
    const snapshot = await run(kv.snapshot());
    await run(kv.put('a', 'new'));
    for (const [name, expected] of [
      ['n2', 'old'],
      ['n3', 'KV_SNAPSHOT_ENDED'],
    ] as const) {
      cluster.kill(name);
      await cluster.start(name);
      await wait(3_000);
      expect(await run(textIn(snapshot, 'a'))).toBe(expected);
    }
  },

  'has a key that is deleted and purged after the cut, and none that is born after it':
    async () => {
      const { cluster, kv, run, wait } = await snapshotCluster({}, (one) => {
        one.settings = { ...one.settings, graceMs: 30_000, hintWindowMs: 30_000 };
        one.startOptions = { ...one.startOptions, vnodes: 2, repairCycleMs: 20_000 };
      });
      await run(
        kv.putMany([
          ['a', '1'],
          ['b', '2'],
        ]),
      );
      const snapshot = await run(kv.snapshot({ leaseMs: 3_600_000 }));
      await run(Promise.all([kv.delete('a'), kv.put('c', '3')]));
      await wait(100);
      expect(await run(contentOf(snapshot.scan()))).toEqual({ a: '1', b: '2' });
      const stored = (node: string): number =>
        cluster.machine(node).disk.keys(SHARD_FOLDER, DATA_KEYS).length;
      await cluster.until(() => stored('n1') + stored('n2') + stored('n3') === 6, 600_000);
      expect(await run(contentOf(snapshot.scan()))).toEqual({ a: '1', b: '2' });
      expect(await run(textIn(snapshot, 'a'))).toBe('1');
    },

  'has a value that expires and is swept after its moment': async () => {
    const { cluster, kv, run, wait } = await snapshotCluster({}, () => undefined);
    await run(kv.put('early', '1', { ttlMs: 100 }));
    await run(kv.put('late', '2', { ttlMs: 2_000 }));
    await wait(200);
    const snapshot = await run(kv.snapshot());
    const isSwept = (node: string): boolean =>
      cluster.machine(node).disk.rawKeys(SHARD_FOLDER, EXPIRY_INDEX).length === 0;
    await cluster.until(() => ['n1', 'n2', 'n3'].every(isSwept), 200_000);
    expect(await run(contentOf(snapshot.scan()))).toEqual({ late: '2' });
    expect(await run(textIn(snapshot, 'late'))).toBe('2');
  },

  'has a transfer whose intent is not resolved yet': async () => {
    const { kv, run, hooks, call } = await snapshotCluster();
    hooks.intercept = ({ kind }) => {
      if (kind !== 'resolve') return undefined;
      hooks.intercept = undefined;
      return new Promise(() => undefined);
    };
    await call(transact([add('a', -5), add('b', 5)]));
    const snapshot = await run(kv.snapshot());
    expect(await run(contentOf(snapshot.scan()))).toEqual({ a: '-5', b: '5' });
  },

  'ends before it fills the disk': async () => {
    const { cluster, kv, run, wait, keptKeys, leaveRoom } = await snapshotCluster();
    const values = (text: string) =>
      Array.from({ length: 40 }, (_, at) => [`key${at}`, text.repeat(20_000)] as const);
    await run(kv.putMany(values('a')));
    await leaveRoom(2_500_000);
    const snapshot = await run(kv.snapshot());
    await leaveRoom(1e12);
    await run(kv.putMany(values('b')));
    await wait(1_000);
    expect((await cluster.failure(snapshot.get('key0'))).message).toContain('bound on space');
    expect(keptKeys('n1')).toBe(0);
  },

  'of given keys has a transfer that a faster decider has acknowledged': async () => {
    const { cluster, run, hooks, call, keyOn, wait } = await snapshotCluster({
      replication: { dc1: 1 },
    });
    const [a, b] = [keyOn('n1'), keyOn('n2')];
    cluster.stepClock('n1', 400);
    const resolved = Promise.withResolvers<void>();
    hooks.intercept = ({ kind }, _, send) => {
      if (kind === 'decide') return pause(cluster.at('n1').process, 100).then(send);
      return kind === 'resolve' ? resolved.promise.then(send) : undefined;
    };
    await call(transact([add(a, -5), add(b, 5)]));
    const others = Array.from({ length: 200 }, (_, at) => keyOn('n2', `other${at}-`));
    const reading = clientOf(cluster, 'n2').getMany([b, ...others]);
    await wait(50);
    resolved.resolve();
    expect((await run(reading))[0]!.text()).toBe('5');
  },

  'never shows a proposal that is finished after it opened': async () => {
    const stage = await SerialCluster.open();
    const key = keyOf(stage.partition, 'note');
    await stage.call(X, { changes: [{ cell: 'note', set: 'old' }] });
    stage.steer(C, {});
    stage.steer(X, { prepare: [A, C], accept: [C] });
    await stage.call(X, { changes: [{ cell: 'note', set: 'new' }] });
    stage.kill(X);
    stage.at(C).process.pause();
    const snapshot = await stage.run(clientOf(stage, D).snapshot());
    expect(await stage.run(textIn(snapshot, key))).toBe('old');
    stage.steer(C);
    stage.at(C).process.resume();
    await stage.scheduler.advance(10_000);
    expect(await stage.call(D, { get: 'note' })).toMatchObject({ value: 'new' });
    expect(await stage.run(textIn(snapshot, key))).toBe('KV_UNAVAILABLE');
    expect(await stage.failure(contentOf(snapshot.scan()))).toBeInstanceOf(KvError);
  },
} satisfies Record<string, () => Promise<void>>;
