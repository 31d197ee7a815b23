import { expect, it } from 'vitest';
import type { NodeId } from '../../../../src/core/metadata/cluster-metadata.js';
import { tokenOf } from '../../../../src/core/ring/token.js';
import { ownersView } from '../../../../src/node/views/owners-view.js';
import { assert } from '../../../../src/stdx/assert.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { idOf } from '../../../support/metadata/states.js';
import { fourNodes, ViewsUnderTest } from '../cleanup/views-under-test.js';

/**
 * Returns a key's quorum size, live owner count and listed owner count while the given nodes are
 * down.
 */
function seen(
  { now: view, namespace }: ViewsUnderTest,
  key: Uint8Array,
  down: readonly NodeId[],
): readonly number[] {
  const { quorum, alive, replicas } = ownersView(
    {
      ...{ view, ownId: idOf(1), results: new Map(), otherClusters: [], atMs: 0, round: 0 },
      gossipIntervalMs: 1000,
      stateOf: (nodeId) => (down.includes(nodeId) ? 'down' : 'up'),
      addressesOf: () => undefined,
      linkFailure: () => undefined,
      livenessOf: () => undefined,
    },
    { key, namespace },
    undefined,
  );
  return [quorum, alive, replicas.length];
}

/** Returns a key that the given nodes own, now or after the plan. */
function keyOf(
  { now: view, namespace }: ViewsUnderTest,
  when: 'old' | 'next',
  nodeIds: readonly NodeId[],
): Uint8Array {
  const key = Array.from({ length: 100 }, (_, i) => utf8Encode(`k${i}`)).find((one) => {
    const owners = view.ownersOf(namespace, tokenOf(one))[when];
    return nodeIds.every((nodeId) => owners.includes(nodeId));
  });
  assert(key !== undefined, 'the nodes share a key');
  return key;
}

it('a moving key shows the less healthy owner set, because a write needs both sets', () => {
  const views = new ViewsUnderTest(fourNodes());
  views.change({ kind: 'stage-replication', namespace: 1, replication: { dc1: 1 } });
  views.change({ kind: 'begin-plan' });
  views.step('write-both');
  const key = keyOf(views, 'next', [idOf(4)]);
  expect(seen(views, key, [idOf(4)])).toEqual([1, 0, 1]);
  expect(seen(views, key, [idOf(3)])).toEqual([1, 1, 1]);
});

it('a key with forgotten owners counts its quorum among the remaining owners', () => {
  const views = new ViewsUnderTest(fourNodes());
  const lost = [idOf(3), idOf(4)];
  for (const nodeId of lost)
    views.change({ kind: 'stage-leave', nodeId, isDead: true, isForgotten: true });
  views.change({ kind: 'begin-plan' });
  views.change({ kind: 'forget', plan: views.now.metadata.epoch, nodeIds: lost });
  expect(seen(views, keyOf(views, 'old', lost), lost)).toEqual([1, 1, 3]);
});
