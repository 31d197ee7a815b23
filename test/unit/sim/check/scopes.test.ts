import { describe, expect, it } from 'vitest';
import { checkHistory } from '../../../../src/sim/check/check-history.js';
import { get, historyOf, put } from '../../../support/sim/history-of.js';

/** c1 and c3 are in dc1, and c2 is in dc2. */
function missesWrite(write: string, read: string, reader: string): boolean {
  const history = historyOf(
    put([1, 2], 'a', { version: 1, level: 'all' }),
    put([3, 4], 'b', { version: 2, level: write }),
    get([5, 6], 'a', { version: 1, level: read, client: reader }),
  );
  return checkHistory(history, 2).violations.some(({ rule }) => rule === 'acknowledged-write-lost');
}

describe('with two data centres', () => {
  it.each([
    ['local-quorum', 'local-quorum', 'c3', true],
    ['local-quorum', 'local-quorum', 'c2', false],
    ['local-quorum', 'each-quorum', 'c2', true],
    ['local-quorum', 'quorum', 'c3', false],
    ['local-quorum', 'local-one', 'c3', false],
    ['each-quorum', 'local-quorum', 'c2', true],
    ['each-quorum', 'quorum', 'c2', true],
    ['quorum', 'quorum', 'c2', true],
    ['quorum', 'local-quorum', 'c3', false],
  ])('a write at %s must be seen at %s by %s: %s', (...[write, read, reader, isFresh]) => {
    expect(missesWrite(write, read, reader)).toBe(isFresh);
  });

  it.each([
    ['c3', ['read-went-back']],
    ['c2', []],
  ])('a local read by %s that is behind an earlier one by c1 breaks %j', (client, rules) => {
    const level = 'local-quorum';
    const history = historyOf(
      put([1, 2], 'a', { version: 1, level: 'all' }),
      put([3, 4], 'b', { version: 2, level: 'one' }),
      get([5, 6], 'b', { version: 2, level }),
      get([7, 8], 'a', { version: 1, level, client }),
    );
    expect(checkHistory(history, 2).violations.map(({ rule }) => rule)).toEqual(rules);
  });
});
