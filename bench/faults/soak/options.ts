import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { MAX_IN_FLIGHT } from '../../../src/cli/bench/loops.js';
import { ROOT } from '../../../test/support/processes/staged-process.js';
import { LIBRARY } from '../availability/options.js';
import { positiveOf, sizeOf } from '../../support/flags.js';
import { MACHINE_LOAD } from '../../requests/mission/options.js';
import { MODES } from './workload.js';

/** On two cores, a backup under this load takes up to three minutes, and one that overruns skips the next. */
const PERIOD_MS = 300_000;
const SAMPLE_MS = 10_000;
const SAMPLES_MIN = 12;

export type Options = ReturnType<typeof optionsOf>;

/** Parses the options of `soak`, which docs/internals/benchmarking.md describes. */
export function optionsOf(args: string[]) {
  const stamp = new Date().toISOString().replace(/\D/g, '').slice(0, 14);
  const { values } = parseArgs({
    args,
    options: {
      minutes: { type: 'string', default: '120' },
      share: { type: 'string', default: '0.25' },
      modes: { type: 'string', default: MODES.join() },
      data: { type: 'string', default: '256MiB' },
      samples: { type: 'string', default: resolve(ROOT, `.cache/soak/${stamp}.jsonl`) },
      build: { type: 'string', default: ROOT },
      json: { type: 'boolean', default: false },
    },
  });
  if (!existsSync(resolve(values.build, LIBRARY)))
    throw new Error(`--build must be a checkout of kv that has been built, not "${values.build}"`);
  const { writes, reads, valueBytes } = MACHINE_LOAD;
  const keys = Math.ceil(sizeOf('--data', values.data) / valueBytes);
  if (keys <= MAX_IN_FLIGHT) throw new Error('--data must be at least 20MiB');
  const modes = MODES.filter((mode) => values.modes.split(',').includes(mode));
  if (modes.length !== values.modes.split(',').length)
    throw new Error(`--modes must list some of ${MODES.join()}, not "${values.modes}"`);
  const durationMs = 60_000 * positiveOf('--minutes', values.minutes);
  return {
    durationMs,
    sampleMs: Math.min(SAMPLE_MS, durationMs / SAMPLES_MIN),
    periodMs: PERIOD_MS,
    rate: positiveOf('--share', values.share) * (writes + reads),
    writeShare: writes / (writes + reads),
    modes,
    keys,
    valueBytes,
    samples: resolve(values.samples),
    build: resolve(values.build),
    json: values.json,
  };
}
