import { describe, expect, it } from 'vitest';
import { RateSearch } from '../../../../src/cli/bench/rate-search.js';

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

  it('returns to the rates that failed while the nodes were still cold', () => {
    const search = searched((window) => (window < 4 ? 0 : 430), 60);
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
