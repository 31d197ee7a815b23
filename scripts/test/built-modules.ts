import { dirname, join, resolve, sep } from 'node:path';
import type { Plugin } from 'vitest/config';
import { digestInputs, readStamp } from '../build/build-stamp.mjs';

const SOURCES = resolve('src') + sep;
const BUILT = resolve('dist') + sep;

/**
 * Makes tests load the modules of `src/` from `dist/`, if that is up to date.
 *
 * Node.js then loads them itself, which saves Vite's work on each. Watching and coverage need the
 * sources, and `TEST_SOURCES=1` asks for them, so that stack traces have their line numbers.
 */
export function builtModules(): Plugin[] {
  const needsSources =
    process.env['TEST_SOURCES'] === '1' ||
    !process.argv.includes('run') ||
    process.argv.some((word) => /^--(?:coverage|watch|changed)/.test(word));
  if (needsSources || !readStamp(digestInputs()).hasInputs) return [];
  return [
    {
      name: 'built-modules',
      enforce: 'pre',
      config: () => ({ test: { server: { deps: { external: [/\/dist\/.*\.js$/] } } } }),
      resolveId(source, importer) {
        if (importer === undefined || !/^[./]/.test(source)) return undefined;
        const path = resolve(dirname(importer), source);
        if (!path.startsWith(SOURCES)) return undefined;
        return join(BUILT, path.slice(SOURCES.length).replace(/\.tsx?$/, '.js'));
      },
    },
  ];
}
