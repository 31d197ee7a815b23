import { describe, expect, it } from 'vitest';
import { editDistance, nearest, shortened } from '../../../src/stdx/nearest.js';

describe('nearest', () => {
  it('finds the intended word', () => {
    expect(nearest('quorom', ['one', 'quorum', 'all'])).toBe('quorum');
    expect(nearest('lsiten', ['listen', 'name'])).toBe('listen');
    expect(nearest('DATADIR', ['data-dir', 'name'])).toBe('data-dir');
  });

  it('returns undefined if no word is close', () => {
    expect(nearest('zebra', ['listen', 'name'])).toBeUndefined();
  });

  it('skips input that is too long to be a typo', () => {
    const word = 'q'.repeat(64);
    expect(nearest(word, [word])).toBe(word);
    expect(nearest(`${word}q`, [word])).toBeUndefined();
    expect(shortened(word)).toBe(word);
    expect(shortened(`${word}q`)).toBe(`${'q'.repeat(32)}...`);
  });

  it('counts a transposition as one edit', () => {
    expect(editDistance('', 'abc')).toBe(3);
    expect(editDistance('abcd', 'abdc')).toBe(1);
    expect(editDistance('kitten', 'sitting')).toBe(3);
  });
});
