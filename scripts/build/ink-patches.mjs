import { readFileSync } from 'node:fs';

/** The entries that each cache may hold, as in Ink 8. */
const LIMIT = 4096;
/** Characters that take one cell and never join their neighbours: ASCII and the dashboard's glyphs. */
const NARROW = '\\u0020-\\u007E·…←-↓─-▟▲▼';

/** For each module of Ink 6 or of its dependencies: pieces of its source, and what replaces them. */
const PATCHES = {
  // A dashboard shows new figures for days, and these two caches would keep them all.
  'ink/build/measure-text.js': [
    ['cache.set(text,', `if (cache.size >= ${LIMIT}) cache.clear(); cache.set(text,`],
  ],
  'ink/build/wrap-text.js': [
    ['const cache = {};', 'let cache = {}; let entries = 0;'],
    [
      'cache[cacheKey] = wrappedText;',
      `if (++entries > ${LIMIT}) [cache, entries] = [{}, 1]; cache[cacheKey] = wrappedText;`,
    ],
  ],
  // The others only save work for each cell. `Intl.Segmenter` takes microseconds for a character.
  'string-width/index.js': [['/^[\\u0020-\\u007E]*$/', `/^[${NARROW}]*$/`]],
  '@alcalzone/ansi-tokenize/build/tokenize.js': [
    [
      'of segmenter.segment(str)',
      `of /^[\\x1b${NARROW}]*$/.test(str) ? str.split('').map((segment, index) => ({ segment, index })) : segmenter.segment(str)`,
    ],
  ],
  // Cells share their list of styles, so only a change of the list needs a comparison.
  '@alcalzone/ansi-tokenize/build/styledChars.js': [
    ['...token,', 'type: "char", value: token.value, fullWidth: token.fullWidth,'],
    ['styles: [...codes],', 'styles: codes,'],
    [
      'else {',
      'else if (chars[i - 1].styles !== char.styles && chars[i - 1].styles.length + char.styles.length > 0) {',
    ],
  ],
};

/** Matches the paths of those modules, on Windows too. */
const PATCHED = new RegExp(
  `node_modules/(${Object.keys(PATCHES).join('|')})$`.replaceAll('/', '[/\\\\]'),
);

/**
 * An esbuild plugin that bounds Ink's caches and makes painting a frame cheaper.
 * `test/e2e/tui/ink-patches.long.test.ts` fails if it changes what Ink draws, or if a new Ink makes
 * the bounds needless or ineffective.
 */
export const inkPatches = {
  name: 'ink-patches',
  setup({ onLoad }) {
    onLoad({ filter: PATCHED }, ({ path }) => {
      // It has its own, older copy of string-width.
      if (path.includes('wrap-ansi')) return undefined;
      let contents = readFileSync(path, 'utf8');
      for (const [old, patched] of PATCHES[PATCHED.exec(path)[1].replaceAll('\\', '/')]) {
        if (!contents.includes(old)) throw new Error(`${path} has changed: it has no "${old}"`);
        contents = contents.replace(old, () => patched);
      }
      return { contents };
    });
  },
};
