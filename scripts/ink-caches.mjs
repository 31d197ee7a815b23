import { readFileSync } from 'node:fs';

/** The entries that each cache may hold, as in Ink 8. */
const LIMIT = 4096;

/** For each module of Ink 6 with a cache that only grows: where it adds an entry, and a bound. */
const BOUNDS = {
  'measure-text.js': [
    ['cache.set(text,', `if (cache.size >= ${LIMIT}) cache.clear(); cache.set(text,`],
  ],
  'wrap-text.js': [
    ['const cache = {};', 'let cache = {}; let entries = 0;'],
    [
      'cache[cacheKey] = wrappedText;',
      `if (++entries > ${LIMIT}) [cache, entries] = [{}, 1]; cache[cacheKey] = wrappedText;`,
    ],
  ],
};

/**
 * An esbuild plugin that bounds Ink's caches of measured and wrapped text. A dashboard shows new
 * figures for days, and Ink would keep them all. `test/drills/tui/ink-caches.test.ts` fails when a
 * new Ink makes this needless or ineffective.
 */
export const boundedInkCaches = {
  name: 'bounded-ink-caches',
  setup({ onLoad }) {
    onLoad({ filter: /[/\\]ink[/\\]build[/\\](measure|wrap)-text\.js$/ }, ({ path }) => {
      let contents = readFileSync(path, 'utf8');
      for (const [old, bounded] of BOUNDS[path.split(/[/\\]/).at(-1)]) {
        if (!contents.includes(old)) throw new Error(`${path} has changed: it has no "${old}"`);
        contents = contents.replace(old, bounded);
      }
      return { contents };
    });
  },
};
