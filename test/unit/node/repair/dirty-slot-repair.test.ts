import { expect, it } from 'vitest';
import { REPAIR_LIMITS } from '../../../../src/core/repair/repair-limits.js';
import { RepairingNode } from '../../../support/repair/repairing-node.js';

it('clears the dirty slots of dropped namespaces, and repairs the others', async () => {
  const node = await RepairingNode.open(2);
  const { marks, under } = node;
  const [first, orders] = [node.create('first'), node.create('orders')];
  const unheard = node.metadata.epoch + 10;
  node.change({ kind: 'drop-namespace', id: first });
  // More slots than one pass handles.
  for (let slot = 0; slot < 2 * REPAIR_LIMITS.marksAtOnce + 1; slot++)
    marks.markDirty({ namespace: first, slot });
  marks.markDirty({ namespace: orders, slot: 7 });
  marks.markDirty({ namespace: unheard, slot: 7 });
  await under.scheduler.until(() => marks.has({ namespace: unheard, slot: 7 }), 1_000);

  node.marked.start();
  await under.scheduler.advance(REPAIR_LIMITS.markCheckMs + 1_000);
  expect(marks.from(0, 10)).toEqual([
    { namespace: orders, slot: 7 },
    { namespace: unheard, slot: 7 },
  ]);

  node.cycle.start();
  await under.scheduler.until(() => !marks.has({ namespace: orders, slot: 7 }), 60_000);
  expect(marks.from(0, 10)).toEqual([{ namespace: unheard, slot: 7 }]);
  expect(node.events[0]).toBe('2 slots marked for repair: hints were dropped');
});
