import { isBackupId } from '../../core/backup/manifest.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { LIMITS } from '../../core/limits.js';
import { isStrictName } from '../../core/metadata/names.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { isWildcard, parseAddress, splitList, type HostPort } from '../../host/host-port.js';
import { parsePath, parseS3Endpoint } from '../../host/paths.js';
import { formatDuration, parseDuration } from '../../stdx/duration.js';
import { formatSize, parseSize } from '../../stdx/size.js';
import { REDIS_PARSERS } from '../redis/redis-settings.js';
import type { NodeSettingName } from './node-settings.js';

const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** A parse failure, with one clause of advice. */
export interface Wrong {
  readonly wanted: string;
}

export function isWrong(value: unknown): value is Wrong {
  return typeof value === 'object' && value !== null && 'wanted' in value;
}

/** Parses a setting's text, or returns advice if it is invalid. */
type Parse<T> = (text: string) => T | Wrong;

const ON: ReadonlySet<string> = new Set(['true', '1', 'yes', 'on']);
const OFF: ReadonlySet<string> = new Set(['false', '0', 'no', 'off']);
/** A unitless number this large must mean bytes: as MiB it would be at least 1 TiB. */
const PLAIN_BYTES_MIN = 1024 * 1024;

const parseName: Parse<string> = (text) =>
  isStrictName(text)
    ? text
    : {
        wanted: `use 1 to ${LIMITS.nodeNameLength} characters from A-Z a-z 0-9 . _ -, starting with a letter or digit`,
      };

const parseHost: Parse<string> = (text) => {
  if (/[:/\s]/.test(text) && !/^[0-9a-fA-F:]+$/.test(text))
    return { wanted: 'specify a host without a port' };
  if (isWildcard(text))
    return { wanted: 'it is a wildcard address: use one that others can reach' };
  return text === '' ? { wanted: 'specify a host' } : text;
};

const parseBoolean: Parse<boolean> = (text) => {
  const word = text.toLowerCase();
  if (ON.has(word)) return true;
  return OFF.has(word) ? false : { wanted: 'use true or false' };
};

export function wholeNumber(min: number, max: number): Parse<number> {
  return (text) => {
    const count = Number(text);
    const valid = Number.isInteger(count) && count >= min && count <= max;
    return valid ? count : { wanted: `use a whole number from ${min} to ${max}` };
  };
}

const parseBytes: Parse<number> = (text) => {
  const bytes = parseSize(text) ?? -1;
  const isPlain = /^[\d.]+$/.test(text);
  if (bytes === 0 || bytes >= (isPlain ? PLAIN_BYTES_MIN : 0)) return bytes;
  const form = isPlain ? 'add a unit, such as' : 'use a size such as';
  return { wanted: `${form} 512MiB, 2GiB or 0` };
};

const parseAddresses: Parse<readonly HostPort[]> = (text) => {
  const addresses: HostPort[] = [];
  for (const part of splitList(text)) {
    const address = parseAddress(part);
    if ('wanted' in address) return { wanted: `${JSON.stringify(part)}: ${address.wanted}` };
    if (address.port === 0) return { wanted: 'port 0 is only for listening' };
    addresses.push(address);
  }
  return addresses;
};

const parseTrust: Parse<readonly ('clock' | 'copy' | 'init')[]> = (text) => {
  const words = splitList(text.toLowerCase());
  return words.every((word) => word === 'clock' || word === 'copy' || word === 'init')
    ? words
    : { wanted: 'use clock, copy or init, or several with commas' };
};

export function oneOf<const T extends readonly string[]>(values: T): Parse<T[number]> {
  return (text) =>
    values.find((value) => value === text.toLowerCase()) ?? {
      wanted: `use one of ${values.join(', ')}`,
    };
}

