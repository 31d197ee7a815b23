// Loads dist/key-commands.cjs, the bundle of the commands that scripts call in a loop.
import Module from 'node:module';

// `require` skips the ES module wrappers, which evaluate every lazy export.
const require = Module.createRequire(import.meta.url);
const { existsSync, readFileSync } = require('node:fs');
const { fileURLToPath } = require('node:url');
const { Script } = require('node:vm');

export const KEY_COMMANDS = ['add', 'delete', 'exists', 'get', 'put', 'txn'];
export const BUNDLE = 'key-commands.cjs';
/** V8's compiled code for the bundle. It fits one Node.js release, so packages leave it out. */
export const CODE_CACHE = `.key-commands-${process.version}.cache`;

/** Whether the bundle can run a command line, given its words before any `--`. */
export function isKeyCommand(words) {
  const [name, next = '-'] = words;
  // oclif reads a word after `txn` as a subcommand, and reports it.
  if (name === 'txn' && !next.startsWith('-')) return false;
  return KEY_COMMANDS.includes(name) && !words.includes('--help') && !words.includes('-h');
}

/** Runs `args`, which start with one of `KEY_COMMANDS`. */
export async function runKeyCommand(args) {
  const root = fileURLToPath(new URL('..', import.meta.url));
  const [file, cache] = [`${root}dist/${BUNDLE}`, `${root}dist/${CODE_CACHE}`];
  Module.enableCompileCache?.(); // since Node 22.8
  const module = { exports: {} };
  if (existsSync(cache)) compile(file, readFileSync(cache)).runInThisContext()(module, require);
  else module.exports = require(file);
  await module.exports.run(args, root);
}

/** V8 ignores a cache that it cannot use. The bundle is ASCII, which is faster to read as Latin-1. */
export function compile(file, cachedData) {
  const source = `(function (module, require) {${readFileSync(file, 'latin1')}\n})`;
  return new Script(source, { filename: BUNDLE, cachedData });
}
