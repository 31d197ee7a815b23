import { expect, it } from 'vitest';
import type { MetadataChange } from '../../../../src/core/metadata/cluster-metadata.js';
import { clusterViewOf } from '../../../../src/core/metadata/cluster-view.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { Recovery } from '../../../../src/node/repair/recovery.js';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';
import { DroppedFrames } from '../../../../src/store/loss/dropped-frames.js';
import { after, clusterOfSize, idOf, nodeOf } from '../../../support/metadata/states.js';

it('the last live replica serves reads while an empty node replaces the dead one', async () => {
  const before = after(clusterOfSize(2), { kind: 'open' });
  const replaces = idOf(2);
  const tokens = before.members.find(({ nodeId }) => nodeId === replaces)?.tokens ?? [];
  const changes: readonly MetadataChange[] = [
    { kind: 'stage-join', member: nodeOf(3), tokens, replaces },
    { kind: 'begin-plan' },
    { kind: 'step-plan', plan: before.epoch + 2, to: 'write-both' },
  ];
  const view = clusterViewOf(changes.reduce((state, change) => after(state, change), before));
  const down = new Set([replaces]);
  const clock = new SimProcess('n1', new Scheduler(eachTurn));
  const droppedFrames = await DroppedFrames.read({ disk: new MemoryDisk(), clock });
  const recovery = new Recovery({
    ownId: idOf(1),
    store: { lossMs: () => 1, droppedFrames, writeSystem: () => undefined },
    clock,
    liveness: { stateOf: (nodeId) => (down.has(nodeId) ? 'down' : 'up') },
    metadata: { current: () => view },
    times: { oldest: () => 0 },
    events: { emit: () => undefined },
  });
  expect(recovery.isReadElsewhere(1, 0)).toBe(false);
  down.clear();
  expect(recovery.isReadElsewhere(1, 0)).toBe(true);
});
