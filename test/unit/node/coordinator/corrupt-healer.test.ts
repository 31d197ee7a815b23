import { describe, expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import { HealAttempts } from '../../../../src/node/coordinator/corrupt-healer.js';
import type { CorruptCopy } from '../../../../src/node/routing/operation-context.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';

function copy(key: string, nodeId = 'a', namespace = 'default'): CorruptCopy {
  return { namespace, key: utf8Encode(key), nodeId };
}

describe('heal attempts', () => {
  it('run one at a time per record, and concurrently across keys, nodes and namespaces', () => {
    const attempts = new HealAttempts();
    expect(attempts.begin(copy('k'), 0)).toBe(true);
    expect(attempts.begin(copy('k'), 10_000)).toBe(false);
    for (const other of [copy('l'), copy('k', 'b'), copy('k', 'a', 'other')])
      expect(attempts.begin(other, 0)).toBe(true);
  });

  it('double their backoff after each consecutive failure, up to a limit', () => {
    const attempts = new HealAttempts();
    let nowMs = 0;
    for (const waitMs of [1_000, 2_000, 4_000, 8_000, 8_000, 8_000]) {
      expect(attempts.begin(copy('k'), nowMs)).toBe(true);
      attempts.failed(copy('k'), nowMs);
      expect(attempts.begin(copy('k'), nowMs + waitMs - 1)).toBe(false);
      nowMs += waitMs;
    }
  });

  it('reset their backoff after a success', () => {
    const attempts = new HealAttempts();
    for (const nowMs of [0, 1_000]) {
      expect(attempts.begin(copy('k'), nowMs)).toBe(true);
      attempts.failed(copy('k'), nowMs);
    }
    expect(attempts.begin(copy('k'), 3_000)).toBe(true);
    attempts.succeeded(copy('k'));
    expect(attempts.begin(copy('k'), 3_000)).toBe(true);
    attempts.failed(copy('k'), 3_000);
    expect(attempts.begin(copy('k'), 4_000)).toBe(true);
  });

  it('have a concurrency limit, and hitting it does not count as a failure', () => {
    const attempts = new HealAttempts();
    for (let i = 0; i < LIMITS.backgroundHeals; i++)
      expect(attempts.begin(copy(`k${i}`), 0)).toBe(true);
    expect(attempts.begin(copy('k'), 0)).toBe(false);
    attempts.succeeded(copy('k0'));
    expect(attempts.begin(copy('k'), 0)).toBe(true);
  });

  it('evict the oldest failures when too many are tracked', () => {
    const attempts = new HealAttempts();
    for (let i = 0; i <= LIMITS.failedHealsRemembered; i++) {
      expect(attempts.begin(copy(`k${i}`), 0)).toBe(true);
      attempts.failed(copy(`k${i}`), 0);
    }
    expect(attempts.begin(copy('k1'), 0)).toBe(false);
    expect(attempts.begin(copy('k0'), 0)).toBe(true);
  });
});
