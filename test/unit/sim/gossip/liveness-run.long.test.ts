import { describe, expect, it } from 'vitest';
import { eachTurn } from '../../../../src/host/turn.js';
import {
  figuresBetween,
  type LivenessFigures,
  type LivenessRun,
  type LivenessScenario,
} from '../../../../src/sim/gossip/liveness-run.js';
import { ModelRun } from '../../../../src/sim/gossip/model/model-run.js';
import { WholeRun } from '../../../../src/sim/gossip/whole/whole-run.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';

const SETTLE_MS = 20_000;

const wholeRun = (scenario: LivenessScenario): Promise<WholeRun> =>
  WholeRun.of(scenario, new Scheduler(eachTurn));

/** The figures for `durationMs` after gossip has settled. */
async function counted(run: LivenessRun, durationMs: number): Promise<LivenessFigures> {
  await run.advance(SETTLE_MS);
  const before = run.figures();
  await run.advance(durationMs);
  return figuresBetween(before, run.figures());
}

describe('full nodes and the gossip model', () => {
  it('suspect no node without message loss', async () => {
    const scenario = { nodes: 20, loss: 0, seed: 1 };
    for (const run of [await wholeRun(scenario), new ModelRun(scenario)]) {
      const { suspicions, deaths, sentBytes } = await counted(run, 30_000);
      expect({ suspicions, deaths }).toEqual({ suspicions: 0, deaths: 0 });
      expect(sentBytes).toBeGreaterThan(0);
    }
  });

  it('give figures determined by the seed', async () => {
    for (const of of [wholeRun, async (scenario: LivenessScenario) => new ModelRun(scenario)]) {
      const figures = async (seed: number): Promise<LivenessFigures> =>
        counted(await of({ nodes: 15, loss: 0.3, seed }), 20_000);
      const first = await figures(7);
      expect(await figures(7)).toEqual(first);
      expect((await figures(8)).sentBytes).not.toBe(first.sentBytes);
    }
  });

  it('have similar traffic and suspicion rates', async () => {
    const scenario = { nodes: 30, loss: 0.4, seed: 3 };
    const whole = await counted(await wholeRun(scenario), 300_000);
    const model = await counted(new ModelRun(scenario), 300_000);
    expect(model.sentBytes / whole.sentBytes).toBeGreaterThan(0.95);
    expect(model.sentBytes / whole.sentBytes).toBeLessThan(1.05);
    expect(whole.suspicions).toBeGreaterThan(50);
    expect(model.suspicions / whole.suspicions).toBeGreaterThan(0.5);
    expect(model.suspicions / whole.suspicions).toBeLessThan(2);
  });
});

describe('the gossip model', () => {
  it('has no false deaths and plausible message sizes with 400 nodes for 10 s at 5 % loss', async () => {
    const figures = await counted(new ModelRun({ nodes: 400, loss: 0.05, seed: 1 }), 10_000);
    expect(figures.deaths).toBe(0);
    expect(figures.suspicions).toBeGreaterThan(0);
    expect(figures.largestMessageBytes).toBeGreaterThan(20_000);
    expect(figures.largestMessageBytes).toBeLessThanOrEqual(64 * 1024);
  });

  it('does produce false deaths at extreme loss, so their absence is meaningful', async () => {
    const { deaths } = await counted(new ModelRun({ nodes: 20, loss: 0.8, seed: 1 }), 60_000);
    expect(deaths).toBeGreaterThan(0);
  });
});
