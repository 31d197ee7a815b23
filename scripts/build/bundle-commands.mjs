import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import v8 from 'node:v8';
import { build } from 'esbuild';
import * as commands from '../../bin/bundled-commands.mjs';
import servers from '../../bin/servers.js';
import { writeLicences } from './bundle-licences.mjs';

/**
 * Writes three bundles with oclif and gRPC into the given dist/ folder: the key commands, most other
 * commands, and the servers. Node.js takes longer to find and compile their modules than to run
 * them, and every full garbage collection of a server would visit the modules and the manifest.
 *
 * A bundle has its own copy of every class.
 */
const root = fileURLToPath(new URL('../..', import.meta.url));
const dist = resolve(root, process.argv[2] ?? 'dist');
const { version } = JSON.parse(readFileSync(resolve(root, 'package.json'), 'utf8'));

/** The file of each command, by its id. */
const SOURCES = new Map(
  readdirSync(resolve(root, 'src/commands'), { recursive: true })
    .filter((path) => path.endsWith('.ts'))
    .map((path) => path.replaceAll(sep, '/'))
    .sort()
    .map((path) => [path.replace(/(?:\/index)?\.ts$/, '').replace('/', ':'), path]),
);

const entryOf = (ids) => `
import { runAlone } from './src/cli/run-alone.ts';
const COMMANDS = {
  ${ids.map((id) => `'${id}': () => import('./src/commands/${SOURCES.get(id)}')`).join()}
};
export async function run(args, root) {
  await runAlone((await COMMANDS[args[0]]()).default, args, { root, version: '${version}' });
}`;

/** Lets this script load the modules of a node without starting one. */
const LOAD_NODE = `
export const loadNode = () => Promise.all([COMMANDS['node:start'](), import('./src/node/io/run-node.ts')]);`;

/** Gives each module the `import.meta.url` that it has outside the bundle. */
const moduleUrls = {
  name: 'module-urls',
  setup({ onLoad }) {
    onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const source = relative(resolve(root, 'src'), path).replaceAll(sep, '/');
      const built = JSON.stringify(source.replace(/ts$/, 'js'));
      const url = `require('node:url').pathToFileURL(__dirname + '/' + ${built}).href`;
      const contents = readFileSync(path, 'utf8').replaceAll('import.meta.url', url);
      return { contents, loader: 'ts' };
    });
  },
};

/** Loads string-width on its first call. Text in ASCII never needs it, and it is slow to load. */
const lazyStringWidth = {
  name: 'lazy-string-width',
  setup({ onLoad, onResolve }) {
    // oclif imports an older release, which has no such cost.
    onResolve({ filter: /^string-width$/ }, ({ path, importer }) =>
      importer.endsWith('text-width.ts') ? { path, namespace: 'lazy' } : undefined,
    );
    onLoad({ filter: /.*/, namespace: 'lazy' }, () => ({
      contents: "export default (text) => require('string-width').default(text);",
      resolveDir: root,
    }));
  },
};

async function bundle(outfile, ids, options) {
  const { metafile } = await build({
    absWorkingDir: root,
    stdin: { contents: entryOf(ids), resolveDir: root },
    outfile,
    bundle: true,
    external: [
      // gRPC and oclif load these only for features that kv does not use.
      ...['@grpc/proto-loader', 'typescript', 'ts-node', 'tsx'],
      // These find their addons beside themselves.
      ...['@node-rs/crc32', 'classic-level', 'snappy'],
    ],
    // Our own range of Node.js versions is narrower than the one that oclif would check.
    define: { 'process.env.OCLIF_DISABLE_ENGINE_WARNING': '"1"' },
    format: 'cjs',
    platform: 'node',
    target: 'node26',
    // V8 checks a regular expression literal while parsing, and the one for emoji is large.
    supported: { 'import-meta': false, 'dynamic-import': false, 'regexp-set-notation': false },
    plugins: [lazyStringWidth],
    logOverride: { 'empty-import-meta': 'error' },
    logLevel: 'warning',
    metafile: true,
    ...options,
  });
  writeLicences(outfile, metafile);
  // esbuild escapes strings and names, but not regular expressions and comments.
  const escape = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  writeFileSync(outfile, readFileSync(outfile, 'utf8').replace(/[\u0080-\uffff]/g, escape));
}

/** Less source parses faster. Names stay, so stack traces remain readable. */
const SHORT = { minifyWhitespace: true, lineLimit: 200 };

await Promise.all([
  bundle(resolve(dist, commands.KEY_BUNDLE), commands.KEY_COMMANDS, SHORT),
  bundle(
    resolve(dist, commands.OTHER_BUNDLE),
    [...SOURCES.keys()].filter(commands.isOtherCommand),
    {
      ...SHORT,
      plugins: [lazyStringWidth, moduleUrls],
    },
  ),
  bundle(resolve(dist, servers.BUNDLE), [], {
    stdin: { contents: entryOf(servers.COMMANDS) + LOAD_NODE, resolveDir: root },
    plugins: [lazyStringWidth, moduleUrls],
  }),
  // Users do not install the AWS SDK, because it is large and this bundle holds the part that kv uses.
  bundle(resolve(dist, 'host/objects/s3-worker.js'), [], {
    stdin: { contents: "import './src/host/objects/s3-worker.ts';", resolveDir: root },
    format: 'esm',
    mainFields: ['module', 'main'],
    conditions: ['module'],
    supported: {},
    banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url);" },
  }),
]);

// The caches of other Node.js releases belong to the previous bundle.
for (const name of readdirSync(dist)) if (name.endsWith('.cache')) rmSync(resolve(dist, name));

for (const name of [commands.KEY_BUNDLE, commands.OTHER_BUNDLE])
  await saveCode(name, (source) => {
    // Compile every function, then restore the flag: V8 rejects a cache that was made with other flags.
    v8.setFlagsFromString('--no-lazy');
    const script = commands.compile(name, source);
    v8.setFlagsFromString('--lazy');
    return script;
  });

// Compile only what loads the modules, because code that never runs would lengthen every full collection.
await saveCode(servers.BUNDLE, async (source) => {
  const script = commands.compile(servers.BUNDLE, source);
  await commands.evaluate(script, dist).loadNode();
  return script;
});

async function saveCode(name, compile) {
  const source = readFileSync(resolve(dist, name));
  const code = (await compile(source)).createCachedData();
  const sum = commands.checksum(source, code);
  writeFileSync(resolve(dist, commands.codeCacheOf(name)), Buffer.concat([sum, code]));
}
