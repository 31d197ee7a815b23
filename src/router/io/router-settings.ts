import { KvError } from '../../core/errors.js';
import { lacksCertificate } from '../../core/security/open-ports.js';
import type { HostPort } from '../../host/host-port.js';
import { machineCores } from '../../host/machine-limits.js';
import { REDIS_SETTINGS, redisConfig } from '../../server/redis/redis-settings.js';
import {
  gather,
  type GivenSetting,
  type RawSettings,
  type SettingsSchema,
  type SettingSources,
} from '../../server/settings/gather-settings.js';
import {
  INSECURE_SETTING,
  PROCESS_SETTINGS,
  ROUTER_PREFIX,
  type Setting,
} from '../../server/settings/node-settings.js';
import {
  DEFAULT_LISTEN,
  guardedPorts,
  httpListenOf,
  type ServerConfig,
} from '../../server/settings/server-config.js';
import {
  isWrong,
  oneOf,
  parseSetting,
  wholeNumber,
  type Wrong,
} from '../../server/settings/setting-values.js';
import { parseDuration } from '../../stdx/duration.js';
import { ROUTER_LIMITS } from '../router-limits.js';

/** The validated configuration of `kv router`. Workers receive it as JSON. */
export interface RouterConfig extends ServerConfig {
  readonly clusterId: string | undefined;
  readonly dc: string | undefined;
  readonly rack: string | undefined;
  readonly direct: boolean;
  readonly workers: number;
  readonly drainDelayMs: number;
}

const WORKERS_MAX = 64;
const DRAIN_DELAY_MAX_MS = 300_000;

/** The single source for a router's flags, environment variables, file keys and their help. */
const ROUTER_SETTINGS = [
  {
    name: 'join',
    value: 'list',
    helpValue: 'HOST:PORT,..',
    help: 'client addresses of some nodes; required',
  },
  {
    name: 'listen',
    value: 'text',
    helpValue: 'HOST:PORT',
    fallback: '127.0.0.1:7400',
    help: 'client address; port 0 picks free ports',
  },
  {
    name: 'http-listen',
    value: 'text',
    helpValue: 'HOST:PORT',
    fallback: 'port + 2000',
    help: '/metrics, /livez and /readyz',
  },
  ...REDIS_SETTINGS,
  {
    name: 'workers',
    value: 'text',
    helpValue: 'N',
    fallback: '1',
    help: 'processes that share the ports, 1 to 64, or auto for one per core',
  },
  {
    name: 'tls-dir',
    value: 'text',
    helpValue: 'DIR',
    help: "holds the router's certificate, its key and ca.crt",
  },
  INSECURE_SETTING,
  {
    name: 'cluster-id',
    value: 'text',
    helpValue: 'ID',
    fallback: 'that of --join',
    help: 'serve only this cluster',
  },
  {
    name: 'dc',
    value: 'text',
    helpValue: 'NAME',
    fallback: 'that of --rack, or of the first node to reply',
    help: 'data centre to prefer, and to count for local- levels',
  },
  {
    name: 'rack',
    value: 'text',
    helpValue: 'NAME',
    help: "this router's rack or zone; reads prefer a replica there",
  },
  {
    name: 'direct',
    value: 'text',
    helpValue: 'on|off',
    fallback: 'on',
    help: "ask a key's replicas directly where that needs no coordinator",
  },
  {
    name: 'drain-delay',
    value: 'text',
    helpValue: 'DURATION',
    fallback: '5s',
    help: 'keep serving this long after SIGTERM, while health checks fail',
  },
  ...PROCESS_SETTINGS,
] as const satisfies readonly Setting[];

type Name = (typeof ROUTER_SETTINGS)[number]['name'];

interface OwnSettings {
  readonly workers?: GivenSetting<number>;
  readonly 'cluster-id'?: GivenSetting<string>;
  readonly direct?: GivenSetting<string>;
  readonly 'drain-delay'?: GivenSetting<number>;
}

export const ROUTER_SCHEMA: SettingsSchema<Name> = {
  settings: ROUTER_SETTINGS,
  prefix: ROUTER_PREFIX,
  parse: (name, text) => {
    if (name === 'workers') return parseWorkers(text);
    if (name === 'cluster-id') return parseClusterId(text);
    if (name === 'direct') return oneOf(['on', 'off'] as const)(text);
    return name === 'drain-delay' ? parseDrainDelay(text) : parseSetting(name, text);
  },
};

/** Merges a router's settings, and fills in the defaults. @throws KvError KV_CONFIG_INVALID */
export function routerConfig(sources: SettingSources): RouterConfig {
  // Each value came from its setting's parser, but TypeScript cannot track that.
  const raw = gather(ROUTER_SCHEMA, sources) as RawSettings & OwnSettings;
  const join: readonly HostPort[] = raw.join?.value ?? [];
  if (join.length === 0)
    throw new KvError(
      'KV_CONFIG_INVALID',
      'a router needs a cluster: set --join to the client address of at least one node',
    );
  const config: RouterConfig = {
    join,
    listen: raw.listen?.value ?? DEFAULT_LISTEN,
    httpListen: httpListenOf(raw),
    redis: redisConfig(raw),
    workers: raw.workers?.value ?? 1,
    tlsDir: raw['tls-dir']?.value,
    isInsecure: raw.insecure?.value ?? false,
    clusterId: raw['cluster-id']?.value,
    dc: raw.dc?.value,
    rack: raw.rack?.value,
    direct: raw.direct?.value !== 'off',
    drainDelayMs: raw['drain-delay']?.value ?? ROUTER_LIMITS.drainDelayMs,
    readyFile: raw['ready-file']?.value,
    logLevel: raw['log-level']?.value ?? 'info',
    logFormat: raw['log-format']?.value ?? 'auto',
  };
  const guarded = guardedPorts(config);
  if (guarded.length === 0 || config.tlsDir !== undefined) return config;
  const install = 'give the router a certificate with --tls-dir';
  throw lacksCertificate(guarded, { kind: 'router', install });
}

function parseWorkers(text: string): number | Wrong {
  if (text === 'auto') return Math.min(WORKERS_MAX, machineCores());
  const count = wholeNumber(1, WORKERS_MAX)(text);
  return isWrong(count) ? { wanted: `${count.wanted}, or auto` } : count;
}

function parseClusterId(text: string): string | Wrong {
  if (/^[0-9a-f]{16}$/i.test(text)) return text.toLowerCase();
  return { wanted: "use the cluster's id of 16 hexadecimal digits, not its name" };
}

function parseDrainDelay(text: string): number | Wrong {
  const ms = text === '0' ? 0 : (parseDuration(text) ?? -1);
  if (ms >= 0 && ms <= DRAIN_DELAY_MAX_MS) return Math.round(ms);
  return { wanted: 'use a duration from 0s to 5m' };
}
