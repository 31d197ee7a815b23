import { beforeEach, describe, expect, it } from 'vitest';
import { encodeDataKey } from '../../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../../src/core/version/record-codec.js';
import { HintDelivery, type Delivery } from '../../../../src/node/hints/hint-delivery.js';
import { assert } from '../../../../src/stdx/assert.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import type { CoordinatingNode } from '../coordinator/coordinating-node.js';
import { version } from '../../../support/coordinator/requests.js';
import { TestCluster } from '../coordinator/test-cluster.js';

let cluster: TestCluster;
let key: string;
let holder: CoordinatingNode;
let leaver: CoordinatingNode;
let gainer: CoordinatingNode;

/** n4 owns the key and leaves; the node that does not own the key gains it. */
beforeEach(async () => {
  cluster = await TestCluster.start({ nodes: 4 });
  leaver = cluster.node('n4');
  for (let i = 0; !cluster.ownersOf((key = `key-${i}`)).includes('n4'); i++) assert(i < 100, 'one');
  const owners = cluster.ownersOf(key);
  const has = (node: CoordinatingNode): boolean => owners.includes(node.name);
  const [first] = cluster.nodes.filter((node) => node !== leaver && has(node));
  const [free] = cluster.nodes.filter((node) => !has(node));
  assert(first !== undefined && free !== undefined, 'three of four nodes own the key');
  [holder, gainer] = [first, free];
});

/** Delivers a hint for `target` in a step of the plan. Returns the recipients and the outcome. */
async function deliver(
  target: CoordinatingNode,
  step: Parameters<TestCluster['leaving']>[1],
  how: { readonly isLeaving?: boolean; readonly down?: readonly CoordinatingNode[] } = {},
): Promise<readonly [readonly string[], Delivery]> {
  cluster.publish(cluster.leaving('n4', step));
  const { metadata, coordinator } = holder;
  const delivery = new HintDelivery({
    metadata,
    fanouts: () => coordinator.context.fanouts,
    reportCorrupt: () => undefined,
    liveness: {
      stateOf: (id) => (how.down?.some((node) => node.id === id) === true ? 'down' : 'up'),
    },
    isLeaving: () => how.isLeaving === true,
  });
  const parts = { namespace: 1, token: cluster.tokenOf(key), key: utf8Encode(key) };
  const record = encodeRecord(encodeDataKey(parts), {
    version: version(5),
    tombstone: false,
    value: utf8Encode('v'),
  });
  const id = { ...parts, target: target.id, storedMs: 1, sequence: 1 };
  const hint = { key: parts.key, record };
  const end = await cluster.scheduler.settle(
    delivery.deliver({ id, hint, hintKey: new Uint8Array(0), sizeBytes: 1 }),
    10_000,
  );
  const served = cluster.nodes.filter((node) => node.served.length > 0);
  return [served.map(({ name }) => name), end];
}

const ALL = ['n1', 'n2', 'n3', 'n4'];

describe('a hint for a moving key', () => {
  it.each(['prepare', 'write-both', 'read-new', 'done'] as const)(
    'goes only to its target in step %s if the target remains an owner',
    async (step) => {
      expect(await deliver(holder, step)).toEqual([[holder.name], 'delivered']);
    },
  );

  it.each(['write-both', 'read-new'] as const)(
    'goes only to its target in step %s if the target is a new owner',
    async (step) => {
      expect(await deliver(gainer, step)).toEqual([[gainer.name], 'delivered']);
    },
  );

  it.each(['write-both', 'read-new'] as const)(
    'goes to all owners in step %s if the target is about to lose the key',
    async (step) => {
      expect(await deliver(leaver, step)).toEqual([ALL, 'delivered']);
    },
  );

  it('goes to the other live new owners if its holder is leaving and its target is down', async () => {
    const others = ['n1', 'n2', 'n3'].filter((name) => name !== gainer.name);
    const how = { isLeaving: true, down: [gainer] };
    expect(await deliver(gainer, 'read-new', how)).toEqual([others, 'delivered']);
  });

  it('goes to the new owners if holder and target are leaving and the target is down', async () => {
    const how = { isLeaving: true, down: [leaver] };
    expect(await deliver(leaver, 'read-new', how)).toEqual([['n1', 'n2', 'n3'], 'delivered']);
  });

  it('goes to the live new owners if holder and target are leaving and the target is up', async () => {
    const others = ['n1', 'n2', 'n3'].filter((name) => name !== gainer.name);
    const how = { isLeaving: true, down: [gainer] };
    expect(await deliver(leaver, 'read-new', how)).toEqual([others, 'delivered']);
  });

  it('waits if its holder is leaving and no new owner is up', async () => {
    const down = cluster.nodes.filter((node) => node !== leaver);
    expect(await deliver(gainer, 'read-new', { isLeaving: true, down })).toEqual([[], 'later']);
  });

  it('goes to the current owners if its target no longer owns the key', async () => {
    expect(await deliver(leaver, 'done')).toEqual([['n1', 'n2', 'n3'], 'delivered']);
  });
});
