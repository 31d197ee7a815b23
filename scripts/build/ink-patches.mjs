import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const OWN_STRING_WIDTH = fileURLToPath(import.meta.resolve('string-width'));
/** Characters that take one cell and never join their neighbours: ASCII and the dashboard's glyphs. */
const NARROW = '\\u0020-\\u007E·…←-↓─-▟▲▼';

/** For each module of Ink's dependencies: pieces of its source, and what replaces them. */
const PATCHES = {
  // `Intl.Segmenter` takes microseconds for a character.
  'string-width/index.js': [['/^[\\u0020-\\u007E]*$/', `/^[${NARROW}]*$/`]],
  '@alcalzone/ansi-tokenize/build/tokenize.js': [
    [
      'of segmenter.segment(str)',
      `of /^[\\x1b${NARROW}]*$/.test(str) ? str.split('').map((segment, index) => ({ segment, index })) : segmenter.segment(str)`,
    ],
  ],
  // Cells share their list of styles, so that equal styles are quick to compare.
  '@alcalzone/ansi-tokenize/build/styledChars.js': [
    ['...token,', 'type: "char", value: token.value, fullWidth: token.fullWidth,'],
    ['styles: [...codes],', 'styles: codes,'],
  ],
};

/** Matches the paths of those modules, on Windows too. */
const PATCHED = new RegExp(
  `node_modules/(${Object.keys(PATCHES).join('|')})$`.replaceAll('/', '[/\\\\]'),
);

/**
 * An esbuild plugin that makes painting a frame cheaper.
 * `test/e2e/tui/ink-patches.long.test.ts` fails if it changes what Ink draws.
 */
export const inkPatches = {
  name: 'ink-patches',
  setup({ onLoad }) {
    onLoad({ filter: PATCHED }, ({ path }) => {
      // kv's own copy is a later release, and `textWidth` skips it for these characters.
      if (path === OWN_STRING_WIDTH) return undefined;
      let contents = readFileSync(path, 'utf8');
      for (const [old, patched] of PATCHES[PATCHED.exec(path)[1].replaceAll('\\', '/')]) {
        if (!contents.includes(old)) throw new Error(`${path} has changed: it has no "${old}"`);
        contents = contents.replace(old, () => patched);
      }
      return { contents };
    });
  },
};
