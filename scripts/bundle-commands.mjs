import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import v8 from 'node:v8';
import { build } from 'esbuild';
import { BUNDLE, checksum, CODE_CACHE, compile, KEY_COMMANDS } from '../bin/key-commands.mjs';
import { writeLicences } from './bundle-licences.mjs';

/**
 * Bundles the commands that scripts call in a loop, together with oclif and gRPC, and compiles the
 * bundle, in the given dist/ folder. Node.js takes longer to find and compile their modules than to
 * run them.
 *
 * The bundle has its own copy of every class, and cannot find files through `import.meta.url`.
 */
const root = fileURLToPath(new URL('..', import.meta.url));
const dist = resolve(root, process.argv[2] ?? 'dist');
const file = resolve(dist, BUNDLE);

const entry = `
import { runAlone } from './src/cli/run-alone.ts';
const COMMANDS = {
  ${KEY_COMMANDS.map((name) => `${name}: () => import('./src/commands/${name}.ts')`).join()}
};
export async function run(args, root) {
  await runAlone((await COMMANDS[args[0]]()).default, args, root);
}`;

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

const { metafile } = await build({
  absWorkingDir: root,
  stdin: { contents: entry, resolveDir: root },
  outfile: file,
  bundle: true,
  // gRPC and oclif load these only for features that a key command does not use.
  external: ['@grpc/proto-loader', 'typescript', 'ts-node', 'tsx'],
  // Our own range of Node.js versions is narrower than the one that oclif would check.
  define: { 'process.env.OCLIF_DISABLE_ENGINE_WARNING': '"1"' },
  // Less source parses faster. Names stay, so stack traces remain readable.
  minifyWhitespace: true,
  lineLimit: 200,
  format: 'cjs',
  platform: 'node',
  target: 'node20.19',
  // V8 checks a regular expression literal while parsing, and the one for emoji is large.
  supported: { 'import-meta': false, 'dynamic-import': false, 'regexp-set-notation': false },
  plugins: [lazyStringWidth],
  logOverride: { 'empty-import-meta': 'error' },
  logLevel: 'warning',
  metafile: true,
});
writeLicences(file, metafile);

// esbuild escapes strings and names, but not regular expressions and licence comments.
const escape = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
writeFileSync(file, readFileSync(file, 'utf8').replace(/[\u0080-\uffff]/g, escape));

// The caches of other Node.js releases belong to the previous bundle.
for (const name of readdirSync(dist)) if (name.endsWith('.cache')) rmSync(resolve(dist, name));

// Compile every function, then restore the flag: V8 rejects a cache that was made with other flags.
const source = readFileSync(file);
v8.setFlagsFromString('--no-lazy');
const script = compile(source);
v8.setFlagsFromString('--lazy');
const code = script.createCachedData();
const sum = checksum(source, code);
if (sum !== undefined) writeFileSync(resolve(dist, CODE_CACHE), Buffer.concat([sum, code]));
