import { describe, expect, it } from 'vitest';
import type { PlanReport } from '../../../src/core/rebalance/plan-views.js';
import { PlanState } from '../../../src/node/rebalance/plan-state.js';
import { ProgressPoll } from '../../../src/node/rebalance/progress-poll.js';

const PLAN = { id: 5, stepEpoch: 7, step: 'write-both', changes: [], paused: false } as const;

/** A removal, in which every member gains ranges. */
class Removal {
  readonly nodeIds: readonly string[];
  readonly working: Set<string>;
  readonly #poll = new ProgressPoll();

  constructor(members: number) {
    this.nodeIds = Array.from({ length: members }, (_, i) => `n${i}`);
    this.working = new Set(this.nodeIds);
  }

  /** Runs one turn of the driver. */
  async turn(): Promise<{ readonly asked: readonly string[]; readonly isDone: boolean }> {
    const requests: string[] = [];
    const idle = new PlanState(PLAN, undefined).report(0, '');
    const reportOf = (nodeId: string): PlanReport => ({
      ...idle,
      movedBytes: 0,
      isDone: !this.working.has(nodeId),
    });
    const reports = await this.#poll.reports(PLAN, this.nodeIds, async (some) => {
      requests.push(...some);
      return new Map(some.map((nodeId) => [nodeId, { planReport: reportOf(nodeId) }]));
    });
    return {
      asked: requests,
      isDone: this.nodeIds.every((nodeId) => reports.get(nodeId)?.isDone === true),
    };
  }
}

describe('the driver of a removal', () => {
  it.each([120, 1_200])('asks 32 of %i members in a turn, and each in time', async (members) => {
    const removal = new Removal(members);
    const seen = new Set<string>();
    for (let turn = 0; turn < members / 32; turn++) {
      const { asked } = await removal.turn();
      expect(asked.length).toBeLessThanOrEqual(32);
      for (const nodeId of asked) seen.add(nodeId);
    }
    expect(seen.size).toBe(members);
  });

  it('asks only the last working member, then confirms that none has restarted', async () => {
    const removal = new Removal(1_200);
    removal.working.clear();
    removal.working.add('n1199');
    await removal.turn();
    expect(await removal.turn()).toEqual({ asked: ['n1199'], isDone: false });
    removal.working.clear();
    removal.working.add('n3');
    expect((await removal.turn()).isDone).toBe(false);
    removal.working.clear();
    expect((await removal.turn()).isDone).toBe(true);
  });
});

it('a progress report lists three streams and counts the others', () => {
  const state = new PlanState(PLAN, undefined);
  const stream = { namespace: 'default', from: [], to: [], ranges: 1, movedBytes: 0, sinceMs: 0 };
  for (let group = 0; group < 16; group++) state.stream(String(group), stream);
  expect(state.report(0, '')).toMatchObject({ streams: { length: 3 }, moreStreams: 13 });
});
