import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

/**
 * The benchmarks that `npm run bench` can run. `npm run bench -- cluster store --json` runs the
 * named ones in order and passes them the remaining options. Each runs in its own process so that
 * it cannot affect the next.
 */
const ALL = [
  'cluster',
  'store',
  'repair',
  'allocation',
  'wire',
  'start',
  'dashboard',
  'expiry',
  'mission',
  'node-share',
  'space',
  'compression',
  'refill',
  'scale',
  'size',
  'builds',
  'peers',
  'hot-key',
  'cache',
  'router',
  'clients',
  'limits',
  'paused',
  'latency',
  'availability',
  'soak',
  'serial',
  'redis',
  'import',
  'backup',
  'restore-by-node',
  'many-nodes',
  'scan',
  'changes',
  'tls',
  'release',
];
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
const unknown = named.filter((name) => !ALL.includes(name));
if (unknown.length > 0) {
  process.stderr.write(`unknown benchmark ${unknown.join(', ')}; choose from ${ALL.join(', ')}\n`);
  process.exit(2);
}
// Ctrl-C reaches the benchmark too. Wait for it, because it may still report and clean up.
process.on('SIGINT', () => process.exit(130));
for (const name of named.length > 0 ? named : DEFAULTS) {
  const file = fileURLToPath(new URL(`${name}.ts`, import.meta.url));
  const { status, signal } = spawnSync(process.execPath, ['--import', 'tsx', file, ...options], {
    stdio: 'inherit',
  });
  if (signal === 'SIGINT' || status === 130) process.exit(130);
  if (status !== 0) process.exitCode = status === 2 ? 2 : 1;
}
