import { describe, expect, it } from 'vitest';
import { OperationStats } from '../../../src/measures/operation-stats.js';

/** Stats with a clock that the test controls. */
class Subject {
  nowMs = 12_345;
  readonly stats = new OperationStats({
    wallMs: () => this.nowMs,
    monotonicMs: () => this.nowMs,
    after: () => ({ cancel: () => undefined }),
  });

  /** Records evenly spaced operations for `seconds`. */
  load(perSecond: number, seconds: number, tookMs = 1): void {
    for (let i = 0; i < perSecond * seconds; i++) {
      this.nowMs += 1000 / perSecond;
      this.stats.record(this.nowMs, tookMs);
    }
  }
}

describe('operation stats', () => {
  it('report the exact rate, even 2 s after startup', () => {
    const subject = new Subject();
    subject.load(105, 2);
    expect(subject.stats.view().perSecond).toBeCloseTo(105, 0);
    subject.load(105, 60);
    expect(subject.stats.view().perSecond).toBeCloseTo(105, 0);
  });

  it('reach a new rate after 5 s, whatever came before', () => {
    const subject = new Subject();
    subject.nowMs += 3_600_000;
    subject.load(105, 5);
    expect(subject.stats.view().perSecond).toBeCloseTo(105, 0);
    subject.load(1000, 5);
    expect(subject.stats.view().perSecond).toBeCloseTo(1000, -1);
  });

  it('are empty 5 s after the last operation', () => {
    const subject = new Subject();
    subject.load(105, 30);
    subject.nowMs += 5_000;
    expect(subject.stats.view()).toEqual({ perSecond: 0, p50Ms: undefined, p99Ms: undefined });
  });

  it('report a single operation at startup as at most one per second', () => {
    const subject = new Subject();
    subject.stats.record(subject.nowMs, 1);
    expect(subject.stats.view().perSecond).toBe(1);
  });

  it('compute percentiles over the same 5 s', () => {
    const subject = new Subject();
    subject.load(100, 30, 400);
    subject.load(100, 5, 2);
    const { p50Ms, p99Ms } = subject.stats.view();
    expect(p50Ms).toBeCloseTo(2, 1);
    expect(p99Ms).toBeCloseTo(2, 1);
  });
});
