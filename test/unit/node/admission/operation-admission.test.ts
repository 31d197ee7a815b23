import { expect, it } from 'vitest';
import { HOT_LIMITS } from '../../../../src/core/hot/hot-limits.js';
import { KeyHeat } from '../../../../src/core/hot/key-heat.js';
import { LIMITS } from '../../../../src/core/limits.js';
import { DEFAULT_NAMESPACE } from '../../../../src/core/metadata/namespaces.js';
import { ByteBudget } from '../../../../src/node/admission/byte-budget.js';
import { OperationAdmission } from '../../../../src/node/admission/operation-admission.js';
import { RateLimiter } from '../../../../src/node/admission/rate-limiter.js';
import { MetricsRecorder } from '../../../../src/sim/recorders.js';

const key = Uint8Array.of(1);
const request = { kind: 'get', namespace: 'default', key, level: '', trace: false } as const;

function newAdmission(): OperationAdmission {
  const limiter = new RateLimiter(new MetricsRecorder(), { current: () => undefined });
  return new OperationAdmission(new ByteBudget(LIMITS.clientQueueBytes), limiter);
}

it('a forwarded operation neither takes a token nor needs one', () => {
  const admission = newAdmission();
  const namespace = { ...DEFAULT_NAMESPACE, limit: { count: 1, periodMs: 1000 } };
  const codes = [true, false, true, false].map(
    (isForwarded) =>
      admission.admit({ request, heat: undefined, startMs: 0, isForwarded }, namespace, 1)?.code,
  );
  expect(codes).toEqual([undefined, undefined, undefined, 'KV_RATE_LIMITED']);
});

it('a hot key may send one value that is larger than its share, and its refusals are counted', () => {
  const admission = newAdmission();
  const heat = new KeyHeat('default', key);
  heat.counts.load = HOT_LIMITS.hotPerSecond;
  const admit = (sizeBytes: number): string | undefined =>
    admission.admit({ request, heat, startMs: 0, isForwarded: false }, DEFAULT_NAMESPACE, sizeBytes)
      ?.code;
  const largest = 16 * 1024 * 1024;
  expect([admit(largest), admit(1)]).toEqual([undefined, 'KV_OVERLOADED']);
  admission.release(heat, largest);
  expect([admit(largest), heat.counts.limited]).toEqual([undefined, 1]);
});
