import { describe, expect, it } from 'vitest';
import { errorText } from '../../../../src/cli/errors/error-text.js';
import { operationError, type Operation } from '../../../../src/cli/keys/operation-error.js';
import { plainPaint } from '../../../../src/cli/output/colour.js';
import { KvError } from '../../../../src/core/errors.js';
import { explainFailedRead } from '../../../../src/node/coordinator/read-failure.js';
import { explainFailedWrite } from '../../../../src/node/coordinator/write-failure.js';
import { unavailable } from '../../../../src/node/routing/explain.js';
import type { ReplicaOutcome } from '../../../../src/node/routing/replica-outcome.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';

const put: Operation = {
  kind: 'put',
  key: utf8Encode('cart:9'),
  level: 'all',
  given: [],
  operands: ['v'],
};
const all = { dc: undefined, needed: 3, members: [0, 1, 2] };
const requirement = { level: 'all' as const, groups: [all] };
const replicas = ['n2', 'n3', 'n4'].map((nodeId) => ({ nodeId, dc: 'dc1' }));
const route = {
  planCache: { localDc: 'dc1' },
  plan: { epoch: 1, namespace: 1, replicas },
  requirement,
};
const stamp = { ms: 1, logical: 0 };
const ok = (name: string): ReplicaOutcome => ({
  kind: 'replied',
  name,
  reply: { kind: 'written', stamp },
  tookMs: 1.2,
});
const silent: ReplicaOutcome = { kind: 'pending', name: 'n4', waitedMs: 2000 };

const text = (error: KvError, writes = true, debug = false): string =>
  errorText(error, { width: 80, paint: plainPaint, writes, debug });

describe('the error text', () => {
  it('for a rejected write lists the replica states and what to try', () => {
    const {
      code,
      message,
      brief,
      replicas: states,
    } = unavailable('write', all, [
      { name: 'n2', state: 'up', forMs: undefined },
      { name: 'n3', state: 'up', forMs: undefined },
      { name: 'n4', state: 'down', forMs: 192_000 },
    ]);
    const error = new KvError(code, message, {
      brief,
      replicas: states,
      hints: ['-c quorum', 'kv status'],
    });

    expect(text(operationError(error, put))).toBe(
      `Error: cart:9 was not written: write needs 3 of 3 replicas, 2 are alive
  n2 up   n3 up   n4 down 3m12s
  outcome  not applied; a retry is safe
  code     KV_UNAVAILABLE
  try      kv put cart:9 v -c quorum
           kv status
           kv explain KV_UNAVAILABLE
`,
    );
  });

  it('for a timed-out write reports an unknown outcome', () => {
    const error = explainFailedWrite({
      requirement,
      route,
      outcomes: [ok('n2'), ok('n3'), silent],
      timedOut: true,
      earlierMayApply: false,
      supersededBy: undefined,
      reason: undefined,
    });

    expect(text(operationError(error, put))).toBe(
      `Error: cart:9 may have been written: all needs 3 of 3 replicas, 2 confirmed
  n2 ok 1.2ms   n3 ok 1.2ms   n4 no answer in 2.0s
  outcome  unknown at this level: it may be visible; a retry is safe
  code     KV_WRITE_TIMEOUT
  try      kv put cart:9 v -c quorum
           kv status
           kv explain KV_WRITE_TIMEOUT
`,
    );
  });

  it('for one full disk blames only that replica and suggests a level the others can meet', () => {
    const full = { kind: 'failed', code: 'KV_DISK_FULL', message: '0 B free' } as const;
    const failed = (outcomes: readonly ReplicaOutcome[]): string =>
      text(
        operationError(
          explainFailedWrite({
            ...{ requirement, route, outcomes, timedOut: false, earlierMayApply: false },
            ...{ supersededBy: undefined, reason: undefined },
          }),
          put,
        ),
      );
    const fullAt = (name: string): ReplicaOutcome => ({
      ...{ kind: 'replied', name, reply: full, tookMs: 1.2 },
    });
    const pending = { ...silent, waitedMs: 26 };

    const one = failed([fullAt('n2'), ok('n3'), pending]);
    expect(one).toContain('n2 disk full 0 B free   n3 ok 1.2ms   n4 pending 26ms\n');
    expect(one).toContain('try      kv put cart:9 v -c quorum\n           kv status\n');
    expect(failed([fullAt('n2'), fullAt('n3'), ok('n4')])).not.toContain('-c quorum');
  });

  it.each(['no space (ENOSPC) on /data', 'cannot open /mnt/a)b', 'refused (n2 is busy'])(
    "keeps a replica's message out of the headline: %s",
    (message) => {
      const reply = { kind: 'failed', code: 'KV_CORRUPT', message } as const;
      const error = explainFailedWrite({
        ...{ requirement, route, timedOut: true, earlierMayApply: false },
        outcomes: [ok('n2'), { kind: 'replied', name: 'n3', reply, tookMs: 1.2 }, silent],
        ...{ supersededBy: undefined, reason: 'no retry (deadline)' },
      });

      const [headline, states] = text(operationError(error, put)).split('\n');
      expect(headline).toMatch(/3 replicas, 1 confirmed; no retry \(deadline\)$/);
      expect(states).toContain(message);
    },
  );

  it('for a read has no outcome', () => {
    const error = explainFailedRead({
      requirement,
      outcomes: [silent, ok('n2'), ok('n3')],
      timedOut: true,
    });
    const get: Operation = { ...put, kind: 'get', level: undefined };

    expect(text(operationError(error, get), false)).not.toContain('outcome');
    expect(text(operationError(error, get), false)).toMatch(
      /^Error: cart:9 was not read: all needs/,
    );
  });

  it('for a usage error has only the message, the code and the next step', () => {
    const error = new KvError('KV_KEY_INVALID', 'the key is empty: use 1 to 2048 bytes');

    expect(text(operationError(error, put))).toBe(
      `Error: the key is empty: use 1 to 2048 bytes
  code     KV_KEY_INVALID
  next     Use a key of 1 to 2048 bytes.
`,
    );
  });

  it('has a stack trace only in debug mode', () => {
    const error = new KvError('KV_INTERNAL', 'no', { cause: new TypeError('the reason') });

    expect(text(error)).not.toMatch(/^ +at /m);
    expect(text(error, false, true)).toMatch(/^ +at /m);
    expect(text(error, false, true)).toContain('TypeError: the reason');
  });

  it('wraps the replica list to the width', () => {
    const many = Array.from({ length: 9 }, (_, i) => ({
      node: `node-number-${i}`,
      state: 'down',
      detail: '3m12s',
    }));
    const lines = text(new KvError('KV_UNAVAILABLE', 'no', { replicas: many })).split('\n');

    expect(Math.max(...lines.map(({ length }) => length))).toBeLessThanOrEqual(80);
    expect(lines.join(' ').match(/node-number/g)).toHaveLength(9);
  });

  it('contains no escape sequences from untrusted text', () => {
    const evil = 'a\u001B[2Jb';
    const named = [{ node: evil, state: evil, detail: evil }];

    expect(
      text(new KvError('KV_UNAVAILABLE', evil, { replicas: named, hints: [evil] })),
    ).not.toContain('\u001B');
  });
});
