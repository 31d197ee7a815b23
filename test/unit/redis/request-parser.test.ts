import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { RequestParser } from '../../../src/redis/request-parser.js';
import { bytesOf, encode, textOf } from '../../support/redis/resp.js';

const MIB = 1024 * 1024;

/** Returns the commands as lists of words, and a final problem as its text. */
function parse(pieces: readonly string[], isLoggedIn = true): (string | string[])[] {
  const parser = new RequestParser();
  const results: (string | string[])[] = [];
  for (const piece of pieces) {
    parser.push(bytesOf(piece));
    for (let next = parser.next(isLoggedIn); next !== undefined; next = parser.next(isLoggedIn)) {
      if (next.kind !== 'command') return [...results, next.problem];
      results.push([...next.args.map(textOf), ...(next.oversized ? [`<${next.oversized}>`] : [])]);
    }
  }
  return results;
}

function inPieces(text: string, length: number): string[] {
  const count = Math.ceil(text.length / length);
  return Array.from({ length: count }, (_, i) => text.slice(i * length, (i + 1) * length));
}

function expectAtEverySplit(text: string, expected: unknown): void {
  const splits = Array.from({ length: text.length }, (_, at) => [
    text.slice(0, at),
    text.slice(at),
  ]);
  const results = [inPieces(text, 1), ...splits].map((pieces) => JSON.stringify(parse(pieces)));
  expect([...new Set(results)]).toEqual([JSON.stringify(expected)]);
}

describe('RequestParser', () => {
  it('returns the commands that were encoded, wherever the input is split', async () => {
    const word = fc.string({ unit: fc.constantFrom('a', '\r', '\n', '$', '*', '1', '\0', '\xff') });
    const commands = fc.array(fc.array(word, { minLength: 1, maxLength: 3 }), { maxLength: 3 });
    await fc.assert(
      fc.property(commands, (sent) => expectAtEverySplit(sent.map(encode).join(''), sent)),
      { numRuns: 40 },
    );
  });

  it('never throws on random input, and gives the same results wherever it is split', async () => {
    const whole = ['*1\r\n', '*2\r\n', '$1\r\n', '$0\r\n', 'a\r\n', '\r\n', '*-1\r\n'];
    const broken = ['*', '$', '-', '0', '9', '\r', '\n', ' ', '"', "'", '\\', '\\x4', '\xff'];
    const input = fc.string({
      unit: fc.constantFrom(...whole, ...whole, ...broken),
      maxLength: 16,
    });
    await fc.assert(
      fc.property(input, (text) => expectAtEverySplit(text, parse([text]))),
      { numRuns: 300 },
    );
  });

  it.each([
    ['PING\r\n', [['PING']]],
    ['\r\n\n  set  a\tb \n', [['set', 'a', 'b']]],
    ['set "a b\\x41\\n\\"" \'c\\n\\\'\' ""\r\n', [['set', 'a bA\n"', "c\\n'", '']]],
    ['*0\r\n*-1\r\nPING\n', [['PING']]],
    ['PING\nget "a\n', [['PING'], 'unbalanced quotes in request']],
    ['*x\r\n', ['invalid multibulk length']],
    ['*01\r\n', ['invalid multibulk length']],
    ['*2147483648\r\n', ['invalid multibulk length']],
    ['*1\r\n:1\r\n', ["expected '$', got ':'"]],
    ['*1\r\n$-1\r\n', ['invalid bulk length']],
    ['*1\r\n$16777217\r\n', ['invalid bulk length']],
    ['*1\r\n$1\r\nab\r\n', ['invalid CRLF in request']],
    ['*1\n', ['invalid CRLF in request']],
    ['*2147483647\r\n$1\r\na\r\n', []],
  ])('reads %j', (text, expected) => {
    expectAtEverySplit(text, expected);
  });

  it.each([
    ['', 'too big inline request'],
    ['*', 'too big mbulk count string'],
    ['*1\r\n$', 'too big bulk count string'],
  ])('refuses an endless line after %j', (start, problem) => {
    const text = start + '1'.repeat(70_000);
    expect([parse([text]), parse(inPieces(text, 7))]).toEqual([[problem], [problem]]);
  });

  it('discards an oversized argument or command, and reads the next', () => {
    const longValue = encode(['set', 'k', 'v'.repeat(4 * MIB + 1), 'nx']);
    const manyValues = encode(['mset', ...Array.from({ length: 4 }, () => 'v'.repeat(4 * MIB))]);
    const [first, second, third] = parse(inPieces(`${longValue}${manyValues}PING\n`, 65_536));
    expect([first, second?.at(-1), third]).toEqual([
      ['set', 'k', '<argument>'],
      '<command>',
      ['PING'],
    ]);
  });

  it('stops at a large command without a login, and goes on with one', () => {
    expect(parse(['*11\r\n'], false)).toEqual(['unauthenticated multibulk length']);
    expect(parse(['*10\r\n$16384\r\n'], false)).toEqual([]);
    const parser = new RequestParser();
    parser.push(bytesOf(encode(['echo', 'v'.repeat(16_385)])));
    expect(parser.next(false)).toEqual({
      kind: 'needs-login',
      problem: 'unauthenticated bulk length',
    });
    expect(parser.next(true)).toMatchObject({ args: [{ length: 4 }, { length: 16_385 }] });
  });
});
