import { LIMITS } from '../../core/limits.js';
import { isStrictName } from '../../core/metadata/names.js';
import { DEFAULT_REDIS_NAMESPACE } from '../../core/redis-databases.js';
import { parseAddress, type HostPort } from '../../host/host-port.js';
import { LISTENER_LIMITS } from '../../redis/listener-limits.js';
import type { RedisSettings } from '../../redis/server/listener.js';
import { formatAddress } from '../../stdx/address.js';
import { parseDuration } from '../../stdx/duration.js';

/** The `--redis-` settings of a node or router. */
export interface RedisConfig extends RedisSettings {
  /** Undefined if the Redis protocol is off. */
  readonly listen: HostPort | undefined;
}

/** The settings that were given. */
interface GivenSettings {
  readonly 'redis-listen'?: { readonly value: HostPort | 'off' };
  readonly 'redis-namespace'?: { readonly value: string };
  readonly 'redis-timeout'?: { readonly value: number };
  readonly 'redis-unordered'?: { readonly value: boolean };
}

const TIMEOUT_MS = { min: 100, max: 20_000 };
/** Leaves room for the `-15` of the last database. */
const STEM_LENGTH = LIMITS.nodeNameLength - 3;

export const REDIS_SETTINGS = [
  {
    name: 'redis-listen',
    value: 'text',
    helpValue: 'HOST:PORT',
    fallback: 'off',
    help: 'address for Redis clients, such as 127.0.0.1:6379',
  },
  {
    name: 'redis-namespace',
    value: 'text',
    helpValue: 'NAME',
    fallback: DEFAULT_REDIS_NAMESPACE,
    help: 'namespace of Redis database 0; database N is NAME-N',
  },
  {
    name: 'redis-timeout',
    value: 'text',
    helpValue: 'DURATION',
    fallback: '2.5s',
    help: "time for one Redis command, 100ms to 20s; keep it below the clients' timeout",
  },
  {
    name: 'redis-unordered',
    value: 'boolean',
    help: 'speed up Redis pipelines by keeping their order only within each hash tag',
  },
] as const;

/** The parsers of the settings that take a value. */
export const REDIS_PARSERS = {
  'redis-listen': (text: string): HostPort | 'off' | { readonly wanted: string } => {
    const address = text === 'off' ? text : parseAddress(text);
    if (address === 'off' || 'port' in address) return address;
    return { wanted: 'use HOST:PORT, such as 127.0.0.1:6379, or off' };
  },
  'redis-namespace': (text: string): string | { readonly wanted: string } => {
    if (isStrictName(text) && text.length <= STEM_LENGTH) return text;
    const characters = `1 to ${STEM_LENGTH} characters from A-Z a-z 0-9 . _ -`;
    return { wanted: `use ${characters}, starting with a letter or digit` };
  },
  'redis-timeout': (text: string): number | { readonly wanted: string } => {
    const ms = parseDuration(text) ?? 0;
    if (ms >= TIMEOUT_MS.min && ms <= TIMEOUT_MS.max) return Math.round(ms);
    return { wanted: `use a duration from ${TIMEOUT_MS.min}ms to ${TIMEOUT_MS.max / 1000}s` };
  },
};

/** Fills in the defaults. */
export function redisConfig(given: GivenSettings): RedisConfig {
  const listen = given['redis-listen']?.value ?? 'off';
  return {
    listen: listen === 'off' ? undefined : listen,
    namespace: given['redis-namespace']?.value ?? DEFAULT_REDIS_NAMESPACE,
    timeoutMs: given['redis-timeout']?.value ?? LISTENER_LIMITS.timeoutMs,
    isUnordered: given['redis-unordered']?.value ?? false,
  };
}

/** Returns the value of each setting as a user would write it. */
export function describeRedis(config: RedisConfig): Record<keyof GivenSettings, string> {
  return {
    'redis-listen': config.listen === undefined ? 'off' : formatAddress(config.listen),
    'redis-namespace': config.namespace,
    'redis-timeout': `${config.timeoutMs / 1000}s`,
    'redis-unordered': String(config.isUnordered),
  };
}
