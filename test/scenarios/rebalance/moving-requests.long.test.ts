import { beforeEach, describe, expect, it } from 'vitest';
import { tokenOf } from '../../../src/core/ring/token.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { ChangingCluster, KEYS, MOVE_MS } from '../../support/cluster/changing-cluster.js';

let cluster: ChangingCluster;
/** The last acknowledged value of each key. */
let written: Map<string, string>;
let steps: Set<string>;

beforeEach(async () => {
  cluster = await ChangingCluster.of(3, 7);
  written = new Map(KEYS.map((key) => [key, `v ${key}`]));
  steps = new Set();
});

/**
 * Reads and writes the keys in sequence, rotating through the named nodes, until the plan finishes.
 */
async function work(...names: readonly string[]): Promise<number> {
  const { client } = cluster.client('c1');
  const endMs = cluster.scheduler.nowMs() + MOVE_MS;
  let operations = 0;
  for (; cluster.scheduler.nowMs() < endMs; operations++) {
    const { plan } = cluster.view('n1').metadata;
    steps.add(plan?.step ?? 'none');
    if (plan === undefined && operations > 0) break;
    const key = KEYS[operations % KEYS.length] ?? '';
    const name = names[operations % names.length] ?? '';
    expect(await cluster.get(name, key)).toBe(written.get(key));
    await cluster.put(name, key, `${operations} at ${name}`);
    const found = await cluster.run(client.get(utf8Encode(key)));
    expect(found.value && utf8Decode(found.value)).toBe(`${operations} at ${name}`);
    await cluster.run(client.put(utf8Encode(key), utf8Encode(`${operations}`)));
    written.set(key, `${operations}`);
    await cluster.scheduler.advance(25);
  }
  return operations;
}

async function expectAll(...names: readonly string[]): Promise<void> {
  for (const name of names)
    for (const [key, value] of written) expect(await cluster.get(name, key, 'all')).toBe(value);
}

/** Pauses the running plan at `step`. */
async function pauseIn(step: string): Promise<number> {
  await cluster.stepped('n1', step);
  const plan = cluster.view('n1').metadata.plan?.id ?? 0;
  await cluster.change('n1', { action: 'pause', plan });
  return plan;
}

/** Finds a key that all the named nodes own after the plan. */
function keyAfterwardsOn(...names: readonly string[]): string {
  const view = cluster.view('n1');
  const { members, namespaces } = view.metadata;
  const ids = members.filter(({ name }) => names.includes(name)).map(({ nodeId }) => nodeId);
  const isOnAll = (key: string): boolean =>
    namespaces
      .flatMap((one) => view.ownersOf(one, tokenOf(utf8Encode(key))))
      .every(({ next }) => ids.every((id) => next.includes(id)));
  const key = KEYS.find(isOnAll);
  assert(key !== undefined, 'a matching key exists');
  return key;
}

describe('requests during a rebalance', () => {
  it('succeed and see the latest write on every node in every step of a join and a leave', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    expect(await work('n1', 'n2', 'n3', 'n4')).toBeGreaterThan(KEYS.length);
    expect([...steps]).toEqual(['prepare', 'write-both', 'read-new', 'none']);
    await expectAll('n1', 'n4');

    steps.clear();
    await cluster.change('n1', { action: 'leave', node: 'n2' }, { commit: true });
    // Skip the leaving node, because its last requests fail when it exits. Clients retry elsewhere.
    await work('n1', 'n3', 'n4');
    expect([...steps]).toContain('read-new');
    await expectAll('n1', 'n4');
  });

  it('succeed while the joining node is down, and it has their writes once it owns its ranges', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    const plan = await pauseIn('write-both');
    await cluster.lose('n4');
    for (const [i, key] of KEYS.entries()) {
      const name = `n${1 + (i % 3)}`;
      await cluster.put(name, key, `alone ${i}`);
      expect(await cluster.get(`n${1 + ((i + 1) % 3)}`, key)).toBe(`alone ${i}`);
      written.set(key, `alone ${i}`);
    }
    await cluster.start('n4');
    await cluster.change('n1', { action: 'resume', plan });
    await cluster.planEnds();
    await cluster.until(() => cluster.isInPlace(), MOVE_MS);
    await expectAll('n2', 'n4');
  });

  it('fail and report the missing owners if too many new owners are down', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await pauseIn('write-both');
    const key = keyAfterwardsOn('n3', 'n4');
    await cluster.lose('n4');
    await cluster.lose('n3');
    // Two of the three old owners are up, but only one of the three new owners.
    const refused = await cluster.failure(cluster.put('n1', key, 'v'));
    expect(refused.message).toMatch(/^unavailable: write needs 2 of 3 new owners, 1 is alive/);
    expect(await cluster.get('n1', key, 'one')).toBe(written.get(key));
  });

  it('move no data while the plan is paused', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await pauseIn('write-both');
    await cluster.scheduler.advance(5_000);
    expect(cluster.keysOn('n4')).toEqual([]);
  });
});
