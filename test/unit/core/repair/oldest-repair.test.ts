import { describe, expect, it } from 'vitest';
import { isLate, oldestRepair } from '../../../../src/core/repair/oldest-repair.js';
import type { NodeView } from '../../../../src/core/views/node-views.js';
import { exampleStatus } from '../../../support/views/example-views.js';

const HOUR_MS = 3_600_000;

/** The example nodes, where the first owns a range last repaired `ageMs` ago. */
function nodesWith(ageMs: number | undefined): readonly NodeView[] {
  return exampleStatus.nodes.map((node, i) =>
    i > 0 || node.report === undefined
      ? { ...node, report: undefined }
      : { ...node, report: { ...node.report, repairOldestAgeMs: ageMs } },
  );
}

describe('the least recently repaired range', () => {
  it('comes from the node that reports the greatest age', () => {
    const nodes = [...nodesWith(HOUR_MS), ...nodesWith(5 * HOUR_MS), ...nodesWith(undefined)];
    expect(oldestRepair(nodes)).toMatchObject({ ageMs: 5 * HOUR_MS, cycleMs: 24 * HOUR_MS });
  });

  it('is unknown if no node reports one', () => {
    expect(oldestRepair(nodesWith(undefined))).toBeUndefined();
  });

  it('is overdue after one and a half cycles', () => {
    const late = (ageMs: number): boolean => isLate({ ageMs, cycleMs: 24 * HOUR_MS });
    expect([late(24 * HOUR_MS), late(36 * HOUR_MS), late(36 * HOUR_MS + 1)]).toEqual([
      false,
      false,
      true,
    ]);
  });
});
