import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/**
 * Replaces the commands that scripts call in a loop with bundles, in the given dist/ folder. Node.js
 * takes longer to find and link their modules than to run them.
 *
 * A bundle has its own copy of every class, and cannot find files through `import.meta.url`.
 */
const COMMANDS = ['add', 'delete', 'exists', 'get', 'put', 'txn'];

await build({
  absWorkingDir: fileURLToPath(new URL('..', import.meta.url)),
  entryPoints: COMMANDS.map((name) => `src/commands/${name}.ts`),
  outbase: 'src',
  outdir: process.argv[2] ?? 'dist',
  chunkNames: 'chunks/[name]-[hash]',
  bundle: true,
  splitting: true,
  // gRPC loads proto-loader only for services that a client does not use.
  external: ['@oclif/core', '@grpc/proto-loader'],
  // Less source parses faster. Names stay, so stack traces remain readable.
  minifyWhitespace: true,
  lineLimit: 200,
  // gRPC is CommonJS and needs `require`, which an ES module lacks.
  banner: {
    js: "import { createRequire as kvCreateRequire } from 'node:module'; const require = kvCreateRequire(import.meta.url);",
  },
  format: 'esm',
  platform: 'node',
  target: 'node20.19',
  supported: { 'import-meta': false },
  logOverride: { 'empty-import-meta': 'error' },
  logLevel: 'warning',
});
