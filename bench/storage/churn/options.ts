import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { DEFAULT_SETTINGS, SETTINGS } from '../../../src/core/settings.js';
import { parseDuration } from '../../../src/stdx/duration.js';
import { ROOT } from '../../../test/support/processes/staged-process.js';
import { BadOption, isSerialOf, numberOf, positiveOf, sizeOf } from '../../support/flags.js';

export type Options = ReturnType<typeof optionsOf>;

/** Parses the options of `churn`, which docs/internals/benchmarking.md describes. */
export function optionsOf(args: string[]) {
  const { values } = parseArgs({
    args,
    options: {
      mode: { type: 'string', default: 'lww' },
      rate: { type: 'string' },
      minutes: { type: 'string', default: '60' },
      'control-minutes': { type: 'string' },
      ttl: { type: 'string', default: '1m' },
      'hint-window': { type: 'string', default: '2m' },
      size: { type: 'string', default: '300B' },
      nodes: { type: 'string', default: '3' },
      build: { type: 'string', default: ROOT },
      json: { type: 'boolean', default: false },
    },
  });
  const launcher = resolve(values.build, 'bin/run.js');
  if (!existsSync(launcher))
    throw new BadOption(
      `--build must be a checkout of kv that has been built, not "${values.build}"`,
    );
  const hintWindowMs = durationOf('--hint-window', values['hint-window']);
  if (hintWindowMs < SETTINGS['hint-window'].min || hintWindowMs >= DEFAULT_SETTINGS.graceMs)
    throw new BadOption('--hint-window must be at least 10s, and below the default grace');
  return {
    isSerial: isSerialOf(values.mode),
    rate: values.rate === undefined ? undefined : positiveOf('--rate', values.rate),
    durationMs: 60_000 * positiveOf('--minutes', values.minutes),
    // Serial writes slow down once their receipts expire, so a shorter control is too fast.
    controlMs: 60_000 * numberOf('--control-minutes', values['control-minutes'] ?? values.minutes),
    ttlMs: durationOf('--ttl', values.ttl),
    hintWindowMs,
    valueBytes: sizeOf('--size', values.size),
    nodes: Math.ceil(positiveOf('--nodes', values.nodes)),
    launcher,
    json: values.json,
  };
}

function durationOf(name: string, text: string): number {
  const ms = parseDuration(text);
  if (ms !== undefined && ms > 0) return ms;
  throw new BadOption(`${name} must be a duration such as 2m, not "${text}"`);
}
