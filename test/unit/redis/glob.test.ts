import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compileGlob, type Glob } from '../../../src/redis/glob.js';
import { isErrorReply } from '../../../src/redis/reply.js';
import { bytesOf, textOf } from '../../support/redis/resp.js';

function glob(pattern: string): Glob {
  const compiled = compileGlob(bytesOf(pattern));
  if (isErrorReply(compiled)) throw new Error(compiled.text);
  return compiled;
}

/** The parts of a pattern, as regular expressions. */
const PARTS: Readonly<Record<string, string>> = {
  a: 'a',
  b: 'b',
  '*': '.*',
  '?': '.',
  '\\*': '\\*',
  '[ab]': '[ab]',
  '[^a]': '[^a]',
  '[c-a]': '[a-c]',
  '[\\]*]': '[\\]*]',
};

describe('compileGlob', () => {
  it('matches what a regular expression matches, also across the words of its state', async () => {
    const parts = fc.array(fc.constantFrom(...Object.keys(PARTS)), { maxLength: 4 });
    const text = fc.string({ unit: fc.constantFrom('a', 'b', '*'), minLength: 1, maxLength: 4 });
    await fc.assert(
      fc.property(parts, text, fc.constantFrom(0, 29, 62), (chosen, tail, length) => {
        const start = 'x'.repeat(length);
        const oracle = new RegExp(`^${chosen.map((part) => PARTS[part]).join('')}$`);
        const compiled = glob(start + chosen.join(''));
        const matches = compiled.matches(bytesOf(start + tail));
        expect(matches).toBe(oracle.test(tail));
        expect(!matches || (start + tail).startsWith(textOf(compiled.prefix))).toBe(true);
      }),
      { numRuns: 500 },
    );
  });

  it('gives the literal start as the prefix', () => {
    expect(textOf(glob('{u\\*1}:?x*').prefix)).toBe('{u*1}:');
  });

  it('ends on a pattern that would make a backtracking matcher run for ever', () => {
    expect(glob(`${'a*'.repeat(1_000)}b`).matches(bytesOf('a'.repeat(2_048)))).toBe(false);
  });

  it('refuses a pattern that no key needs', () => {
    expect(compileGlob(bytesOf('*'.repeat(5_000)))).toMatchObject({ kind: 'error' });
  });
});
