// Loads dist/key-commands.cjs, the bundle of the commands that scripts call in a loop.
import Module from 'node:module';

// `require` skips the ES module wrappers, which evaluate every lazy export.
const require = Module.createRequire(import.meta.url);
const { readFileSync } = require('node:fs');
const { fileURLToPath } = require('node:url');
const { Script } = require('node:vm');
const { crc32 } = require('node:zlib'); // not in Node 21 to 22.1

export const KEY_COMMANDS = ['add', 'delete', 'exists', 'get', 'put', 'txn'];
export const BUNDLE = 'key-commands.cjs';
/**
 * V8's compiled code for the bundle. It saves about a quarter of the CPU time of `kv get`. It fits one
 * Node.js release, so packages leave it out.
 */
export const CODE_CACHE = `.key-commands-${process.version}.cache`;
/** V8 would copy code that is not aligned to 8 bytes. */
const CHECKSUM_BYTES = 8;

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
  const script = loadCompiled(file, cache);
  if (script === undefined) module.exports = require(file);
  else script.runInThisContext()(module, require);
  await module.exports.run(args, root);
}

/** Returns the bundle with its compiled code, or undefined unless that code is intact. */
export function loadCompiled(file, cache) {
  let saved;
  try {
    saved = readFileSync(cache);
  } catch {
    // The code is missing or unreadable, which only makes the start slower.
    return undefined;
  }
  const [source, code] = [readFileSync(file), saved.subarray(CHECKSUM_BYTES)];
  const isIntact = checksum(source, code)?.equals(saved.subarray(0, CHECKSUM_BYTES));
  return isIntact ? compile(source, code) : undefined;
}

/** V8 ignores code of another release. The bundle is ASCII, which is faster to read as Latin-1. */
export function compile(source, cachedData) {
  const text = `(function (module, require) {${source.toString('latin1')}\n})`;
  return new Script(text, { filename: BUNDLE, cachedData });
}

/**
 * Returns the first bytes of the cache file. V8 aborts on damaged code, and compares only the length
 * of the source.
 */
export function checksum(source, code) {
  if (crc32 === undefined) return undefined;
  const bytes = Buffer.alloc(CHECKSUM_BYTES);
  bytes.writeUInt32LE(crc32(code, crc32(source)));
  return bytes;
}