/** The parser for each setting. */
const PARSERS = {
  init: parseBoolean,
  join: parseAddresses,
  rejoin: parseBoolean,
  restore: parseBackupDir,
  backup: (text): string | Wrong =>
    isBackupId(text) ? text : { wanted: 'use an id from the list of backups' },
  'backup-users': parseBoolean,
  name: parseName,
  'cluster-name': parseName,
  'data-dir': parsePath,
  listen: parseAddress,
  'peer-listen': parseAddress,
  'http-listen': parseAddress,
  ...REDIS_PARSERS,
  'redis-unordered': parseBoolean,
  advertise: parseHost,
  'tls-dir': parsePath,
  insecure: parseBoolean,
  'metrics-access': oneOf(['auto', 'open', 'certificate'] as const),
  host: parseName,
  rack: parseName,
  dc: parseName,
  'initial-nodes': wholeNumber(1, LIMITS.initialNodesMax),
  vnodes: wholeNumber(LIMITS.vnodesMin, LIMITS.vnodesMax),
  'disk-reserve': parseBytes,
  memory: parseMemory,
  'cache-size': parseCacheSize,
  'max-clients': wholeNumber(1, 1_000_000),
  'hint-space': parseBytes,
  's3-endpoint': parseS3Endpoint,
  's3-addressing': oneOf(['path', 'virtual'] as const),
  'backup-key-file': parsePath,
  'warm-up': parseWarmUp,
  'background-threads': oneOf(['yield', 'compete'] as const),
  trust: parseTrust,
  'scrub-interval': parseScrubInterval,
  'gossip-interval': parseGossipInterval,
  'ready-file': parsePath,
  'log-level': oneOf(LOG_LEVELS),
  'log-format': oneOf(['auto', 'json', 'pretty'] as const),
} satisfies Record<NodeSettingName, Parse<unknown>>;

export type SettingValue<N extends NodeSettingName> = Exclude<
  ReturnType<(typeof PARSERS)[N]>,
  Wrong
>;

/** Parses a setting's text, or returns advice if it is invalid. */
export function parseSetting<N extends NodeSettingName>(
  name: N,
  text: string,
): SettingValue<N> | Wrong {
  // TypeScript infers the union of all parsers, not the one for this setting.
  const parse = PARSERS[name] as Parse<SettingValue<N>>;
  return parse(text);
}

function parseBackupDir(text: string): string | Wrong {
  if (!/^\w+:\//.test(text)) return parsePath(text);
  return /^s3:\/\/[^/]/.test(text) ? text : { wanted: 'use a directory, or s3://bucket/prefix' };
}

function parseMemory(text: string): number | { readonly share: number } | Wrong {
  const { memoryBytesMin } = STORE_LIMITS;
  const [, percent] = /^(\d+(?:\.\d+)?) ?%$/.exec(text.trim()) ?? [];
  if (percent !== undefined) {
    const share = Number(percent) / 100;
    return share > 0 && share <= 1 ? { share } : { wanted: 'use more than 0% and at most 100%' };
  }
  const bytes = parseSize(text);
  if (bytes === undefined) return { wanted: 'use a size such as 8GiB, or a share such as 25%' };
  if (bytes >= memoryBytesMin) return bytes;
  const min = `at least ${memoryBytesMin / 2 ** 20}MiB`;
  return { wanted: /^[\d.]+$/.test(text) ? `add a unit or %, for ${min}` : `use ${min}` };
}

function parseCacheSize(text: string): ReturnType<typeof parseBytes> {
  const { recordCacheBytesMax: maxBytes } = STORE_LIMITS;
  if ((parseSize(text) ?? 0) > maxBytes) return { wanted: `use at most ${formatSize(maxBytes)}` };
  return parseBytes(text);
}

function parseScrubInterval(text: string): number | Wrong {
  const { scrubCycleMinMs: minMs, scrubCycleMaxMs: maxMs } = STORE_LIMITS;
  const ms = parseDuration(text) ?? 0;
  if (ms >= minMs && ms <= maxMs) return Math.round(ms);
  return { wanted: `use a duration from ${formatDuration(minMs)} to ${formatDuration(maxMs)}` };
}

function parseWarmUp(text: string): number | Wrong {
  const ms = text === '0' ? 0 : parseDuration(text);
  // A step of `kv cluster restart` times out after twice this limit.
  return ms !== undefined && ms <= 300_000
    ? ms
    : { wanted: 'use 0, or a duration such as 20s, up to 5m' };
}

function parseGossipInterval(text: string): number | Wrong {
  const { intervalMinMs, intervalMaxMs } = GOSSIP_LIMITS;
  const ms = parseDuration(text) ?? 0;
  if (ms >= intervalMinMs && ms <= intervalMaxMs) return Math.round(ms);
  return { wanted: `use a duration from ${intervalMinMs}ms to ${intervalMaxMs / 1000}s` };
}
