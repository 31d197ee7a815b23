import { describe, expect, it } from 'vitest';
import { runSeed } from '../support/sim/run-seed.js';

describe('a simulation', () => {
  it('produces the same trace each time a seed is run in one process', async () => {
    const first = await runSeed(11, { minutes: 0.5 });
    const second = await runSeed(11, { minutes: 0.5 });
    expect(second.traceHash).toBe(first.traceHash);
    expect(second.history).toEqual(first.history);
    expect(second.timeline).toEqual(first.timeline);
  });

  it('produces the same trace when a key is followed', async () => {
    const plain = await runSeed(12, { minutes: 0.5 });
    const followed = await runSeed(12, { minutes: 0.5, follow: 'hot-1' });
    expect(followed.traceHash).toBe(plain.traceHash);
    expect(followed.timeline.length).toBeGreaterThan(plain.timeline.length);
  });

  it('produces the same trace when a key is followed through restarts', async () => {
    const faults = Array.from({ length: 12 }, (_, i) => ({
      atMs: 2_000 * (i + 1),
      fault: { kind: 'crash', node: `n${(i % 3) + 1}`, forMs: 500, underWay: 'lost' } as const,
    }));
    const options = { minutes: 0.5, nodes: 3, faults };
    const followed = await runSeed(12, { ...options, follow: 'hot-1' });
    expect(followed.traceHash).toBe((await runSeed(12, options)).traceHash);
  });

  it('produces a different trace for a different seed or different faults', async () => {
    const options = { minutes: 0.5, faults: 'none' } as const;
    const { traceHash } = await runSeed(13, options);
    expect((await runSeed(14, options)).traceHash).not.toBe(traceHash);
    const crash = { kind: 'crash', node: 'n1', forMs: 2_000, underWay: 'lost' } as const;
    const crashed = await runSeed(13, { ...options, faults: [{ atMs: 20_000, fault: crash }] });
    expect(crashed.traceHash).not.toBe(traceHash);
  });
});
