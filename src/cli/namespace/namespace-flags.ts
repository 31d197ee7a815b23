import { Flags } from '@oclif/core';
import { knownLevel } from '../../core/consistency-level.js';
import { badUsage, type KvError } from '../../core/errors.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import { LIMITS } from '../../core/limits.js';
import type { NamespaceSpec } from '../../core/metadata/cluster-metadata.js';
import { isName } from '../../core/metadata/names.js';
import {
  mapOptions,
  NAMESPACE_OPTIONS,
  type OptionEdits,
  type OptionFlags,
} from '../../core/metadata/namespace-options.js';
import { parseCompression } from '../../core/metadata/namespaces.js';
import { parseValue } from '../../core/metadata/setting-changes.js';
import { parseRateLimit, RATE_COUNT_MAX, type RateLimit } from '../../core/rate-limit.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import { parseDuration } from '../../stdx/duration.js';
import { quoted } from '../../stdx/nearest.js';
import { parseSize } from '../../stdx/size.js';

/** Selects the namespace of a command's keys. */
export const NAMESPACE_FLAG = {
  namespace: Flags.string({
    char: 'n',
    helpValue: 'NAME',
    summary: 'namespace to use [default: default]',
    env: 'KV_NAMESPACE',
    parse: async (name) => {
      if (name !== '') return name;
      throw badUsage('--namespace: the name must not be empty');
    },
  }),
};

/** A namespace's default consistency level. */
const DEFAULT_LEVEL_FLAG = {
  'default-consistency': Flags.custom({
    helpValue: 'LEVEL',
    summary: 'consistency level for requests that do not set one',
    parse: async (text) => knownLevel(text),
  })(),
};

const COMPRESSION_FLAG = {
  compression: Flags.custom({
    helpValue: 'snappy|none',
    summary: 'how nodes compress values on disk and in backups',
    parse: async (text) => parseCompression(text),
  })(),
};

/** A namespace's change feed. */
const CHANGES_FLAGS = {
  changes: Flags.custom<number | 'off'>({
    helpValue: 'TIME|off',
    summary: 'how long the change feed keeps a change, such as 24h',
    parse: async (text) => {
      const { min, max } = FEED_LIMITS.retentionMs;
      const ms = parseDuration(text) ?? 0;
      if (text === 'off') return text;
      if (ms >= min && ms <= max) return ms;
      throw badUsage(
        `--changes: ${quoted(text)} is not a time from 1s to 365d, such as 24h, or off`,
      );
    },
  })(),
  'changes-size': Flags.custom<number>({
    helpValue: 'SIZE',
    summary: 'the most that the change feed takes on each node [default: 1GiB]',
    parse: async (text) => {
      const bytes = parseSize(text) ?? 0;
      if (bytes >= FEED_LIMITS.sizeBytes.min && Number.isSafeInteger(bytes)) return bytes;
      throw badUsage(
        `--changes-size: ${quoted(text)} is not a size of at least 4KiB, such as 20GiB`,
      );
    },
  })(),
};

const GRACE_FLAG = {
  'tombstone-grace': Flags.custom<number | 'default'>({
    helpValue: 'TIME|default',
    summary: "age at which its deletes may be purged [default: the cluster's setting]",
    parse: async (text) =>
      text === 'default' ? text : Number(parseValue('tombstone-grace', text)),
  })(),
};

/** The TTL of values written without one. */
export const defaultTtlFlag = Flags.custom<number>({
  helpValue: 'TIME',
  parse: async (text, _context, { name }) => {
    const ms = parseDuration(text);
    if (ms !== undefined && ms > 0 && ms <= LIMITS.defaultTtlMaxMs) return ms;
    throw badUsage(
      `--${name}: ${JSON.stringify(text)} is not a valid TTL: use 30s, 1h30m or 365d, up to 100 years`,
    );
  },
});

const limitFlag = Flags.custom<RateLimit | 'off'>({
  helpValue: 'RATE|off',
  parse: async (text, _context, { name }) => parseLimitFlag(name, text),
});

