import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { KvError } from '../../../core/errors.js';
import { GOSSIP_LIMITS } from '../../../core/gossip-limits.js';
import { isStrictName } from '../../../core/metadata/names.js';
import { lacksCertificate } from '../../../core/security/open-ports.js';
import { STORE_LIMITS } from '../../../core/store-limits.js';
import { DEFAULT_RACK } from '../../../core/views/locations.js';
import type { BackupAccess } from '../../../host/backup/backup-target.js';
import { isWildcard, type HostPort } from '../../../host/host-port.js';
import { redisConfig } from '../../../server/redis/redis-settings.js';
import type { RawSettings } from '../../../server/settings/gather-settings.js';
import {
  DEFAULT_LISTEN,
  guardedPorts,
  httpListenOf,
  offsetListen,
  type ServerConfig,
} from '../../../server/settings/server-config.js';
import type { SettingValue } from '../../../server/settings/setting-values.js';
import { IDENTITY_FILE } from '../../identity/identity-file.js';

/** The validated configuration of `kv node start`. */
export interface NodeConfig extends ServerConfig, BackupAccess {
  readonly init: boolean;
  readonly rejoin: boolean;
  /** The directory or bucket that fills an empty data directory, and the id of the backup in it. */
  readonly restore: string | undefined;
  readonly backup: string | undefined;
  readonly backsUpUsers: boolean;
  /** If undefined, a cluster keeps the number that it has, and a new one waits for no node. */
  readonly initialNodes: number | undefined;
  /** If undefined, the name stored in the data directory is used. */
  readonly name: string | undefined;
  /** Used for a new node without an explicit name. */
  readonly defaultName: string;
  /**
   * If undefined, a new cluster gets the default name and an existing cluster may have any name.
   */
  readonly clusterName: string | undefined;
  readonly dataDir: string;
  readonly peerListen: HostPort;
  /** The host that peers and clients use to reach this node. */
  readonly advertise: string;
  readonly metricsAccess: 'auto' | 'open' | 'certificate';
  readonly host: string;
  readonly rack: string;
  readonly dc: string;
  readonly vnodes: number;
  readonly diskReserveBytes: number;
  /** If not, a small volume lowers the reserve. */
  readonly isDiskReserveSet: boolean;
  /** Bytes, or a share of the machine's memory. If undefined, `nodeSizes` chooses. */
  readonly memory: SettingValue<'memory'> | undefined;
  /** The record cache. If undefined, it follows the memory. */
  readonly cacheBytes: number | undefined;
  /** If undefined, these follow the machine. */
  readonly maxClients: number | undefined;
  readonly hintBytes: number | undefined;
  readonly isHintSpaceSet: boolean;
  readonly scrubCycleMs: number;
  readonly gossipIntervalMs: number;
  /** The longest time for which a busy node delays its ready file after a start. */
  readonly warmUpMs: number;
  readonly backgroundThreads: 'yield' | 'compete';
  readonly trust: readonly ('clock' | 'copy' | 'init')[];
}

const PEER_OFFSET = 1000;
const WARM_UP_MS = 20_000;

/**
 * Fills in defaults, some of which depend on other settings.
 * @throws KvError KV_CONFIG_INVALID if settings conflict
 */
