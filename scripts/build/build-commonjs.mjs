import { readFileSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { writeLicences } from './bundle-licences.mjs';
import { publishTypes } from './publish-types.mjs';

/**
 * Writes the library as CommonJS into `commonjs/` of the given dist/ folder, where the compiler has
 * already put all declarations.
 *
 * Node.js and bundlers load the ES modules even for `require`, so that a program has one copy of each
 * class. This form is for loaders that cannot, such as Jest's. Jest also fakes `process.nextTick`,
 * which would stop gRPC, so the bundle contains gRPC and gives it the real timers and globals.
 *
 * The bundle is also all the code of the package kv-client, so it requires nothing and loads quickly.
 */
const root = fileURLToPath(new URL('../..', import.meta.url));
const dist = resolve(root, process.argv[2] ?? 'dist');
const outfile = resolve(dist, 'commonjs/library.cjs');
const entry = 'client/package-entry';

const TIMERS = 'setTimeout, clearTimeout, setInterval, clearInterval, setImmediate';
/** Under Jest, jsdom hides or replaces these. */
const CLASSES = 'TextEncoder, TextDecoder, AbortController';
const realGlobals = {
  name: 'real-globals',
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^real-globals$/ }, ({ path }) => ({ path, namespace: 'globals' }));
    onLoad({ filter: /.*/, namespace: 'globals' }, () => ({
      contents: `import { runInThisContext } from 'node:vm';
        import { realTime } from './src/rpc/real-time.ts';
        const { ${TIMERS}, nextTick } = realTime;
        const real = runInThisContext('globalThis');
        const { ${CLASSES} } = real;
        export { ${TIMERS}, ${CLASSES}, nextTick as 'process.nextTick', real as globalThis };`,
      resolveDir: root,
    }));
  },
};

/** Leaves out what a client never runs. */
const clientOnly = {
  name: 'client-only',
  setup({ onLoad, onResolve }) {
    const unused = { path: 'unused', namespace: 'unused' };
    const optional = /^\.\/(?:server|orca|experimental|resolver-uds|load-balancer-(?!pick-first))/;
    onResolve({ filter: /^\.\// }, ({ path, importer }) =>
      /grpc-js.build.src.index\.js$/.test(importer) && optional.test(path) ? unused : undefined,
    );
    onResolve({ filter: /^@grpc\/proto-loader$|\/load-grpc\.js$/ }, () => unused);
    onLoad({ filter: /.*/, namespace: 'unused' }, () => ({
      contents: 'exports.setup = () => {};',
    }));
  },
};

const ON_FIRST_USE = 'new Proxy({}, { get: (_, name) => load()[name] })';
/** Most clients need neither compression nor DNS, nor the large expression that matches IPv6. */
const FOR_QUICK_START = {
  'node:zlib': ON_FIRST_USE,
  'node:dns': ON_FIRST_USE,
  'node:net': `{ __proto__: load(), isIPv6: (host) => /:/.test(host) && load().isIPv6(host) }`,
};

/** Loads Node's modules without `require`, which a program's own bundle lacks if it is an ES module. */
const builtins = {
  name: 'builtins',
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^[a-z]/ }, ({ path }) =>
      isBuiltin(path)
        ? { path: path.replace(/^(?:node:)?/, 'node:'), namespace: 'builtin' }
        : undefined,
    );
    onLoad({ filter: /.*/, namespace: 'builtin' }, ({ path }) => ({
      contents: `const load = () => process.getBuiltinModule('${path}');
        module.exports = ${FOR_QUICK_START[path] ?? 'load()'};`,
    }));
  },
};

/** npm only warns about `engines`, and an older Node.js would fail in the middle of some call. */
const NEEDS_NODE_26 = `"use strict";
if (!Map.prototype.getOrInsert)
  throw new Error('kv-client needs Node.js 26 or newer, but this is ' + process.versions.node);`;

const { metafile } = await build({
  absWorkingDir: root,
  entryPoints: [`src/${entry}.ts`],
  outfile,
  bundle: true,
  banner: { js: NEEDS_NODE_26 },
  inject: ['real-globals'],
  plugins: [realGlobals, clientOnly, builtins],
  format: 'cjs',
  platform: 'node',
  target: 'node26',
  supported: { 'dynamic-import': false },
  // Less source parses faster. Names stay, so stack traces remain readable.
  minifyWhitespace: true,
  minifySyntax: true,
  lineLimit: 200,
  logLevel: 'warning',
  metafile: true,
});
// `lineLimit` continues strings with a backslash. Rollup indents such lines, which changes the strings.
writeFileSync(outfile, readFileSync(outfile, 'utf8').replace(/(?<!\\)((?:\\\\)*)\\\n/g, '$1'));
writeLicences(outfile, metafile);
publishTypes(resolve(dist, 'commonjs'), entry);
writeFileSync(resolve(dist, 'commonjs/package.json'), '{ "type": "commonjs" }\n');

// A plain object, because Jest's spies cannot replace the getters of a bundle's exports.
writeFileSync(
  resolve(dist, `commonjs/${entry}.js`),
  "module.exports = { ...require('../library.cjs') };\n" +
    "Object.defineProperty(module.exports, '__esModule', { value: true });\n",
);
// Both kinds of module share the declarations, so that a client of one has the type of the other.
writeFileSync(resolve(dist, `${entry}.d.ts`), `export * from '../commonjs/${entry}.js';\n`);
