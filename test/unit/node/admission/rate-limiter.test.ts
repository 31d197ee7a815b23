import { describe, expect, it } from 'vitest';
import type { Namespace } from '../../../../src/core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE } from '../../../../src/core/metadata/namespaces.js';
import { parseRateLimit } from '../../../../src/core/rate-limit.js';
import { RateLimiter } from '../../../../src/node/admission/rate-limiter.js';
import { MetricsRecorder } from '../../../../src/sim/recorders.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';

const KEY = utf8Encode('k');
const newLimiter = (): RateLimiter =>
  new RateLimiter(new MetricsRecorder(), { current: () => undefined });
const limited = (limit: string, keyLimit = ''): Namespace => ({
  ...DEFAULT_NAMESPACE,
  limit: parseRateLimit(limit),
  keyLimit: parseRateLimit(keyLimit),
});

describe.each(['limit', 'keyLimit'] as const)('a %s', (which) => {
  const of = (rate: string): Namespace => (which === 'limit' ? limited(rate) : limited('', rate));

  it.each([
    ['1/s', 20_000],
    ['7/s', 5_000],
    ['500/s', 2_000],
    ['100/m', 120_000],
    ['30/h', 7_200_000],
  ])('of %s admits its rate within 10 %% over %d ms', (rate, spanMs) => {
    const [limiter, namespace] = [newLimiter(), of(rate)];
    const { count = 0, periodMs = 1 } = parseRateLimit(rate) ?? {};
    const expected = (count * spanMs) / periodMs;
    let admitted = 0;
    for (let nowMs = 0; nowMs < spanMs; nowMs += periodMs / count / 3.3)
      if (limiter.admit(namespace, KEY, nowMs) === undefined) admitted += 1;
    expect(Math.abs(admitted - expected)).toBeLessThanOrEqual(expected / 10);
  });

  it('saves up no more than a tenth, and admits again after the time that it names', () => {
    const [limiter, namespace] = [newLimiter(), of('100/s')];
    limiter.admit(namespace, KEY, 0);
    const ends = Array.from({ length: 20 }, () => limiter.admit(namespace, KEY, 60_000));
    expect(ends.filter((end) => end === undefined)).toHaveLength(10);
    const { code, limitScope, retryAfterMs = 0 } = ends[19] ?? {};
    expect([code, limitScope]).toEqual([
      'KV_RATE_LIMITED',
      which === 'limit' ? 'namespace' : 'key',
    ]);
    expect(limiter.admit(namespace, KEY, 60_000 + retryAfterMs)).toBeUndefined();
  });

  it('that is raised applies at once', () => {
    const limiter = newLimiter();
    limiter.admit(of('1/h'), KEY, 0);
    const { retryAfterMs = 0 } = limiter.admit(of('100/s'), KEY, 1) ?? {};
    expect(retryAfterMs).toBeLessThan(100);
    expect(limiter.admit(of('100/s'), KEY, 1 + retryAfterMs)).toBeUndefined();
  });
});

describe('a key limit', () => {
  it('covers a hash tag, but no reads, other keys or other namespaces', () => {
    const [limiter, namespace] = [newLimiter(), limited('', '1/s')];
    const admits = (key: string | undefined, id = 1): boolean =>
      limiter.admit({ ...namespace, id }, key === undefined ? key : utf8Encode(key), 0) ===
      undefined;
    expect([admits('{a}1'), admits('{a}2'), admits('a')]).toEqual([true, false, false]);
    expect([admits(undefined), admits('b'), admits('a', 2)]).toEqual([true, true, true]);
  });

  it('remembers a busy key among more keys than it has room for, and refuses none of those', () => {
    const [limiter, namespace] = [newLimiter(), limited('', '1/h')];
    const admitted = { busy: 0, others: 0 };
    for (let i = 0; i < 150_000; i++) {
      if (i % 1000 === 0 && limiter.admit(namespace, KEY, i) === undefined) admitted.busy += 1;
      const other = Uint8Array.of(
        0,
        i >> 16,
        (i >> 8) & 0x3f,
        i & 0x3f,
        (i >> 6) & 3,
        (i >> 14) & 3,
      );
      if (limiter.admit(namespace, other, i) === undefined) admitted.others += 1;
    }
    expect(admitted).toEqual({ busy: 1, others: 150_000 });
  });

  it('and the limit of the namespace take no token when the other refuses', () => {
    const [limiter, namespace] = [newLimiter(), limited('20/s', '1/h')];
    const scopes = ['a', 'a', 'a', 'b', 'c'].map(
      (key) => limiter.admit(namespace, utf8Encode(key), 0)?.limitScope,
    );
    expect(scopes).toEqual([undefined, 'key', 'key', undefined, 'namespace']);
    expect(limiter.admit(namespace, utf8Encode('c'), 100)).toBeUndefined();
  });
});
