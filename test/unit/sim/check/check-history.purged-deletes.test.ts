import { describe, expect, it } from 'vitest';
import { checkHistory } from '../../../../src/sim/check/check-history.js';
import type { HistoryOperation } from '../../../../src/sim/workload/history.js';
import { del, exists, get, historyOf, put } from '../../../support/sim/history-of.js';

function rulesOf(history: readonly HistoryOperation[]): readonly string[] {
  return checkHistory(history).violations.map(({ rule }) => rule);
}

const a = put([0, 10], 'a', { version: 1 });
const deleted = del([20, 30], { version: 2 });
const seen = get([40, 50], undefined, { version: 2 });
/** A read that finds no record, when tombstones up to `forgottenMs` may have been purged. */
const nothing = (forgottenMs: number) => get([60, 70], undefined, { forgottenMs });

describe('a read that finds no record', () => {
  it('is explained by a delete old enough to be purged', () => {
    expect(rulesOf(historyOf(a, deleted, seen, nothing(2)))).toEqual([]);
  });

  it('is not explained by a newer delete', () => {
    const rules = rulesOf(historyOf(a, deleted, seen, nothing(1)));
    expect(rules.toSorted()).toEqual(['acknowledged-write-lost', 'read-went-back']);
  });

  it('is not explained by a newer delete when the read is exists', () => {
    const read = exists([60, 70], false, { forgottenMs: 1 });
    expect(rulesOf(historyOf(a, deleted, read))).toEqual(['acknowledged-write-lost']);
  });

  it('is a violation if a value was written after the delete', () => {
    const again = put([40, 50], 'b', { version: 3 });
    const rules = rulesOf(historyOf(a, deleted, again, nothing(9)));
    expect(rules.toSorted()).toEqual(['acknowledged-write-lost', 'not-linearizable']);
  });

  it('is a violation if the value was never deleted', () => {
    expect(rulesOf(historyOf(a, nothing(9)))).toContain('acknowledged-write-lost');
  });

  it('is not explained by a delete that started after the read ended', () => {
    const late = del([80, 90], { version: 9 });
    expect(rulesOf(historyOf(a, nothing(9), late))).toContain('acknowledged-write-lost');
  });

  it('is not explained by a delete that was not applied', () => {
    const refused = del([20, 30], { failed: 'not_applied', stamped: 2 });
    expect(rulesOf(historyOf(a, refused, nothing(9)))).toContain('acknowledged-write-lost');
  });

  it('can be explained by the last version of a delete with an unknown outcome', () => {
    const unknown = (lastStamped: number) => del([2, 5], { stamped: 0, lastStamped });
    expect(rulesOf(historyOf(a, unknown(2), nothing(9)))).toEqual([]);
    const below = rulesOf(historyOf(put([6, 10], 'a', { version: 3 }), unknown(2), nothing(9)));
    expect(below).toEqual(['acknowledged-write-lost']);
  });

  it('can be explained by a delete at level one that is newer than all acknowledged writes', () => {
    const weak = (version: number) => del([20, 30], { version, level: 'one' });
    expect(rulesOf(historyOf(a, weak(2), nothing(2)))).toEqual([]);
    expect(rulesOf(historyOf(a, weak(2), nothing(1)))).toEqual(['acknowledged-write-lost']);
    expect(rulesOf(historyOf(a, weak(0), nothing(9)))).toEqual(['acknowledged-write-lost']);
  });

  it('is explained by an expired value old enough to be purged', () => {
    const expiring = put([0, 10], 'e', { version: 1, ttlMs: 30 });
    const read = (forgottenMs: number, highestWallMs: number) =>
      get([40, 50], undefined, { forgottenMs, highestWallMs });
    expect(rulesOf(historyOf(expiring, read(1, 31)))).toEqual([]);
    expect(rulesOf(historyOf(expiring, read(0, 31)))).toContain('acknowledged-write-lost');
    expect(rulesOf(historyOf(expiring, read(1, 30)))).toContain('acknowledged-write-lost');
  });
});

describe('after a tombstone is purged, the checker', () => {
  it('detects that the deleted value reappears', () => {
    const back = get([80, 90], 'a', { version: 1 });
    expect(rulesOf(historyOf(a, deleted, nothing(2), back))).toContain('acknowledged-write-lost');
  });

  it('detects that a value deleted at level one reappears', () => {
    const weak = del([20, 30], { version: 2, level: 'one' });
    const back = get([80, 90], 'a', { version: 1 });
    expect(rulesOf(historyOf(a, weak, nothing(2), back))).toEqual(['read-went-back']);
  });

  it('detects that an unacknowledged but previously read value reappears', () => {
    const unknown = put([0, 10], 'u', { stamped: 1 });
    const found = get([12, 14], 'u', { version: 1 });
    const weak = del([20, 30], { version: 2, level: 'one' });
    const back = get([80, 90], 'u', { version: 1 });
    expect(rulesOf(historyOf(unknown, found, weak, nothing(2), back))).toEqual(['read-went-back']);
  });

  it('accepts a later write', () => {
    const again = put([80, 90], 'b', { version: 9 });
    const read = get([100, 110], 'b', { version: 9 });
    expect(rulesOf(historyOf(a, deleted, nothing(2), again, read))).toEqual([]);
  });

  it('detects a write acknowledged with an older version', () => {
    const weak = del([20, 30], { version: 2, level: 'one' });
    const below = put([80, 90], 'b', { version: 0 });
    expect(rulesOf(historyOf(a, weak, nothing(2), below))).toContain('read-went-back');
  });
});

describe('finding no record for a single-writer key', () => {
  it('is linearizable after a delete', () => {
    const check = checkHistory(historyOf(a, deleted, nothing(2)));
    expect(check.linearized.operations).toBe(3);
    expect(check.violations).toEqual([]);
  });

  it('is not linearizable after a put', () => {
    const again = put([40, 50], 'b', { version: 3 });
    expect(rulesOf(historyOf(a, deleted, again, nothing(9)))).toContain('not-linearizable');
  });
});
