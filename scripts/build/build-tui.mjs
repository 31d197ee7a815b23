import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { writeLicences } from './bundle-licences.mjs';
import { inkPatches } from './ink-patches.mjs';

/**
 * Bundles the dashboard into main.mjs in the given folder (default: dist/tui/).
 *
 * Ink and React load three times faster as one file. The bundle uses React's production build,
 * because the development build retains a measurement of every render.
 */
const cwd = fileURLToPath(new URL('../..', import.meta.url));
const folder = process.argv[2] ?? 'dist/tui';

/** Ink imports this only when DEV is set; it is not installed. */
const withoutDevtools = {
  name: 'without-devtools',
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^react-devtools-core$/ }, ({ path }) => ({ path, namespace: 'stub' }));
    onLoad({ filter: /.*/, namespace: 'stub' }, () => ({
      contents: 'export default { initialize() {}, connectToDevTools() {} };',
    }));
  },
};

const { metafile } = await build({
  absWorkingDir: cwd,
  entryPoints: ['src/tui/main.tsx'],
  outfile: `${folder}/main.mjs`,
  bundle: true,
  format: 'esm',
  platform: 'node',
  target: 'node26',
  jsx: 'automatic',
  define: { 'process.env.NODE_ENV': '"production"', 'process.env.DEV': '"false"' },
  // Some of Ink's dependencies are CommonJS and need `require`, which an ES module lacks.
  banner: {
    js: "import { createRequire as kvCreateRequire } from 'node:module'; const require = kvCreateRequire(import.meta.url);",
  },
  plugins: [withoutDevtools, inkPatches],
  minifySyntax: true,
  minifyWhitespace: true,
  legalComments: 'none',
  sourcemap: 'linked',
  logLevel: 'warning',
  metafile: true,
});
writeLicences(`${folder}/main.mjs`, metafile);
