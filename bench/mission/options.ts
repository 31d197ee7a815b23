import { numberOf, positiveOf, sizeOf } from '../flags.js';
import type { Load } from './rounds.js';

/** The flags that `mission` and `node-share` have in common, without the default rates. */
export const LOAD_FLAGS = {
  round: { type: 'string', default: '30' },
  'warm-up': { type: 'string', default: '20' },
  size: { type: 'string', default: '10000' },
  data: { type: 'string', default: '512MiB' },
  'search-round': { type: 'string', default: '10' },
  'no-search': { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
} as const;

export const LOAD_USAGE =
  '[--round SECONDS] [--warm-up SECONDS] [--writes PER_SECOND] [--reads PER_SECOND] [--size 10000] [--data 512MiB] [--search-round SECONDS] [--no-search] [--json]';

type TextFlag =
  'minutes' | 'round' | 'warm-up' | 'writes' | 'reads' | 'size' | 'data' | 'search-round';
type Flags = Readonly<Record<TextFlag, string> & Record<'no-search' | 'json', boolean>>;

export interface LoadOptions {
  readonly rounds: number;
  readonly round: Load;
  readonly warmUp: Load;
  /** The first round of the search for the highest rate, unless the search is skipped. */
  readonly search: Load | undefined;
  readonly valueBytes: number;
  readonly keys: number;
  readonly json: boolean;
}

export function loadOptions(flags: Flags): LoadOptions {
  const [writes, reads] = [numberOf('--writes', flags.writes), numberOf('--reads', flags.reads)];
  if (writes + reads === 0) throw new Error('--writes or --reads must be above 0');
  const lasting = (seconds: number): Load => ({ writes, reads, durationMs: 1_000 * seconds });
  const seconds = 60 * positiveOf('--minutes', flags.minutes);
  const rounds = Math.max(1, Math.round(seconds / positiveOf('--round', flags.round)));
  const search = lasting(positiveOf('--search-round', flags['search-round']));
  const valueBytes = sizeOf('--size', flags.size);
  return {
    rounds,
    round: lasting(seconds / rounds),
    warmUp: lasting(numberOf('--warm-up', flags['warm-up'])),
    search: flags['no-search'] ? undefined : search,
    valueBytes,
    keys: Math.ceil(sizeOf('--data', flags.data) / valueBytes),
    json: flags.json,
  };
}
