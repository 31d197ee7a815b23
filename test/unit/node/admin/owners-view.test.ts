import { expect, it } from 'vitest';
import type { NodeId } from '../../../../src/core/metadata/cluster-metadata.js';
import { tokenOf } from '../../../../src/core/ring/token.js';
import { ownersView } from '../../../../src/node/admin/owners-view.js';
import { assert } from '../../../../src/stdx/assert.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { idOf } from '../../core/metadata/states.js';
import { fourNodes, ViewsUnderTest } from '../store/clear/views-under-test.js';

/** The quorum of a key, how many of its owners serve, and how many are shown, while these nodes are down. */
function seen(
  { now: view, namespace }: ViewsUnderTest,
  key: Uint8Array,
  down: readonly NodeId[],
): readonly number[] {
  const { quorum, alive, replicas } = ownersView(
    {
      ...{ view, ownId: idOf(1), answers: new Map(), otherClusters: [], atMs: 0, round: 0 },
      stateOf: (nodeId) => (down.includes(nodeId) ? 'down' : 'up'),
      addressesOf: () => undefined,
      sightingOf: () => undefined,
    },
    { key, namespace },
    undefined,
  );
  return [quorum, alive, replicas.length];
}

/** A key that these nodes own, now or after the plan. */
function keyOf(
  { now: view, namespace }: ViewsUnderTest,
  when: 'old' | 'next',
  nodeIds: readonly NodeId[],
): Uint8Array {
  const key = Array.from({ length: 100 }, (_, i) => utf8Encode(`k${i}`)).find((one) => {
    const owners = view.ownersOf(namespace, tokenOf(one))[when];
    return nodeIds.every((nodeId) => owners.includes(nodeId));
  });
  assert(key !== undefined, 'they own some key');
  return key;
}

it('the owners of a key that moves are those that are off worse, for a write needs both', () => {
  const views = new ViewsUnderTest(fourNodes());
  views.change({ kind: 'stage-replication', namespace: 1, replication: { dc1: 1 } });
  views.change({ kind: 'begin-plan' });
  views.step('write-both');
  const key = keyOf(views, 'next', [idOf(4)]);
  expect(seen(views, key, [idOf(4)])).toEqual([1, 0, 1]);
  expect(seen(views, key, [idOf(3)])).toEqual([1, 1, 1]);
});

it('a key whose dead owners are forgotten has its quorum among those that are left', () => {
  const views = new ViewsUnderTest(fourNodes());
  const lost = [idOf(3), idOf(4)];
  for (const nodeId of lost)
    views.change({ kind: 'stage-leave', nodeId, isDead: true, isForgotten: true });
  views.change({ kind: 'begin-plan' });
  views.step('write-both');
  expect(seen(views, keyOf(views, 'old', lost), lost)).toEqual([1, 1, 3]);
});
