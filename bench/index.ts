import { spawnSync } from 'node:child_process';
import { BENCHMARKS, fileOf, nodeArgsOf } from './benchmarks.js';

/**
 * `npm run bench -- cluster store --json` runs the named benchmarks in order, and passes them the
 * remaining options. Each runs in its own process so that it cannot affect the next.
 */

/** The default set. The others take minutes. */
const DEFAULTS = ['cluster', 'store', 'allocation', 'start'];

const words = process.argv.slice(2);
const isOption = (word: string): boolean => word.startsWith('-');
/** Names come first; an option before them takes no value. */
const firstName = words.findIndex((word) => !isOption(word));
const names = firstName < 0 ? [] : words.slice(firstName);
const firstOption = names.findIndex(isOption);
const named = firstOption < 0 ? names : names.slice(0, firstOption);
const options = [...words.slice(0, words.length - names.length), ...names.slice(named.length)];
const unknown = named.filter((name) => !BENCHMARKS.includes(name));
if (unknown.length > 0) {
  process.stderr.write(
    `unknown benchmark ${unknown.join(', ')}; choose from ${BENCHMARKS.join(', ')}\n`,
  );
  process.exit(2);
}
// Ctrl-C reaches the benchmark too. Wait for it, because it may still report and clean up.
process.on('SIGINT', () => process.exit(130));
for (const name of named.length > 0 ? named : DEFAULTS) {
  const args = [...nodeArgsOf(name), fileOf(name), ...options];
  const { status, signal } = spawnSync(process.execPath, args, { stdio: 'inherit' });
  if (signal === 'SIGINT' || status === 130) process.exit(130);
  if (status !== 0) process.exitCode = status === 2 ? 2 : 1;
}
