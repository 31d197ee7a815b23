import { describe, expect, it } from 'vitest';
import { StallMeter } from '../../../bench/mission/figures.js';
import { RateSearch } from '../../../src/cli/bench/rate-search.js';

describe('the rate search', () => {
  /** Searches against a store that meets the p99 goal up to `capacity` puts per second. */
  const searched = (capacity: (window: number) => number, windows: number): RateSearch => {
    const search = new RateSearch();
    for (let window = 0; window < windows; window++)
      search.evaluate({ p99Ms: search.rate <= capacity(window) ? 5 : 15, behind: false });
    return search;
  };

  it.each([12, 60, 100, 430, 2_000])('settles just below a capacity of %i', (max) => {
    const search = searched(() => max, 60);
    expect(search.holding).toBe(true);
    expect(search.found).toBe(search.rate);
    expect(search.rate).toBeLessThanOrEqual(max);
    expect(search.rate).toBeGreaterThan(max / 1.06);
  });

  it('finds no rate if the minimum fails', () => {
    expect(searched(() => 0, 60).found).toBeUndefined();
  });

  it('tolerates one slow window', () => {
    const search = searched((window) => (window === 3 ? 0 : 430), 60);
    expect(search.rate).toBeGreaterThan(430 / 1.06);
  });

  it('backs off if the settled rate starts to fail', () => {
    const search = searched((window) => (window < 40 ? 430 : 300), 60);
    expect(search.holding).toBe(true);
    expect(search.rate).toBeLessThanOrEqual(300);
    expect(search.rate).toBeGreaterThan(300 * 0.9);
  });

  it('rejects a rate at which the load falls behind, even with low latency', () => {
    const search = new RateSearch();
    search.evaluate({ p99Ms: 1, behind: true });
    search.evaluate({ p99Ms: 1, behind: true });
    expect(search.rate).toBe(50);
  });
});

describe('the stall meter', () => {
  const stallsOf = (events: readonly (readonly ['due' | 'answer', number])[]): number[] => {
    const stalls: number[] = [];
    const meter = new StallMeter((ms) => stalls.push(ms));
    for (const [what, atMs] of events) {
      if (what === 'due') meter.due(atMs);
      else meter.acknowledged(atMs);
    }
    return stalls;
  };

  it('measures from the due time, not from the last reply', () => {
    const quiet = [['due', 0], ['answer', 5], ['due', 1_000], ['answer', 1_005]] as const; // prettier-ignore
    expect(stallsOf(quiet)).toEqual([]);
    const late = [['due', 0], ['answer', 5], ['due', 1_000], ['answer', 1_150]] as const; // prettier-ignore
    expect(stallsOf(late)).toEqual([150]);
  });

  it('counts one stall however many requests waited', () => {
    const events = [['due', 0], ['due', 10], ['answer', 200], ['answer', 200]] as const; // prettier-ignore
    expect(stallsOf(events)).toEqual([200]);
  });

  it('counts no stall while replies keep arriving, however late', () => {
    const events = [['due', 0], ['due', 50], ['answer', 90], ['due', 95], ['answer', 180]] as const; // prettier-ignore
    expect(stallsOf(events)).toEqual([]);
  });

  it('does not count time before the last reply for a request that started late', () => {
    const events = [['due', 0], ['answer', 300], ['due', 10], ['answer', 350]] as const; // prettier-ignore
    expect(stallsOf(events)).toEqual([300]);
  });
});
