import { beforeEach, describe, expect, it } from 'vitest';
import type { MetadataChange } from '../../../../src/core/metadata/cluster-metadata.js';
import { clusterViewOf } from '../../../../src/core/metadata/cluster-view.js';
import { SLOT_COUNT } from '../../../../src/core/ring/token.js';
import { after, clusterOfSize } from '../../../support/metadata/states.js';
import { ThreeReplicas } from '../../../support/repair/three-replicas.js';

const ALL = [0, 1, 2];

let replicas: ThreeReplicas;

/** Every range loses one of its three owners. */
beforeEach(async () => {
  replicas = await ThreeReplicas.open();
  const state = clusterOfSize(3);
  const plan = state.epoch + 2;
  const changes: readonly MetadataChange[] = [
    { kind: 'stage-replication', namespace: 1, replication: { dc1: 2 } },
    { kind: 'begin-plan' },
    { kind: 'step-plan', plan, to: 'write-both' },
  ];
  replicas.view = clusterViewOf(changes.reduce((before, change) => after(before, change), state));
});

describe('a repair of moving ranges', () => {
  it.each([
    ['knows of the move', true],
    ['does not know of the move', false],
  ])('purges nothing and raises no watermark if its driver %s', async (_, isMoving) => {
    // The third replica has already purged the tombstone of `a`.
    await replicas.putTombstone('a', 5, [0, 1]);
    await replicas.raiseWatermark(10, ALL);
    await replicas.put('b', { ms: 20 }, [0]);
    const result = await replicas.repair({ watermarkMs: 50, isMoving });
    expect(replicas.contents()).toEqual(['a=x5 b=v20', 'a=x5 b=v20', 'b=v20']);
    expect(result).toMatchObject({ dropped: 0 });
    for (const replica of ALL) expect(replicas.watermarkOf('a', replica)).toBe(10);
  });

  it('sends no purge request', async () => {
    await replicas.raiseWatermark(10, ALL);
    await replicas.repair({ isMoving: true });
    expect(replicas.requests.filter((request) => request.includes('settle'))).toEqual([]);
  });

  it('records the repair time on all replicas', async () => {
    await replicas.repair({ watermarkMs: 50, isMoving: true });
    const run = { from: 0, to: SLOT_COUNT };
    for (const times of replicas.times) expect(times.oldest(1, [run])).toBeGreaterThan(999_000);
  });

  it('sends an old value to a replica with no watermark', async () => {
    await replicas.put('a', { ms: 5 }, [0, 1]);
    await replicas.raiseWatermark(10, [0, 1]);
    await replicas.repair({ isMoving: true });
    expect(replicas.contents()).toEqual(['a=v5', 'a=v5', 'a=v5']);
  });
});
