import { beforeEach, describe, expect, it } from 'vitest';
import type { ClusterMetadata } from '../../../../src/core/metadata/cluster-metadata.js';
import { assert } from '../../../../src/stdx/assert.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import type { CoordinatingNode } from './coordinating-node.js';
import {
  failed,
  get,
  put,
  read,
  text,
  version,
  written,
} from '../../../support/coordinator/requests.js';
import { TestCluster } from './test-cluster.js';

let cluster: TestCluster;
/** n4 owns this key and leaves. Two other owners keep it, and the remaining node gains it. */
let key: string;
let kept: readonly CoordinatingNode[];
let gainer: CoordinatingNode;
let leaver: CoordinatingNode;

beforeEach(async () => {
  cluster = await TestCluster.start({ nodes: 4 });
  leaver = cluster.node('n4');
  for (let i = 0; !cluster.ownersOf((key = `key-${i}`)).includes('n4'); i++) assert(i < 100, 'one');
  const owners = cluster.ownersOf(key);
  kept = cluster.nodes.filter((node) => node !== leaver && owners.includes(node.name));
  const [free] = cluster.nodes.filter(({ name }) => !owners.includes(name));
  assert(free !== undefined, 'three of four nodes own the key');
  gainer = free;
});

/** Applies a step of n4's leave plan on all nodes. */
function move(to: Parameters<TestCluster['leaving']>[1]): ClusterMetadata {
  const state = cluster.leaving('n4', to);
  cluster.publish(state);
  return state;
}

/** Stops the nodes from replying. */
function silence(...nodes: readonly CoordinatingNode[]): void {
  for (const node of nodes) node.intercept = () => true;
}

async function copies(): Promise<readonly string[]> {
  const held: string[] = [];
  for (const { name } of cluster.nodes) {
    const copy = await cluster.copyOn(name, key);
    if (typeof copy === 'object') held.push(name);
  }
  return held;
}

function names(...nodes: readonly CoordinatingNode[]): readonly string[] {
  return nodes.map(({ name }) => name).sort();
}

/** Plants a record with the version timestamp `ms` on the given nodes. */
async function plant(
  value: string,
  ms: number,
  ...nodes: readonly CoordinatingNode[]
): Promise<void> {
  for (const { name } of nodes) await cluster.plant(name, key, { version: version(ms), value });
}

describe('a write to a moving key', () => {
  it('goes to both old and new owners only in write-both and read-new', async () => {
    for (const [step, owners] of [
      ['prepare', names(...kept, leaver)],
      ['write-both', names(...kept, leaver, gainer)],
      ['read-new', names(...kept, leaver, gainer)],
      ['done', names(...kept, gainer)],
    ] as const) {
      const state = cluster.state;
      move(step);
      for (const node of cluster.nodes) node.served.length = 0;
      written(await cluster.run(gainer.name, put(key, step, { level: 'all' })));
      const queried = cluster.nodes.filter(({ served }) => served.length > 0);
      expect(names(...queried), step).toEqual(owners);
      cluster.publish(state);
    }
  });

  it('is not acknowledged by a quorum of the old owners alone', async () => {
    move('write-both');
    silence(gainer, kept[1]!);
    const error = failed(await cluster.run(leaver.name, put(key, 'v')));
    expect(error).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
    expect(error.message).toContain('quorum needs 2 of 3 new owners, 1 confirmed');
  });

  it('is not acknowledged by a quorum of the new owners alone', async () => {
    move('read-new');
    silence(leaver, kept[1]!);
    const error = failed(await cluster.run(gainer.name, put(key, 'v')));
    expect(error.message).toContain('quorum needs 2 of 3 old owners, 1 confirmed');
  });

  it('is acknowledged without the gaining node, or without the leaving node', async () => {
    for (const away of [gainer, leaver]) {
      const state = cluster.state;
      move('write-both');
      silence(away);
      const { acks } = written(await cluster.run(kept[0]!.name, put(key, away.name)));
      expect(acks).toEqual(expect.arrayContaining([...names(...kept)]));
      away.intercept = undefined;
      cluster.publish(state);
    }
  });

  it('is rejected before it is sent when too few new owners are alive', async () => {
    move('write-both');
    for (const away of [gainer, kept[1]!]) kept[0]!.believes.set(away.id, 'down');
    const error = failed(await cluster.run(kept[0]!.name, put(key, 'v')));
    expect(error.code).toBe('KV_UNAVAILABLE');
    expect(error.message).toContain('write needs 2 of 3 new owners, 1 is alive');
  });

  it('stores a hint for a new owner that missed it', async () => {
    move('write-both');
    silence(gainer);
    written(await cluster.run(kept[0]!.name, put(key, 'v')));
    await cluster.scheduler.advance(10_000);
    expect(kept[0]!.hinted).toMatchObject([{ targets: [gainer.id] }]);
  });

  it('does not warn of missing replicas, although the owner count differs from the replication factor', async () => {
    move('write-both');
    expect(written(await cluster.run('n1', put(key, 'v'))).warnings).toEqual([]);
  });

  it('at level any is stored as a hint for an owner set in which no replica has it', async () => {
    move('write-both');
    silence(gainer, ...kept);
    const result = written(await cluster.run(leaver.name, put(key, 'v', { level: 'any' })));
    expect(result.acks).toEqual(['n4']);
    expect(result.warnings[0]).toMatch(
      /^no replica has it yet among the new owners: n4 stored it as a hint for n., n., n.$/,
    );
  });

  it('is replanned if it was planned before the current step', async () => {
    const others = [...kept, gainer].map(({ name }) => name);
    cluster.publish(cluster.leaving('n4', 'write-both'), others);
    const pending = cluster.begin(leaver.name, put(key, 'v', { level: 'all' }));
    await cluster.scheduler.advance(20);
    cluster.publish(cluster.state, [leaver.name]);
    written(await cluster.scheduler.settle(pending, 1_000));
    expect(await copies()).toContain(gainer.name);
  });
});

