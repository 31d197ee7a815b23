import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { asError } from '../../src/stdx/as-error.js';
import { ROOT } from '../../test/support/processes/staged-process.js';
import { conditionsNow, measure, requireCommitted, versionsOf } from './measure.js';
import { PAGES, rewrite } from './pages.js';
import { FIGURES, NAMES, type Figure, type FigureName } from './plan.js';
import { isDue, isWhole, readResults, record, RESULTS_PATH } from './results.js';

/**
 * Measures the figures that are due in this release, and writes them into the README and the manual.
 * docs/internals/benchmarking.md describes the options.
 */
const USAGE =
  'npm run bench -- release [--list | --write] [--only NAME,NAME] [--out DIR] [-- OPTIONS]';

const ATTEMPTS = 3;

type Options = ReturnType<typeof optionsOf>;

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function optionsOf(args: readonly string[]) {
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const { values } = parseArgs({
    args: args.slice(0, end),
    options: {
      only: { type: 'string' },
      out: { type: 'string' },
      list: { type: 'boolean', default: false },
      write: { type: 'boolean', default: false },
    },
  });
  const only = values.only?.split(',').map((word) => {
    const name = NAMES.find((one) => one === word);
    if (name === undefined)
      throw new Error(`unknown figure "${word}"; choose from ${NAMES.join()}`);
    return name;
  });
  const extra = args.slice(end + 1);
  if (extra.length > 0 && only?.length !== 1)
    throw new Error('options after -- are for one benchmark; name its figure with --only');
  const out = resolve(values.out ?? ROOT);
  return {
    ...values,
    only,
    extra,
    out,
    isTrial: values.out !== undefined,
    file: join(out, RESULTS_PATH),
  };
}

/** Other options replace the plan's, and make its estimate and so its deadline void. */
function figureOf(name: FigureName, { extra }: Options): Figure {
  const figure = FIGURES[name];
  if (extra.length === 0) return figure;
  const kept = figure.command
    .split(/ (?=--)/)
    .filter((part, at) => at === 0 || !extra.includes(part.split(' ')[0]!));
  return { ...figure, command: [...kept, ...extra].join(' '), minutes: Infinity };
}

function missing({ file }: Options): readonly FigureName[] {
  const [results, now] = [readResults(file), conditionsNow()];
  return NAMES.filter((name) => isDue(results, name, now));
}

function list(options: Options): void {
  const [results, left] = [readResults(options.file), missing(options)];
  for (const name of NAMES) {
    const run = left.includes(name) ? undefined : results[name];
    const state = run
      ? `${run.release} ${run.commit}, ${(run.seconds / 60).toFixed(1)} min`
      : `to do, ${FIGURES[name].minutes} min`;
    print(`${name.padEnd(14)}${state.padEnd(27)}${(run ?? FIGURES[name]).command}`);
  }
  print(`about ${left.reduce((sum, name) => sum + FIGURES[name].minutes, 0)} minutes are left`);
}

function writePages({ out, file }: Options): void {
  const results = readResults(file);
  for (const page of PAGES) {
    const { after, problems } = rewrite(page, readFileSync(join(ROOT, page), 'utf8'), results);
    mkdirSync(dirname(join(out, page)), { recursive: true });
    writeFileSync(join(out, page), after);
    for (const problem of problems) print(`not written: ${problem}`);
    if (problems.length > 0) process.exitCode = 1;
  }
}

async function measureAll(options: Options, signal: AbortSignal): Promise<void> {
  const names = options.only ?? missing(options);
  for (const name of names) versionsOf(FIGURES[name]);
  if (!options.isTrial && names.length > 0) requireCommitted();
  const conditions = conditionsNow();
  const rawDir = join(options.out, '.cache/release');
  for (const dir of [rawDir, dirname(options.file)]) mkdirSync(dir, { recursive: true });
  const queue = [...names];
  for (const name of queue) {
    if (signal.aborted) return;
    const now = new Date().toISOString();
    const raw = join(rawDir, `${name}-${now.replace(/\D/g, '').slice(0, 14)}`);
    print(`${now.slice(11, 19)} ${name}: the progress is in ${raw}.log`);
    const run = await measure(figureOf(name, options), conditions, { raw, signal });
    record(options.file, name, run);
    print(`  ${run.isFinished ? 'finished' : 'BROKE OFF'} after ${run.seconds} s`);
    if (isWhole(run)) continue;
    // The machine was too slow for some case. It may be faster after the other figures.
    if (run.isFinished && queue.filter((one) => one === name).length < ATTEMPTS) queue.push(name);
    else process.exitCode = 1;
  }
}

async function main(options: Options): Promise<void> {
  const stop = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => stop.abort());
  if (!options.list && !options.write) await measureAll(options, stop.signal);
  if (!options.list) writePages(options);
  list(options);
  if (stop.signal.aborted) process.exitCode = 130;
}

let parsed: Options | undefined;
try {
  parsed = optionsOf(process.argv.slice(2));
  await main(parsed);
} catch (error) {
  process.stderr.write(
    `${asError(error).message}\n${parsed === undefined ? `usage: ${USAGE}\n` : ''}`,
  );
  process.exitCode = parsed === undefined ? 2 : 1;
}
