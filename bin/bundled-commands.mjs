// Finds a command in the bundles in dist/, and loads it. That skips oclif's search and several hundred modules.
import Module from 'node:module';

// `require` skips the ES module wrappers, which evaluate every lazy export.
const require = Module.createRequire(import.meta.url);
const { readFileSync } = require('node:fs');
const { basename } = require('node:path');
const { fileURLToPath } = require('node:url');
const { Script } = require('node:vm');
const { crc32 } = require('node:zlib');

/** Scripts call these in a loop, so they have a small bundle of their own. */
export const KEY_COMMANDS = ['add', 'delete', 'exists', 'get', 'put', 'txn'];
export const KEY_BUNDLE = 'key-commands.cjs';
export const OTHER_BUNDLE = 'other-commands.cjs';
/** These run other commands through oclif, or contain a whole node. */
const UNBUNDLED = /^(?:dashboard|dev|shell|sim:.*|node:config|node:start|router|user:recover)$/;
/** V8 would copy code that is not aligned to 8 bytes. */
const CHECKSUM_BYTES = 8;
const ROOT = fileURLToPath(new URL('..', import.meta.url));

export const isOtherCommand = (id) => !KEY_COMMANDS.includes(id) && !UNBUNDLED.test(id);

/**
 * Names the file with V8's compiled code for a bundle. That code saves about a quarter of the CPU time
 * of `kv get`. It fits one Node.js release, so packages leave it out.
 */
export const codeCacheOf = (bundle) => `.${bundle.replace('.cjs', '')}-${process.version}.cache`;

/**
 * Returns the bundle that can run a command line, and the arguments with the command's id first.
 * Returns undefined for what only oclif can answer, such as help or an unknown subcommand.
 */
export function findBundled(args) {
  const words = args.includes('--') ? args.slice(0, args.indexOf('--')) : args;
  if (words.includes('--help') || words.includes('-h')) return undefined;
  const [name = '', next = '-'] = args;
  if (KEY_COMMANDS.includes(name))
    return name === 'txn' && !next.startsWith('-') ? undefined : { bundle: KEY_BUNDLE, args };

  const commands = readCommands();
  const length = commands.has(`${name}:${next}`) ? 2 : 1;
  const [id, rest] = [args.slice(0, length).join(':'), args.slice(length)];
  const command = commands.get(id);
  if (command === undefined || !isOtherCommand(id)) return undefined;
  // oclif reads a word after a command without arguments as a subcommand, and reports it.
  const takesWords = command.strict === false || Object.keys(command.args).length > 0;
  if (!takesWords && !(rest[0] ?? '-').startsWith('-')) return undefined;
  return { bundle: OTHER_BUNDLE, args: [id, ...rest] };
}

function readCommands() {
  try {
    const { commands } = JSON.parse(readFileSync(`${ROOT}oclif.manifest.json`, 'utf8'));
    return new Map(Object.entries(commands));
  } catch {
    // oclif finds the commands without a manifest, or says what is wrong with it.
    return new Map();
  }
}

/** Runs what `findBundled` returned. */
export async function runBundled({ bundle, args }) {
  Module.enableCompileCache();
  await loadBundle(bundle).run(args, ROOT);
}

/** Returns the exports of a bundle in dist/. */
export function loadBundle(bundle) {
  const dist = `${ROOT}dist`;
  const script = loadCompiled(`${dist}/${bundle}`, `${dist}/${codeCacheOf(bundle)}`);
  return script === undefined ? require(`${dist}/${bundle}`) : evaluate(script, dist);
}

export function evaluate(script, dist) {
  const module = { exports: {} };
  script.runInThisContext()(module, require, dist);
  return module.exports;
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
  const isIntact = checksum(source, code).equals(saved.subarray(0, CHECKSUM_BYTES));
  return isIntact ? compile(file, source, code) : undefined;
}

/** V8 ignores code of another release. The bundle is ASCII, which is faster to read as Latin-1. */
export function compile(file, source, cachedData) {
  const text = `(function (module, require, __dirname) {${source.toString('latin1')}\n})`;
  return new Script(text, { filename: basename(file), cachedData });
}

/**
 * Returns the first bytes of the cache file. V8 aborts on damaged code, and compares only the length
 * of the source.
 */
export function checksum(source, code) {
  const bytes = Buffer.alloc(CHECKSUM_BYTES);
  bytes.writeUInt32LE(crc32(code, crc32(source)));
  return bytes;
}
