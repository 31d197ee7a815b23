import * as fc from 'fast-check';
import stringWidth from 'string-width';
import { describe, expect, it } from 'vitest';
import { clipText, padText, textWidth } from '../../../src/host/text-width.js';

const FLAG = '🇩🇪';
const FAMILY = '👨‍👩‍👧';
const PIECES = ['a', ' ', 'ü', 'e\u0301', '…', '█', '日', '한', '❤️', '👍🏽', FLAG, FAMILY];
const texts = fc
  .array(fc.constantFrom(...PIECES), { maxLength: 400, size: 'max' })
  .map((pieces) => pieces.join(''));

describe('the width of text', () => {
  it.each([FLAG, FAMILY, '👍🏽', '❤️', '日'])('is two cells for %s', (text) => {
    expect(textWidth(text)).toBe(2);
    expect(padText(text, 3, 'right')).toBe(` ${text}`);
  });

  it('ignores colour codes', () => {
    expect(textWidth(`\x1b[31m${FLAG}a\x1b[39m`)).toBe(3);
  });

  it('is the same for long text, which is measured in pieces', async () => {
    await fc.assert(
      fc.property(texts, (text) => textWidth(text) === stringWidth(text)),
      { numRuns: 30 },
    );
  });

  it('ends for a character with very many marks', () => {
    expect(textWidth(`e${'\u0301'.repeat(2000)}日`)).toBe(3);
  });
});

describe('clipped text', () => {
  it.each([
    [`${FLAG}${FLAG}${FLAG}`, 4, `${FLAG}…`],
    [`${FLAG}${FLAG}`, 4, `${FLAG}${FLAG}`],
    [`${FAMILY}abc`, 3, `${FAMILY}…`],
    ['abcd', 3, 'ab…'],
    ['abcd', 1, '…'],
    ['abcd', 0, ''],
  ])('keeps whole characters of %s in %i cells', (text, width, clipped) => {
    expect(clipText(text, width)).toBe(clipped);
  });

  it('ends with the given mark, which is itself clipped if it is too wide', () => {
    expect(clipText('日本語', 5, '')).toBe('日本');
    expect(clipText('abcd', 2, '...')).toBe('..');
  });
});