export function nodeConfig(raw: RawSettings): NodeConfig {
  const name = raw.name?.value;
  const defaultName = hostLabel();
  const listen = raw.listen?.value ?? DEFAULT_LISTEN;
  const rejoin = raw.rejoin?.value ?? false;
  if (rejoin && (raw.join?.value[0] === undefined || raw['tls-dir'] === undefined))
    throw invalid('--rejoin needs --join, and a --tls-dir outside the data directory');
  if (raw.backup !== undefined && raw.restore === undefined)
    throw invalid('--backup needs --restore with the directory or bucket of that backup');
  return {
    rejoin,
    restore: raw.restore?.value,
    backup: raw.backup?.value,
    backsUpUsers: raw['backup-users']?.value ?? false,
    init: raw.init?.value ?? false,
    join: raw.join?.value ?? [],
    initialNodes: raw['initial-nodes']?.value,
    name,
    defaultName,
    clusterName: raw['cluster-name']?.value,
    dataDir: namedTilde(raw) ?? raw['data-dir']?.value ?? `./kv-data/${name ?? defaultName}`,
    listen,
    peerListen: raw['peer-listen']?.value ?? offsetListen(listen, PEER_OFFSET, 'peer-listen'),
    httpListen: httpListenOf(raw),
    redis: redisConfig(raw),
    advertise: raw.advertise?.value ?? defaultAdvertise(listen),
    tlsDir: raw['tls-dir']?.value,
    isInsecure: raw.insecure?.value ?? false,
    metricsAccess: raw['metrics-access']?.value ?? 'auto',
    host: raw.host?.value ?? defaultName,
    rack: raw.rack?.value ?? DEFAULT_RACK,
    dc: raw.dc?.value ?? 'dc1',
    vnodes: raw.vnodes?.value ?? 128,
    diskReserveBytes: raw['disk-reserve']?.value ?? STORE_LIMITS.diskReserveBytes,
    isDiskReserveSet: raw['disk-reserve'] !== undefined,
    memory: raw.memory?.value,
    cacheBytes: raw['cache-size']?.value,
    maxClients: raw['max-clients']?.value,
    hintBytes: raw['hint-space']?.value,
    isHintSpaceSet: raw['hint-space'] !== undefined,
    s3Endpoint: raw['s3-endpoint']?.value,
    s3Addressing: raw['s3-addressing']?.value,
    backupKeyFile: raw['backup-key-file']?.value,
    warmUpMs: raw['warm-up']?.value ?? WARM_UP_MS,
    backgroundThreads: raw['background-threads']?.value ?? 'compete',
    trust: raw.trust?.value ?? [],
    scrubCycleMs: raw['scrub-interval']?.value ?? STORE_LIMITS.scrubCycleMs,
    gossipIntervalMs: raw['gossip-interval']?.value ?? GOSSIP_LIMITS.intervalMs,
    readyFile: raw['ready-file']?.value,
    logLevel: raw['log-level']?.value ?? 'info',
    logFormat: raw['log-format']?.value ?? 'auto',
  };
}

/** The default lets a running node find certificates without a restart. */
export function tlsDirOf({ tlsDir, dataDir }: NodeConfig): string {
  return tlsDir ?? join(dataDir, 'tls');
}

/**
 * Refuses guarded listeners without a certificate, before anything is opened. The files are
 * checked later, when they are loaded, and an empty `--tls-dir` is refused then.
 * @throws KvError KV_CONFIG_INVALID
 */
export function requireCertificate(config: NodeConfig): void {
  const guarded = guardedPorts(config);
  const dir = tlsDirOf(config);
  if (guarded.length === 0 || config.tlsDir !== undefined || existsSync(join(dir, 'ca.crt')))
    return;
  const install = `install a certificate in ${dir}, or pass --tls-dir`;
  throw lacksCertificate(guarded, { kind: 'node', install });
}

/**
 * Returns the literal `./~/..` directory if it holds this node's data, because release 0.1.0 did
 * not expand `~`. Returns undefined if `~` means the home directory.
 */
export function namedTilde(raw: RawSettings): string | undefined {
  const given = raw['data-dir'];
  if (given?.text.startsWith('~') !== true) return undefined;
  const hasNode = (dir: string): boolean => existsSync(join(dir, IDENTITY_FILE));
  const named = `./${given.text}`;
  return !hasNode(given.value) && hasNode(named) ? named : undefined;
}

function hostLabel(): string {
  const label = hostname().split('.')[0] ?? '';
  return isStrictName(label) ? label : 'n1';
}

function defaultAdvertise(listen: HostPort): string {
  if (!isWildcard(listen.host)) return listen.host;
  throw invalid(
    `--listen ${listen.host} binds all interfaces: set --advertise HOST to an address that others can reach`,
  );
}

function invalid(message: string): KvError {
  return new KvError('KV_CONFIG_INVALID', message);
}