describe('a read of a moving key', () => {
  it('prefers the two replicas that are in both owner sets', async () => {
    await plant('v', 1, ...kept, leaver);
    move('write-both');
    // Connect all nodes first, because an unconnected replica is queried last.
    for (const { name } of cluster.nodes) await cluster.run(name, get(key, 'all'));
    await plant('w', 3, ...kept, leaver);
    for (const { name } of cluster.nodes) {
      for (const node of cluster.nodes) node.served.length = 0;
      expect(text(read(await cluster.run(name, get(key))).value)).toBe('w');
      const queried = cluster.nodes.filter(({ served }) => served.length > 0);
      expect(names(...queried)).toEqual(names(...kept));
    }
  });

  it('writes a value that only old owners have to the new owners before responding', async () => {
    await plant('old', 1, ...kept, leaver, gainer);
    // An unacknowledged write that repair has not moved.
    await plant('new', 2, kept[0]!, leaver);
    move('write-both');
    silence(kept[1]!);
    expect(text(read(await cluster.run(leaver.name, get(key))).value)).toBe('new');
    kept[1]!.intercept = undefined;
    silence(kept[0]!);
    cluster.publish(cluster.stepped('read-new'));
    expect(text(read(await cluster.run(gainer.name, get(key))).value)).toBe('new');
  });

  it('fails if it cannot write the value to the new owners', async () => {
    await plant('new', 2, kept[0]!, leaver);
    move('write-both');
    silence(kept[1]!, gainer);
    const error = failed(await cluster.run(leaver.name, get(key)));
    expect(error.code).toBe('KV_READ_TIMEOUT');
    expect(error.message).toContain('new owners');
  });

  it('at level one finds unmoved data from any coordinator, and does not copy it', async () => {
    await plant('v', 1, ...kept, leaver);
    move('write-both');
    for (const { name } of cluster.nodes)
      expect(text(read(await cluster.run(name, get(key, 'one'))).value)).toBe('v');
    expect(await copies()).not.toContain(gainer.name);
  });

  it('queries only the new owners in read-new', async () => {
    await plant('v', 1, ...kept, gainer);
    move('read-new');
    for (const level of ['one', 'quorum', 'all'])
      expect(text(read(await cluster.run(leaver.name, get(key, level))).value)).toBe('v');
    expect(leaver.served).toEqual([]);
    expect(await copies()).not.toContain(leaver.name);
  });

  it('writes back to a quorum of both sets in read-new', async () => {
    await plant('v', 1, gainer);
    move('read-new');
    silence(kept[1]!);
    expect(text(read(await cluster.run(gainer.name, get(key))).value)).toBe('v');
    expect(await copies()).toEqual(names(gainer, kept[0]!, leaver));
  });

  it('traces the number of replicas needed in the larger set', async () => {
    move('write-both');
    const { trace } = read(await cluster.run('n1', get(key, 'quorum', { trace: true })));
    expect(trace).toMatchObject({ needed: 2, replicas: 4 });
  });
});

describe('inspecting a moving key', () => {
  it('queries all old and new owners', async () => {
    move('write-both');
    const options = { namespace: 'default', remainingMs: 1_000 };
    const inspecting = leaver.coordinator.inspect(utf8Encode(key), options);
    const found = await cluster.scheduler.settle(inspecting, 5_000);
    expect([...found.values()].map(({ kind }) => kind)).toEqual(Array(4).fill('digest'));
  });
});
