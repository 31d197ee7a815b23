import type { Random } from '../../env/random.js';
import { pick, type SimKey } from './key-space.js';
import type { Intent } from './recorder.js';

type Weighted<T> = readonly (readonly [weight: number, value: T])[];

const KINDS: Readonly<Record<'owner' | 'reader' | 'hot' | 'mixed', Weighted<Intent['kind']>>> = {
  owner: [
    [50, 'put'],
    [10, 'delete'],
    [40, 'get'],
  ],
  reader: [
    [85, 'get'],
    [15, 'exists'],
  ],
  hot: [
    [35, 'put'],
    [5, 'delete'],
    [52, 'get'],
    [8, 'exists'],
  ],
  mixed: [
    [40, 'put'],
    [10, 'delete'],
    [42, 'get'],
    [8, 'exists'],
  ],
};

const STRONG: Weighted<string> = [
  [85, 'quorum'],
  [8, 'local-quorum'],
  [4, 'each-quorum'],
  [3, 'all'],
];

const ANY_LEVEL: Weighted<string> = [
  [60, 'quorum'],
  [14, 'one'],
  [8, 'two'],
  [6, 'three'],
  [4, 'all'],
  [4, 'local-one'],
  [4, 'any'],
  [4, 'local-quorum'],
];

/**
 * With several data centres, a client's registers take these levels in turn. The writes of each are
 * strong in one scope, where the key must be linearizable.
 */
const DC_REGISTERS: readonly Readonly<Record<'write' | 'read', Weighted<string>>>[] = [
  {
    write: [
      [85, 'quorum'],
      [10, 'each-quorum'],
      [5, 'all'],
    ],
    read: [
      [75, 'quorum'],
      [20, 'local-quorum'],
      [5, 'each-quorum'],
    ],
  },
  {
    write: [
      [95, 'local-quorum'],
      [5, 'each-quorum'],
    ],
    read: [
      [85, 'local-quorum'],
      [10, 'quorum'],
      [5, 'each-quorum'],
    ],
  },
  {
    write: [
      [92, 'each-quorum'],
      [8, 'all'],
    ],
    read: [
      [70, 'local-quorum'],
      [25, 'quorum'],
      [5, 'each-quorum'],
    ],
  },
];

const DC_STRONG: Weighted<string> = [
  [65, 'local-quorum'],
  [18, 'quorum'],
  [14, 'each-quorum'],
  [3, 'all'],
];

const DC_ANY_LEVEL: Weighted<string> = [
  ...DC_STRONG,
  [30, 'local-one'],
  [8, 'one'],
  [4, 'two'],
  [4, 'any'],
];

interface Chooser {
  readonly key: SimKey;
  readonly client: string;
  /** Makes the value unique. */
  readonly number: number;
  readonly dcs: number;
  /** Whether some reads accept a cached copy. */
  readonly caches: boolean;
}

/** Fraction of puts to mixed keys that have a TTL, and the TTL range. */
const WITH_TTL = 0.3;
const TTL_MIN_MS = 500;
const TTL_MAX_MS = 60_000;

/** Fraction of reads that accept a copy, and their bounds. */
const CACHED = 0.35;
/** Values must often expire while a copy of them is young enough. */
const CACHED_TTL_MAX_MS = 1_000;
const STALE_MS = [0, 20, 200, 2_000, 20_000];

/** Chooses a client's next operation on a key. */
export function chooseOperation(chooser: Chooser, random: Random): Intent {
  const { key, client, number, dcs, caches } = chooser;
  const kind = choose(KINDS[roleOf(key, client)], random);
  const level = (dcs === 1 ? levelOf : dcLevelOf)(key, kind, random);
  const value = kind === 'put' ? `${client}.${number}` : undefined;
  const expires = kind === 'put' && key.class === 'mixed' && random.nextFloat() < WITH_TTL;
  const ttlMaxMs = caches && random.nextFloat() < 0.6 ? CACHED_TTL_MAX_MS : TTL_MAX_MS;
  const ttlMs = expires
    ? TTL_MIN_MS + Math.floor(random.nextFloat() * (ttlMaxMs - TTL_MIN_MS))
    : undefined;
  const intent = { client, kind, key: key.name, level, value, ttlMs };
  const isCached = caches && (kind === 'get' || kind === 'exists') && random.nextFloat() < CACHED;
  return isCached ? { maxStaleMs: pick(STALE_MS, random), ...intent } : intent;
}

function roleOf(key: SimKey, client: string): keyof typeof KINDS {
  if (key.class !== 'register') return key.class;
  return key.writer === client ? 'owner' : 'reader';
}

function levelOf(key: SimKey, kind: Intent['kind'], random: Random): string {
  const level = choose(key.class === 'mixed' ? ANY_LEVEL : STRONG, random);
  const isRead = kind === 'get' || kind === 'exists';
  if (!isRead) return level;
  // `any` applies only to writes, and `each-quorum` is a quorum here.
  if (level === 'any') return 'one';
  return level === 'each-quorum' ? 'quorum' : level;
}

function dcLevelOf(key: SimKey, kind: Intent['kind'], random: Random): string {
  const use = kind === 'get' || kind === 'exists' ? 'read' : 'write';
  if (key.class === 'register')
    return choose(DC_REGISTERS[key.index % DC_REGISTERS.length]![use], random);
  const level = choose(key.class === 'mixed' ? DC_ANY_LEVEL : DC_STRONG, random);
  return use === 'read' && level === 'any' ? 'one' : level;
}

function choose<T>(weighted: Weighted<T>, random: Random): T {
  const total = weighted.reduce((sum, [weight]) => sum + weight, 0);
  let draw = random.nextFloat() * total;
  for (const [weight, value] of weighted) {
    draw -= weight;
    if (draw < 0) return value;
  }
  return weighted[weighted.length - 1]![1];
}
