import { describe, expect, it } from 'vitest';
import { byKey } from '../../../../src/sim/check/key-history.js';
import { lostWrites } from '../../../../src/sim/check/lost-writes.js';
import type { HistoryOperation, Violation } from '../../../../src/sim/workload/history.js';
import { del, exists, get, historyOf, put } from '../../../support/sim/history-of.js';

function check(history: readonly HistoryOperation[]): readonly Violation[] {
  return byKey(history).flatMap((key) => [...lostWrites(key)]);
}

const a = put([0, 10], 'a', { version: 1 });
const b = put([20, 30], 'b', { version: 2 });

describe('an acknowledged write is lost when a later read', () => {
  it('finds the overwritten value', () => {
    const [violation, ...rest] = check(historyOf(a, b, get([40, 50], 'a', { version: 2 })));
    expect(rest).toEqual([]);
    expect(violation).toEqual({
      rule: 'acknowledged-write-lost',
      message:
        'get #2 by c1 found a at 0000000000020000-0000000000000000, not put #1 of b by c1, acknowledged ' +
        'before the read started, and put #0 of a by c1 ended before that write started',
      key: 'k',
      operations: [0, 1, 2],
      atMs: 50,
    });
  });

  it('finds a lower version', () => {
    const [violation] = check(historyOf(a, get([20, 30], 'b', { version: 0 })));
    expect(violation?.message).toBe(
      'get #1 by c1 found b at 0000000000000000-0000000000000000, below the version of put #0 of a by c1, ' +
        'acknowledged before the read started',
    );
    expect(violation?.operations).toEqual([0, 1]);
  });

  it('finds nothing although the key was never deleted', () => {
    const [violation] = check(historyOf(a, get([20, 30], undefined, { version: 1 })));
    expect(violation?.message).toContain('no write started early enough to explain that');
  });

  it('finds no record, not even the tombstone of an attempted delete', () => {
    const tried = del([12, 14], {});
    expect(check(historyOf(a, tried, get([20, 30], undefined, {})))).toHaveLength(1);
  });

  it('finds nothing, and the only delete ended before the write started', () => {
    const deletion = del([12, 14], { version: 2 });
    const after = put([20, 30], 'b', { version: 3 });
    const read = get([40, 50], undefined, { version: 3 });
    expect(check(historyOf(a, deletion, after, read))).toMatchObject([{ operations: [1, 2, 3] }]);
  });

  it('finds nothing, and the only delete started after the read ended', () => {
    const read = get([40, 50], undefined, { version: 3 });
    expect(check(historyOf(a, read, del([60, 70], { version: 4 })))).toHaveLength(1);
  });

  it('finds nothing, and the only delete was not applied', () => {
    const refused = del([12, 14], { failed: 'not_applied' });
    expect(check(historyOf(a, refused, get([40, 50], undefined, { version: 1 })))).toHaveLength(1);
  });

  it('finds nothing before the value can have expired', () => {
    const expiring = put([0, 10], 'a', { version: 1, ttlMs: 100 });
    const read = get([20, 30], undefined, { version: 1, highestWallMs: 100 });
    expect(check(historyOf(expiring, read))).toHaveLength(1);
  });

  it('reports that a deleted key exists', () => {
    const deletion = del([20, 30], { version: 2 });
    const read = exists([40, 50], true, { version: 2 });
    expect(check(historyOf(a, deletion, read))).toMatchObject([{ operations: [0, 1, 2] }]);
  });

  it('at local-quorum misses a write at level all', () => {
    const all = put([20, 30], 'b', { version: 2, level: 'all' });
    const read = get([40, 50], 'a', { version: 1, level: 'local-quorum' });
    expect(check(historyOf(a, all, read))).toHaveLength(1);
  });
});

describe('no acknowledged write is lost when a read', () => {
  it.each(['a', 'b'])('finds %s after two overlapping writes', (value) => {
    const other = put([5, 30], 'b', { version: 2 });
    expect(check(historyOf(a, other, get([40, 50], value, { version: 2 })))).toEqual([]);
  });

  it('overlaps the write that it misses', () => {
    expect(check(historyOf(a, b, get([25, 50], 'a', { version: 1 })))).toEqual([]);
  });

  it('finds a write of unknown outcome that applied late', () => {
    const unknown = put([0, 10], 'u', {});
    expect(check(historyOf(unknown, b, get([40, 50], 'u', { version: 3 })))).toEqual([]);
  });

  it('finds a write that is still running', () => {
    const running = put([0], 'u', {});
    expect(check(historyOf(running, b, get([40, 50], 'u', { version: 3 })))).toEqual([]);
  });

  it('finds a write at level one, which may apply at any time', () => {
    const weak = put([0, 10], 'w', { version: 3, level: 'one' });
    expect(check(historyOf(weak, b, get([40, 50], 'w', { version: 3 })))).toEqual([]);
  });

  it('misses a write at level one', () => {
    const weak = put([20, 30], 'w', { version: 2, level: 'one' });
    expect(check(historyOf(a, weak, get([40, 50], 'a', { version: 1 })))).toEqual([]);
  });

  it('at level one misses a write at quorum', () => {
    const read = get([40, 50], 'a', { version: 1, level: 'one' });
    expect(check(historyOf(a, b, read))).toEqual([]);
  });

  it('finds nothing before anything was acknowledged', () => {
    expect(check(historyOf(put([0, 10], 'u', {}), get([20, 30], undefined, {})))).toEqual([]);
  });

  it('finds nothing after a delete', () => {
    const deletion = del([20, 30], { version: 2 });
    expect(check(historyOf(a, deletion, get([40, 50], undefined, { version: 2 })))).toEqual([]);
  });

  it('finds nothing because an earlier delete of unknown outcome applied late', () => {
    const unknown = del([0, 5], {});
    expect(check(historyOf(unknown, b, get([40, 50], undefined, { version: 3 })))).toEqual([]);
  });

  it('finds nothing after the value may have expired on the fastest clock', () => {
    const expiring = put([0, 10], 'a', { version: 1, ttlMs: 100 });
    const read = get([20, 30], undefined, { version: 1, highestWallMs: 101 });
    expect(check(historyOf(expiring, read))).toEqual([]);
  });

  it('finds nothing because the first version of a running write has expired', () => {
    const expiring = put([20, 90], 'e', { stamped: 20, version: 80, ttlMs: 5 });
    const read = get([40, 50], undefined, { version: 20 });
    expect(check(historyOf(a, expiring, read))).toEqual([]);
  });

  it('finds nothing because an expiring write applied late with an unknown version', () => {
    const unknown = put([0, 10], 'u', { ttlMs: 5, stamped: 6 });
    expect(check(historyOf(unknown, b, get([40, 50], undefined, { version: 9 })))).toEqual([]);
  });
});
