import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { lineWords } from '../../../../src/cli/shell/line-words.js';
import { shellQuote } from '../../../../src/stdx/shell-words.js';

const textsOf = (line: string): readonly string[] => lineWords(line).map(({ text }) => text);

it.each([
  [`kv put "a b" '{"c": 1}' # it's; done`, ['put', 'a b', '{"c": 1}']],
  [String.raw`put a\ #b "x\"\n\$y" ""`, ['put', 'a #b', String.raw`x"\n$y`, '']],
  ['txn --if k>=41\r', ['txn', '--if', 'k>=41']],
  ['  # nothing', []],
])('splits %s', (line, words) => {
  expect(textsOf(line)).toEqual(words);
});

it.each(['delete a; get b', 'get a|jq', 'put a >b', 'a && b', 'put a {"b":1}', 'get "a', "get 'a"])(
  'refuses %s',
  (line) => {
    expect(() => lineWords(line)).toThrow(expect.objectContaining({ code: 'KV_USAGE' }));
  },
);

it('refuses what sh would substitute, and nothing else', () => {
  for (const word of ['$a', '"${b}"', '`c`'])
    expect(() => lineWords(word)).toThrow('single quotes');
  expect(textsOf('\'$d\' \\$e "\\$f" 5$')).toEqual(['$d', '$e', '$f', '5$']);
});

it('reads back any command that kv prints', async () => {
  await fc.assert(
    fc.property(fc.array(fc.string()), (words) => {
      expect(textsOf(['kv', ...words.map(shellQuote)].join(' '))).toEqual(words);
    }),
  );
});
