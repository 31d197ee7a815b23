import { expect, it } from 'vitest';
import { systemEnv } from '../../../../src/client/grpc/system-env.js';
import { KvError } from '../../../../src/core/errors.js';
import { loginBackoffMs } from '../../../../src/node/login/login-backoff.js';

it('a Redis command tests a rate limit again long before the named time', () => {
  const refusal = new KvError('KV_RATE_LIMITED', 'limited', { retryAfterMs: 30_000 });
  expect(loginBackoffMs(systemEnv(), refusal, { retries: 9, deadlineMs: Infinity })).toBeLessThan(
    1_500,
  );
});
