import { describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { attemptMsOf, type ClientRequest } from '../../../../src/core/operations.js';
import { RetryBudget } from '../../../../src/core/retry/retry-budget.js';
import { RetryState, type RestampRules } from '../../../../src/core/retry/retry-state.js';
import { decodeError, encodeError } from '../../../../src/rpc/wire/error-message.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';

const NEWER = { ms: 1_000, logical: 0, writerHi: 1, writerLo: 1 };
const SILENCE = new KvError('KV_WRITE_TIMEOUT', 'no reply', { outcome: 'unknown' });
const SUPERSEDED = new KvError('KV_SUPERSEDED', 'superseded', { supersededBy: NEWER });
const BYTES = Uint8Array.of(1);
const PUT = {
  kind: 'put',
  namespace: '',
  key: BYTES,
  value: BYTES,
  level: '',
  trace: false,
} as const;

/** Returns a function that fails an attempt, and lets the delay of the next one pass. */
function failing(
  rules: Partial<RestampRules> = {},
  timeoutMs = 5_000,
  request: ClientRequest = { ttlMs: undefined, version: undefined, ...PUT },
) {
  const state = new RetryState(
    {
      patience: 'patient',
      budget: new RetryBudget(),
      random: new SeededRandom(1),
      modeOf: () => 'lww',
      ...rules,
    },
    request,
    timeoutMs,
  );
  state.deadlineMs = timeoutMs;
  let nowMs = 0;
  return (error: KvError, tookMs = 0, atMs = nowMs) => {
    nowMs = atMs;
    state.record(error);
    const step = state.next(error, { nowMs, wallMs: NEWER.ms, tookMs });
    if ('delayMs' in step) nowMs += step.delayMs;
    return { nowMs, state, final: state.finalError(error), ...step };
  };
}

describe('after an attempt without a reply', () => {
  it('a write still names the replicas that failed its earlier attempt', () => {
    const fail = failing();
    const replicas = [{ node: 'n2', state: 'corrupt' }];
    fail(new KvError('KV_UNAVAILABLE', 'n2 is corrupt', { replicas }));
    expect(fail(SILENCE).final).toMatchObject({
      code: 'KV_WRITE_TIMEOUT',
      outcome: 'unknown',
      message: 'n2 is corrupt; then no reply',
      replicas,
    });
  });

  it.each([
    ['lww', 'restamp'],
    ['serial', 'give-up'],
    ['siblings', 'give-up'],
    [undefined, 'give-up'],
  ])('a superseded write in mode %s leads to %s', (mode, kind) => {
    const fail = failing({ modeOf: () => mode });
    fail(SILENCE);
    expect(fail(SUPERSEDED).kind).toBe(kind);
  });

  it('a client without a ring learns the mode from the replicas', () => {
    const fail = failing({ modeOf: () => undefined });
    const replicas = [{ node: 'n1', state: 'superseded' }];
    fail(SILENCE);
    expect(fail(new KvError('KV_SUPERSEDED', '', { supersededBy: NEWER, replicas })).kind).toBe(
      'restamp',
    );
  });
});

it('the third restamp gets a head start, of at most half a second', () => {
  const fail = failing();
  const steps = [10, 10, 10, 4_000].map((tookMs) => fail(SUPERSEDED, tookMs));
  expect(steps).toMatchObject([1_000, 1_000, 1_020, 1_500].map((ms) => ({ above: { ms } })));
});

it.each(['KV_UNAVAILABLE', 'KV_READ_TIMEOUT', 'KV_NOT_READY'] as const)(
  'prompt replies of %s do not use up the attempts before the time',
  (code) => {
    const fail = failing();
    const steps = Array.from({ length: 30 }, () => fail(new KvError(code, '')));
    expect(steps.find(({ kind }) => kind === 'give-up')?.nowMs).toBeGreaterThan(3_900);
  },
);

it('a lost connection does not use up the second opinion of a quick call', () => {
  const fail = failing({ patience: 'quick' });
  const unavailable = new KvError('KV_UNAVAILABLE', '');
  const kinds = [SILENCE, unavailable, unavailable].map((error) => fail(error).kind);
  expect(kinds).toEqual(['retry', 'retry', 'give-up']);
});

it('a rate limit is tested again long before the named time', () => {
  const step = failing({}, 60_000)(new KvError('KV_RATE_LIMITED', '', { retryAfterMs: 30_000 }));
  expect(step.kind).toBe('retry');
  expect(step.nowMs).toBeLessThan(1_500);
});

it.each([
  ['patient', 5_000, 'retry'],
  ['patient', 120_000, 'retry'],
  ['quick', 5_000, 'retry'],
  ['quick', 120_000, 'give-up'],
] as const)(
  'a %s call that finds a full disk and a replica down for %i ms leads to %s',
  (patience, downMs, kind) => {
    const fail = failing({ patience });
    const full = new KvError('KV_DISK_FULL', '', {
      replicas: [{ node: 'n2', state: 'down', downMs }],
    });
    fail(full);
    expect(fail(full).kind).toBe(kind);
  },
);

it('a call that finds a full disk waits for a replica that is starting', () => {
  const fail = failing();
  const full = new KvError('KV_DISK_FULL', '', { replicas: [{ node: 'n2', state: 'failed' }] });
  expect([full, full, full].map((error) => fail(error).kind)).not.toContain('give-up');
});

it('a listener does not ask its own node twice about a full disk', () => {
  expect(failing({ hasOneRoute: true })(new KvError('KV_DISK_FULL', '')).kind).toBe('give-up');
});

it('one failed store does not end a call by being asked twice', () => {
  const fail = failing();
  const failed = new KvError('KV_STORE_FAILED', '');
  expect([failed, SILENCE, failed].map((error) => fail(error).kind)).not.toContain('give-up');
});

it('a read whose last attempt gets no reply still names the replicas that failed before', () => {
  const rules = { patience: 'patient', budget: new RetryBudget(), modeOf: () => 'lww' } as const;
  const read = { kind: 'exists', namespace: '', key: BYTES, level: '', trace: false } as const;
  const state = new RetryState({ random: new SeededRandom(1), ...rules }, read, 5_000);
  const replicas = [{ node: 'n2', state: 'corrupt' }];
  const cutOff = new KvError('KV_READ_TIMEOUT', 'no reply');
  state.record(new KvError('KV_UNAVAILABLE', 'n2 is corrupt', { replicas }));
  state.record(cutOff);
  expect(state.finalError(cutOff)).toMatchObject({
    code: 'KV_READ_TIMEOUT',
    outcome: 'not_applied',
    message: 'n2 is corrupt; then no reply',
    replicas,
  });
});

const TRANSACT = {
  ...PUT,
  kind: 'transact',
  version: undefined,
  id: undefined,
  conditions: [],
  writes: [],
} as const;

describe('a call that is the surplus of a line', () => {
  const surplus = new KvError('KV_CONTENDED', 'too many wait', { reason: 'surplus' });

  it('tries once more with all its time, which costs no token', () => {
    const fail = failing({ budget: new RetryBudget(0) }, 5_000, TRANSACT);
    const first = fail(surplus);
    expect(first).toMatchObject({ kind: 'retry', delayMs: 0 });
    expect(attemptMsOf(first.state.request)).toBe(Infinity);
    expect(fail(surplus)).toMatchObject({
      kind: 'give-up',
      final: { code: 'KV_CONTENDED', outcome: 'not_applied' },
    });
  });

  it('fails at once if its attempt had all its time', () => {
    const turn = {
      ...PUT,
      kind: 'snapshot',
      keys: [BYTES],
      keysOnly: false,
      turn: { age: NEWER, holdMs: 100 },
    } as const;
    expect(failing({}, 5_000, turn)(surplus).kind).toBe('give-up');
    expect(failing({}, 1_000, TRANSACT)(surplus).kind).toBe('give-up');
  });

  it('fails if its attempt had all its time, and has timed out without effect', () => {
    const across = { ...TRANSACT, anchorKey: Uint8Array.of(0) };
    const late = new KvError('KV_WRITE_TIMEOUT', 'late', { outcome: 'not_applied' });
    expect(failing({}, 5_000, across)(late, 0, 4_500).kind).toBe('give-up');
    expect(failing({}, 5_000, across)(late, 0, 2_000).kind).toBe('retry');
    expect(failing({}, 5_000, across)(SILENCE, 0, 4_500).kind).toBe('retry');
    expect(failing({}, 9_000, across)(late, 0, 7_000).kind).toBe('retry');
  });

  it('keeps trying while an earlier attempt may have applied', () => {
    const fail = failing({}, 5_000, TRANSACT);
    fail(SILENCE);
    expect([fail(surplus).kind, fail(surplus).kind]).toEqual(['retry', 'retry']);
  });
});

it.each([
  [true, false, true],
  [false, true, false],
  [undefined, true, true],
  [undefined, false, false],
])(
  'a refusal with isFinal %s, of a request with isRetry %s, is final: %s',
  (isFinal, isRetry, wanted) => {
    const refusal = decodeError(encodeError(new KvError('KV_CONDITION_FAILED', 'no', { isFinal })));
    const { state } = failing({}, 5_000, TRANSACT)(SILENCE);
    expect(state.isFinal({ ...TRANSACT, isRetry }, refusal)).toBe(wanted);
  },
);
