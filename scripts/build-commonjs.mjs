import { readFileSync, writeFileSync } from 'node:fs';
import { posix, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { writeLicences } from './bundle-licences.mjs';

/**
 * Writes the library as CommonJS into `commonjs/` of the given dist/ folder, where the compiler has
 * already put all declarations.
 *
 * Node.js and bundlers load the ES modules even for `require`, so that a program has one copy of each
 * class. This form is for loaders that cannot, such as Jest's. Jest also fakes `process.nextTick`,
 * which would stop gRPC, so the bundle contains gRPC and gives it the real timers.
 */
const root = fileURLToPath(new URL('..', import.meta.url));
const dist = resolve(root, process.argv[2] ?? 'dist');
const outfile = resolve(dist, 'commonjs/library.cjs');
const { exports } = JSON.parse(readFileSync(resolve(root, 'package.json'), 'utf8'));
/** The entry points of the package, such as `core/errors`. */
const entries = Object.values(exports).flatMap(
  (entry) => /^\.\/dist\/(.+)\.js$/.exec(entry.default)?.[1] ?? [],
);

const TIMERS = 'setTimeout, clearTimeout, setInterval, clearInterval, setImmediate';
const realTimers = {
  name: 'real-timers',
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^real-timers$/ }, ({ path }) => ({ path, namespace: 'timers' }));
    onLoad({ filter: /.*/, namespace: 'timers' }, () => ({
      contents: `import { realTime } from './src/rpc/real-time.ts';
        const { ${TIMERS}, nextTick } = realTime;
        export { ${TIMERS}, nextTick as 'process.nextTick' };`,
      resolveDir: root,
    }));
  },
};

const { metafile } = await build({
  absWorkingDir: root,
  stdin: {
    contents: entries.map((entry) => `export * as '${entry}' from './src/${entry}.ts';`).join('\n'),
    resolveDir: root,
  },
  outfile,
  bundle: true,
  // gRPC loads this only for features that kv does not use.
  external: ['@grpc/proto-loader'],
  inject: ['real-timers'],
  plugins: [realTimers],
  format: 'cjs',
  platform: 'node',
  target: 'node20.19',
  supported: { 'dynamic-import': false },
  logLevel: 'warning',
  metafile: true,
});
writeLicences(outfile, metafile);
writeFileSync(resolve(dist, 'commonjs/package.json'), '{ "type": "commonjs" }\n');

for (const entry of entries) {
  const up = posix.relative(posix.dirname(entry), '.');
  // A plain object, because Jest's spies cannot replace the getters of a bundle's exports.
  writeFileSync(
    resolve(dist, `commonjs/${entry}.js`),
    `module.exports = { ...require('${up}/library.cjs')['${entry}'] };\n` +
      "Object.defineProperty(module.exports, '__esModule', { value: true });\n",
  );
  // Both kinds of module share the declarations, so that a client of one has the type of the other.
  writeFileSync(resolve(dist, `${entry}.d.ts`), `export * from '${up}/commonjs/${entry}.js';\n`);
}
