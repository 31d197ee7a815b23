import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { BACKUP_LIMITS } from '../../../src/core/backup/backup-spec.js';
import { BadOption, isSerialOf, numberOf, positiveOf, sizeOf } from '../../support/flags.js';

const text = (value: string | number) => ({ type: 'string', default: String(value) }) as const;

/** One machine's part of the design load, per second. It is share 1. */
export const MACHINE_LOAD = { writes: 333, reads: 1_667, valueBytes: 10_000 } as const;

const FLAGS = {
  case: text('steady'),
  mode: text('lww'),
  share: text(1),
  writes: text(MACHINE_LOAD.writes),
  reads: text(MACHINE_LOAD.reads),
  minutes: text(10),
  round: text(20),
  'floor-round': text(3),
  'warm-up': text(30),
  repeats: text(3),
  idle: text(180),
  shares: text('0.1,0.15,0.2,0.25,0.3,0.4,0.5,0.6,0.7,0.8,0.9,1,1.2,1.4,1.7,2'),
  'search-round': text(5),
  'work-rounds': text(5),
  'backup-rate': text(BACKUP_LIMITS.bytesPerSecond.default),
  size: text(MACHINE_LOAD.valueBytes),
  data: text('512MiB'),
  connections: text(1),
  build: text(fileURLToPath(new URL('../../..', import.meta.url))),
  'no-floor': { type: 'boolean', default: false },
  'own-core': { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
} as const;

/** The other cases do their work on the default namespace. */
const SERIAL_CASES = ['steady', 'default-heap', 'idle', 'restart', 'disk'];

export type Options = ReturnType<typeof parseOptions>;

/** Parses the options of `mission` and `node-share`, which docs/internals/benchmarking.md describes. */
export function parseOptions(args: string[], knownCases: readonly string[]) {
  const { values: flags } = parseArgs({ args, options: FLAGS });
  const positive = (name: keyof typeof FLAGS): number =>
    positiveOf(`--${name}`, String(flags[name]));
  const cases = flags.case.split(',');
  const unknown = cases.find((name) => !knownCases.includes(name));
  if (unknown !== undefined)
    throw new BadOption(`unknown case "${unknown}"; choose from ${knownCases.join(',')}`);
  const isSerial = isSerialOf(flags.mode);
  const other = cases.find((name) => !SERIAL_CASES.includes(name));
  if (isSerial && other !== undefined) throw new BadOption(`the case ${other} needs --mode lww`);
  // These two are compared with it.
  if (cases.includes('idle') || cases.includes('restart')) cases.push('steady');
  if (!existsSync(resolve(flags.build, 'dist')))
    throw new BadOption(`${flags.build} is not a built checkout; run npm run build there`);
  const [writes, reads] = [numberOf('--writes', flags.writes), numberOf('--reads', flags.reads)];
  if (writes + reads === 0) throw new BadOption('--writes or --reads must be above 0');
  const rounds = Math.max(1, Math.round((60 * positive('minutes')) / positive('round')));
  const valueBytes = sizeOf('--size', flags.size);
  const shares = flags.shares.split(',').map((share) => positiveOf('--shares', share));
  return {
    cases,
    isSerial,
    load: { rate: positive('share') * (writes + reads), writeShare: writes / (writes + reads) },
    share: positive('share'),
    shares: [...new Set(shares)].sort((a, b) => a - b),
    rounds,
    workRounds: Math.ceil(positive('work-rounds')),
    roundMs: (60_000 * positive('minutes')) / rounds,
    floorMs: flags['no-floor'] ? 0 : 1_000 * positive('floor-round'),
    warmUpMs: 1_000 * numberOf('--warm-up', flags['warm-up']),
    repeats: Math.ceil(positive('repeats')),
    idleMs: 1_000 * positive('idle'),
    searchMs: 1_000 * positive('search-round'),
    backupBytesPerSecond: sizeOf('--backup-rate', flags['backup-rate']),
    valueBytes,
    keys: Math.ceil(sizeOf('--data', flags.data) / valueBytes),
    connections: Math.ceil(positive('connections')),
    build: resolve(flags.build),
    hasOwnCore: flags['own-core'],
    json: flags.json,
  };
}

/** The writes and reads a second of a load. */
export function ratesOf({ rate, writeShare }: Options['load']) {
  const writes = Math.round(rate * writeShare);
  return { writes, reads: Math.round(rate) - writes };
}
