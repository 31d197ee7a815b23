import { KvError } from '../../core/errors.js';
import { isLoopback, parsePort, type HostPort } from '../../host/host-port.js';
import { formatAddress } from '../../stdx/address.js';
import type { RedisConfig } from '../redis/redis-settings.js';
import type { RawSettings } from './gather-settings.js';
import type { NodeSettingName } from './node-settings.js';
import type { LogLevel } from './setting-values.js';

/** The validated settings that nodes and routers share. */
export interface ServerConfig {
  readonly join: readonly HostPort[];
  readonly listen: HostPort;
  readonly httpListen: HostPort;
  readonly redis: RedisConfig;
  /** If undefined, a node looks in its data directory; see `tlsDirOf`. */
  readonly tlsDir: string | undefined;
  readonly isInsecure: boolean;
  readonly readyFile: string | undefined;
  readonly logLevel: LogLevel;
  readonly logFormat: 'auto' | 'json' | 'pretty';
}

const HTTP_OFFSET = 2000;
export const DEFAULT_LISTEN: HostPort = { host: '127.0.0.1', port: 7400 };

/** The listeners that give access to the data. The HTTP port shows no keys or values, and changes nothing. */
type DataPorts = Pick<ServerConfig, 'listen' | 'redis'> & { readonly peerListen?: HostPort };

/** Lists the listeners at which other machines can reach the data. */
export function exposedPorts({ listen, peerListen, redis }: DataPorts): readonly string[] {
  const exposed = [listen, peerListen, redis.listen].flatMap((one) =>
    one === undefined || isLoopback(one.host) ? [] : formatAddress(one),
  );
  return [...new Set(exposed)];
}

/** Lists the listeners that must never serve a caller without a login. */
export function guardedPorts(config: ServerConfig & DataPorts): readonly string[] {
  return config.isInsecure ? [] : exposedPorts(config);
}

/** Returns the address of `/metrics` and the probes. @throws KvError KV_CONFIG_INVALID */
export function httpListenOf(raw: Pick<RawSettings, 'listen' | 'http-listen'>): HostPort {
  const listen = raw.listen?.value ?? DEFAULT_LISTEN;
  return raw['http-listen']?.value ?? offsetListen(listen, HTTP_OFFSET, 'http-listen');
}

/**
 * Derives another listener's address from the client address. Port 0 gives all three listeners free
 * ports.
 */
export function offsetListen(listen: HostPort, by: number, name: NodeSettingName): HostPort {
  if (listen.port === 0) return listen;
  const port = parsePort(String(listen.port + by));
  if (port === undefined)
    throw new KvError(
      'KV_CONFIG_INVALID',
      `--listen ${listen.port} leaves no port for --${name} (+${by}): set --${name} too`,
    );
  return { host: listen.host, port };
}
