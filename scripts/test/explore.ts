import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { parseDuration } from '../../src/stdx/duration.js';
import { Exploration, type Round } from './exploration.js';
import { testFiles } from './test-files.js';

/**
 * Runs fresh simulator seeds, property cases and crash points for a given time:
 * `npm run explore -- 1h [JOBS]`. It goes on after a failure, and exits with 1 if there was any.
 */
const ROUND_TIMEOUT_MS = 30 * 60_000;
const MAX_OUTPUT_LENGTH = 20_000;

const [time = '10m', jobs = String(availableParallelism()), ...extra] = process.argv.slice(2);
const durationMs = parseDuration(time) ?? 0;
if (durationMs === 0 || !/^[1-9]\d{0,2}$/.test(jobs) || extra.length > 0) {
  console.error('usage: npm run explore -- [DURATION [JOBS]], such as npm run explore -- 1h 2');
  process.exit(2);
}

const propertyFiles = testFiles().filter(
  (file) =>
    /^test\/(unit|property|integration)\//.test(file) &&
    readFileSync(file, 'utf8').includes("from 'fast-check'"),
);
const exploration = new Exploration(randomInt(2 ** 32), propertyFiles);
const endMs = performance.now() + durationMs;
const failed: Round[] = [];
let passed = 0;

// Ctrl-C ends the rounds that are running, and keeps the summary.
const interrupted = new AbortController();
for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => interrupted.abort());

await Promise.all(
  Array.from({ length: Number(jobs) }, async () => {
    while (performance.now() < endMs && !interrupted.signal.aborted) await run(exploration.next());
  }),
);
if (failed.length > 0) console.log('\nrepeat the failures, on the same commit, with:');
for (const { command } of failed) console.log(`  ${command}`);
console.log(`rounds: ${passed} passed, ${failed.length} failed`);
process.exitCode = failed.length === 0 ? 0 : 1;

async function run(round: Round): Promise<void> {
  const startMs = performance.now();
  const child = spawn(round.command, {
    shell: true,
    // Its own process group, so that one signal also reaches the shell's children.
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, VITEST_MAX_WORKERS: '1' },
  });
  const kill = (): void => {
    if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
  };
  const timer = setTimeout(kill, ROUND_TIMEOUT_MS);
  interrupted.signal.addEventListener('abort', kill);
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-MAX_OUTPUT_LENGTH);
    });
  await once(child, 'close');
  clearTimeout(timer);
  interrupted.signal.removeEventListener('abort', kill);
  if (interrupted.signal.aborted) return;

  const elapsedMs = performance.now() - startMs;
  exploration.charge(round.kind, elapsedMs);
  const took = `${Math.round(elapsedMs / 1000)} s`;
  if (child.exitCode === 0) {
    passed += 1;
    console.log(`ok: ${round.kind}, ${took}: ${round.command.replace(/ npx .*/, '')}`);
  } else {
    failed.push(round);
    console.log(`FAILED: ${round.kind}, ${took}: ${round.command}\n${output}`);
  }
}
