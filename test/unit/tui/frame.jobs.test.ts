import { describe, expect, it } from 'vitest';
import { A_PLAN, atJobs, STAGED } from './states.js';
import { frame, THEMES, snapshot, LOOKS } from './themes.js';

describe('golden frames of plans and repairs', () => {
  for (const [columns, rows, options] of LOOKS) {
    const at = `${columns}x${rows}-${options}`;
    it(`a running plan and repairs at ${at}`, async () => {
      const { state } = atJobs([columns, rows]);
      const golden = `frames/plan-${at}.txt`;
      await expect(snapshot(frame(state, THEMES[options]))).toMatchFileSnapshot(golden);
    });

    it(`a changing ring at ${at}`, async () => {
      const { state } = atJobs([columns, rows], A_PLAN, 'ring');
      const golden = `frames/changing-${at}.txt`;
      await expect(snapshot(frame(state, THEMES[options]))).toMatchFileSnapshot(golden);
    });
  }

  it('a repair with a confirmation prompt', async () => {
    const bench = atJobs([80, 24]);
    bench.press('j', 'C');
    await expect(snapshot(frame(bench.state, THEMES.colour))).toMatchFileSnapshot(
      'frames/repair-80x24-colour.txt',
    );
  });

  it('staged changes', async () => {
    const { state } = atJobs([80, 24], STAGED);
    await expect(snapshot(frame(state, THEMES.colour))).toMatchFileSnapshot(
      'frames/staged-80x24-colour.txt',
    );
  });

  it('the overview during a ring change', async () => {
    const { state } = atJobs([80, 24], A_PLAN, 'overview');
    await expect(snapshot(frame(state, THEMES.colour))).toMatchFileSnapshot(
      'frames/overview-plan-80x24-colour.txt',
    );
  });
});
