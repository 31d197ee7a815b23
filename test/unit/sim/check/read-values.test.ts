import { describe, expect, it } from 'vitest';
import { byKey } from '../../../../src/sim/check/key-history.js';
import {
  earlyExpiries,
  expiredValues,
  neverWritten,
} from '../../../../src/sim/check/read-values.js';
import type { HistoryOperation, Violation } from '../../../../src/sim/workload/history.js';
import { del, exists, get, historyOf, put } from '../../../support/sim/history-of.js';

function check(history: readonly HistoryOperation[]): readonly Violation[] {
  return byKey(history).flatMap((key) => [
    ...neverWritten(key),
    ...expiredValues(key),
    ...earlyExpiries(key),
  ]);
}

const a = put([0, 10], 'a', { version: 1 });

describe('value-never-written is reported when a read at any level finds', () => {
  it('a value with no matching put', () => {
    const read = get([20, 30], 'x', { version: 1, level: 'one' });
    expect(check(historyOf(a, read))).toEqual([
      {
        rule: 'value-never-written',
        message:
          'get #1 by c1 found x at 0000000000010000-0000000000000000: that value was never written to k',
        key: 'k',
        operations: [1],
        atMs: 30,
      },
    ]);
  });

  it('a value written to another key', () => {
    const read = get([20, 30], 'a', { version: 1, key: 'other' });
    expect(check(historyOf(a, read))).toMatchObject([{ rule: 'value-never-written' }]);
  });

  it('a value whose put starts after the read ends', () => {
    const late = put([40, 50], 'b', { version: 2 });
    const [violation] = check(historyOf(get([20, 30], 'b', { version: 2 }), late));
    expect(violation?.message).toContain('put #1 of b by c1, which started after the read ended');
  });

  it('a value whose put was not applied', () => {
    const refused = put([0, 10], 'b', { failed: 'not_applied' });
    const [violation] = check(historyOf(refused, get([20, 30], 'b', { version: 2 })));
    expect(violation?.message).toContain('which was not applied');
  });

  it('the key but no value', () => {
    const read = { ...exists([20, 30], true, { version: 1 }), kind: 'get' as const };
    const [violation] = check(historyOf(a, read));
    expect(violation?.message).toContain('a get that finds a key must return its value');
  });

  it('a value with the version of another write', () => {
    const b = put([20, 30], 'b', { version: 2 });
    const [violation] = check(historyOf(a, b, get([40, 50], 'a', { version: 2 })));
    expect(violation?.message).toContain('put #1 of b by c1, which wrote that version');
  });

  it('nothing at the version of a put without a TTL', () => {
    expect(check(historyOf(a, get([20, 30], undefined, { version: 1 })))).toHaveLength(1);
  });

  it('nothing at a version where another read found a value', () => {
    const unknown = put([0, 10], 'u', {});
    const found = get([12, 14], 'u', { version: 77 });
    const gone = get([20, 30], undefined, { version: 77 });
    expect(check(historyOf(unknown, found, gone))).toMatchObject([{ operations: [0, 2] }]);
  });

  it('a different value than another read at the same version', () => {
    const others = historyOf(
      put([0, 10], 'u', {}),
      put([0, 10], 'w', {}),
      get([12, 14], 'u', { version: 77 }),
      get([20, 30], 'w', { version: 77 }),
    );
    expect(check(others)).toMatchObject([{ operations: [0, 3] }]);
  });

  it('that the key exists at the version of a put that was not applied', () => {
    const refused = put([0, 10], 'b', { failed: 'not_applied', stamped: 2 });
    expect(check(historyOf(refused, exists([20, 30], true, { version: 2 })))).toHaveLength(1);
  });

  it('that the key exists at the version of a delete', () => {
    const deletion = del([0, 10], { version: 2 });
    expect(check(historyOf(deletion, exists([20, 30], true, { version: 2 })))).toHaveLength(1);
  });
});

describe('a read may find', () => {
  it('the value of a running put', () => {
    const running = put([0], 'b', {});
    expect(check(historyOf(running, get([20, 30], 'b', { version: 5 })))).toEqual([]);
  });

  it('the value of a put with an unknown outcome and version', () => {
    const unknown = put([0, 10], 'b', {});
    expect(check(historyOf(unknown, get([20, 30], 'b', { version: 77 })))).toEqual([]);
  });

  it('the first version of a restamped put', () => {
    const restamped = put([0, 30], 'b', { stamped: 2, version: 5 });
    expect(check(historyOf(restamped, get([10, 20], 'b', { version: 2 })))).toEqual([]);
  });

  it('either of two values that share a version', () => {
    const same = put([0, 10], 'b', { version: 1, client: 'c2' });
    expect(check(historyOf(a, same, get([20, 30], 'a', { version: 1 })))).toEqual([]);
  });
});

describe('expired-value-returned', () => {
  const expiring = put([0, 10], 'a', { version: 1, ttlMs: 20 });

  it('is reported if all clocks were past the expiry when the read started', () => {
    const read = get([30, 40], 'a', { version: 1, expiresAtMs: 21, level: 'one' });
    expect(check(historyOf(expiring, read))).toMatchObject([
      { rule: 'expired-value-returned', operations: [0, 1], atMs: 40 },
    ]);
  });

  it('is reported even if the response omits the expiry', () => {
    const read = get([30, 40], 'a', { version: 1 });
    expect(check(historyOf(expiring, read))).toMatchObject([{ rule: 'expired-value-returned' }]);
  });

  it('is reported for exists', () => {
    const read = exists([30, 40], true, { version: 1, expiresAtMs: 21 });
    expect(check(historyOf(expiring, read))).toMatchObject([{ rule: 'expired-value-returned' }]);
  });

  it('is not reported while any clock is before the expiry', () => {
    const read = get([30, 40], 'a', { version: 1, expiresAtMs: 21, lowestWallMs: 20 });
    expect(check(historyOf(expiring, read))).toEqual([]);
  });

  it('is not reported if the read finds nothing', () => {
    const read = get([30, 40], undefined, { version: 1, expiresAtMs: 21 });
    expect(check(historyOf(expiring, read))).toEqual([]);
  });

  it('is not reported if restamping extended the expiry', () => {
    const restamped = put([0, 10], 'a', { stamped: 1, version: 12, ttlMs: 20 });
    const read = get([30, 40], 'a', { version: 12, expiresAtMs: 32 });
    expect(check(historyOf(restamped, read))).toEqual([]);
  });
});

describe('expired-early', () => {
  // The client's clock is far behind, which must not shorten the TTL.
  const expiring = put([50, 60], 'b', { version: 2, ttlMs: 100 });
  const rules = (highestWallMs: number): readonly string[] =>
    check(historyOf(expiring, get([70, 80], undefined, { version: 2, highestWallMs }))).map(
      ({ rule }) => rule,
    );

  it("is reported if a value is missing before any node's clock has reached its expiry", () => {
    expect(rules(149)).toEqual(['expired-early']);
  });

  it('is not reported from then on', () => {
    expect(rules(150)).toEqual([]);
  });
});