/** A namespace's rate limits. */
const LIMIT_FLAGS = {
  limit: limitFlag({ summary: 'operations that each node admits, such as 2000/s, 100/m or 5/h' }),
  'key-limit': limitFlag({
    summary: 'writes to one key or hash tag that each node admits, such as 500/s',
  }),
};

/** The flags of a namespace's options, except the default TTL, which each command describes itself. */
export const OPTION_FLAGS = {
  ...DEFAULT_LEVEL_FLAG,
  ...LIMIT_FLAGS,
  ...COMPRESSION_FLAG,
  ...CHANGES_FLAGS,
  ...GRACE_FLAG,
};

/** Returns the options that a command's flags give. */
export function editsIn(flags: OptionFlags): OptionEdits {
  return mapOptions(
    (name) => flags[NAMESPACE_OPTIONS[name].flag as keyof OptionFlags],
  ) as OptionEdits;
}

/** @throws KvError KV_USAGE */
export function parseLimitFlag(name: string, text: string): RateLimit | 'off' {
  const limit = text === 'off' ? text : parseRateLimit(text);
  if (limit !== undefined) return limit;
  const problem = /^0+(?:\/[smh])?$/.test(text)
    ? 'would refuse everything: use at least 1/h, or off for no limit'
    : parseRateLimit(`${text}/s`) === undefined
      ? `is not a rate: use a whole number from 1 to ${RATE_COUNT_MAX} and /s, /m or /h, such as 2000/s, or off`
      : `has no unit: use ${text}/s, ${text}/m or ${text}/h`;
  throw badUsage(`--${name}: ${quoted(text)} ${problem}`);
}

/** `3`, or `dc1=3,dc2=2`. */
export type ReplicationChoice = number | Readonly<Record<string, number>>;

export const replicationFlag = Flags.custom<ReplicationChoice>({
  helpValue: '3|DC=3,..',
  parse: async (text) => parseReplication(text),
});

/**
 * Returns replica counts per data centre. A single number applies to every data centre in which a
 * node owns ranges and stays.
 */
export function replicationIn(
  choice: ReplicationChoice,
  { nodes }: DescribeView,
): Readonly<Record<string, number>> {
  if (typeof choice !== 'number') return choice;
  const dcs = nodes.filter(({ membership }) => membership === 'normal').map(({ dc }) => dc);
  return Object.fromEntries([...new Set(dcs)].sort().map((dc) => [dc, choice]));
}

/**
 * Returns a namespace's current replica counts per data centre, defaulting to the cluster's
 * replication factor.
 */
export function replicationNow(
  { replication }: Pick<NamespaceSpec, 'replication'>,
  described: DescribeView,
): Readonly<Record<string, number>> {
  return replication ?? replicationIn(described.replicationFactor, described);
}

/** @throws KvError KV_USAGE */
export function parseReplication(text: string): ReplicationChoice {
  const all = copiesOf(text);
  if (all !== undefined) return all;
  const pairs = text.split(',').map((part) => {
    const [dc = '', copies = '', ...rest] = part.split('=');
    const count = copiesOf(copies);
    if (!isName(dc) || dc === '__proto__' || count === undefined || rest.length > 0)
      throw malformed(text);
    return [dc, count] as const;
  });
  const named = Object.fromEntries(pairs);
  if (Object.keys(named).length < pairs.length) throw malformed(text);
  return named;
}

function copiesOf(text: string): number | undefined {
  if (!/^[0-9]{1,3}$/.test(text)) return undefined;
  const copies = Number(text);
  return copies >= 1 && copies <= LIMITS.replicationMax ? copies : undefined;
}

function malformed(text: string): KvError {
  return badUsage(
    `--replication: ${JSON.stringify(text)} is not a valid replica count: use 1 to ${LIMITS.replicationMax}, or a count per data centre, such as dc1=3,dc2=2`,
  );
}
