import { DEFAULT_RACK } from '../../core/views/locations.js';
import { REDIS_SETTINGS } from '../redis/redis-settings.js';

/** A setting, available as the flag `--NAME`, a variable such as `KV_NODE_NAME`, and a TOML key. */
export interface Setting {
  readonly name: string;
  readonly help: string;
  /** The default shown in `--help`. */
  readonly fallback?: string;
  readonly value: 'text' | 'boolean' | 'list';
  /** The value placeholder shown in `--help`. */
  readonly helpValue?: string;
}

export const INSECURE_SETTING = {
  name: 'insecure',
  value: 'boolean',
  fallback: 'KV_INSECURE',
  help: 'beyond loopback, let anyone read and change everything until the security stage is required',
} as const satisfies Setting;

/** How the process of a node or router reports. */
export const PROCESS_SETTINGS = [
  {
    name: 'ready-file',
    value: 'text',
    helpValue: 'FILE',
    help: 'write the bound addresses to this JSON file once ready',
  },
  {
    name: 'log-level',
    value: 'text',
    helpValue: 'LEVEL',
    fallback: 'info',
    help: 'debug, info, warn or error; reloaded on SIGHUP',
  },
  {
    name: 'log-format',
    value: 'text',
    helpValue: 'FORMAT',
    fallback: 'auto',
    help: 'json, pretty or auto (pretty on a terminal)',
  },
] as const satisfies readonly Setting[];

/** The single source for node flags, environment variables, file keys and their help. */
export const NODE_SETTINGS = [
  {
    name: 'init',
    value: 'boolean',
    help: 'create a cluster, unless the node already belongs to one',
  },
  {
    name: 'join',
    value: 'list',
    helpValue: 'HOST:PORT,..',
    help: 'join the cluster at these client addresses',
  },
  {
    name: 'rejoin',
    value: 'boolean',
    help: 'once removed, wait for a new certificate and join as a new node',
  },
  {
    name: 'restore',
    value: 'text',
    helpValue: 'DIR',
    help: "fill an empty data directory with this node's part of a backup, from a directory or s3://bucket/prefix",
  },
  {
    name: 'backup',
    value: 'text',
    helpValue: 'ID',
    fallback: 'the only one',
    help: 'the backup that --restore reads',
  },
  {
    name: 'initial-nodes',
    value: 'text',
    helpValue: 'N',
    fallback: '1',
    help: 'nodes that must join a new cluster before it accepts writes',
  },
  {
    name: 'name',
    value: 'text',
    helpValue: 'NAME',
    fallback: 'the host name',
    help: 'node name, unique in the cluster',
  },
  {
    name: 'cluster-name',
    value: 'text',
    helpValue: 'NAME',
    fallback: 'kv',
    help: 'name of the cluster that --init creates, or that --join must lead to',
  },
  {
    name: 'data-dir',
    value: 'text',
    helpValue: 'DIR',
    fallback: './kv-data/NAME',
    help: 'data directory, one per node',
  },
  {
    name: 'listen',
    value: 'text',
    helpValue: 'HOST:PORT',
    fallback: '127.0.0.1:7400',
    help: 'client address; port 0 picks free ports',
  },
  {
    name: 'peer-listen',
    value: 'text',
    helpValue: 'HOST:PORT',
    fallback: 'port + 1000',
    help: 'address for peer traffic',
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
    name: 'advertise',
    value: 'text',
    helpValue: 'HOST',
    fallback: 'the host of --listen',
    help: 'host that others use to reach this node',
  },
  {
    name: 'tls-dir',
    value: 'text',
    helpValue: 'DIR',
    fallback: 'DATA-DIR/tls',
    help: 'holds ca.crt, node.crt and node.key, or tls.crt and tls.key',
  },
  INSECURE_SETTING,
  {
    name: 'metrics-access',
    value: 'text',
    helpValue: 'WHO',
    fallback: 'auto',
    help: 'open, certificate or auto (open until TLS is required)',
  },
  {
    name: 'host',
    value: 'text',
    helpValue: 'NAME',
    fallback: 'the host name',
    help: 'machine name; replicas spread across machines',
  },
  {
    name: 'rack',
    value: 'text',
    helpValue: 'NAME',
    fallback: DEFAULT_RACK,
    help: 'rack name; replicas spread across racks',
  },
  {
    name: 'dc',
    value: 'text',
    helpValue: 'NAME',
    fallback: 'dc1',
    help: 'data centre name',
  },
  {
    name: 'vnodes',
    value: 'text',
    helpValue: 'N',
    fallback: '128',
    help: 'number of tokens to take when joining, 1 to 256',
  },
  {
    name: 'disk-reserve',
    value: 'text',
    helpValue: 'SIZE',
    fallback: '512MiB',
    help: 'reject writes when free disk space falls below this; 0 disables; the default is lower on a small volume, and up to 1GiB on a large one',
  },
  {
    name: 'memory',
    value: 'text',
    helpValue: 'SIZE',
    fallback: '50%',
    help: "memory for this node, from 256MiB, or a percentage of the machine's; sizes the caches",
  },
  {
    name: 'cache-size',
    value: 'text',
    helpValue: 'SIZE',
    fallback: '1/16 of --memory',
    help: 'memory for frequently read records, up to 32GiB; 0 disables',
  },
  {
    name: 'max-clients',
    value: 'text',
    helpValue: 'N',
    fallback: 'from --memory and open files',
    help: 'library clients to serve at once; idle ones make room for new ones',
  },
  {
    name: 'hint-space',
    value: 'text',
    helpValue: 'SIZE',
    fallback: '1% of the volume, at least 4GiB',
    help: 'disk space for writes that other nodes missed; overrides the cluster setting',
  },
  {
    name: 's3-endpoint',
    value: 'text',
    helpValue: 'URL',
    fallback: 'KV_S3_ENDPOINT, or AWS',
    help: 'S3 server for backups to s3://',
  },
  {
    name: 's3-addressing',
    value: 'text',
    helpValue: 'STYLE',
    fallback: 'KV_S3_ADDRESSING, or path',
    help: 'path, or virtual to name the bucket in the host',
  },
  {
    name: 'backup-key-file',
    value: 'text',
    helpValue: 'FILE',
    fallback: 'KV_BACKUP_KEY_FILE',
    help: 'encrypt backups with the first key in this file',
  },
  {
    name: 'backup-users',
    value: 'boolean',
    help: 'put users and their password hashes into unencrypted backups too',
  },
  {
    name: 'scrub-interval',
    value: 'text',
    helpValue: 'DURATION',
    fallback: '7d',
    help: 'time in which all records are checked for corruption, 1m to 365d; a longer one reads more slowly',
  },
  {
    name: 'gossip-interval',
    value: 'text',
    helpValue: 'DURATION',
    fallback: '1s',
    help: 'time between heartbeats, 100ms to 5s; the same on all nodes',
  },
  {
    name: 'warm-up',
    value: 'text',
    helpValue: 'DURATION',
    fallback: '20s',
    help: 'longest time that a busy node serves before it lets a rolling restart go on, 0 to 5m',
  },
  {
    name: 'background-threads',
    value: 'text',
    helpValue: 'yield|compete',
    fallback: 'compete',
    help: "whether V8's compiler and LevelDB's compactions yield to requests when cores are scarce",
  },
  {
    name: 'trust',
    value: 'list',
    helpValue: 'clock,copy,init',
    help: "serve without waiting for absent nodes to confirm this machine's clock, a copied data directory, or that --init takes no member's place",
  },
  ...PROCESS_SETTINGS,
] as const satisfies readonly Setting[];

export type NodeSettingName = (typeof NODE_SETTINGS)[number]['name'];

export const NODE_PREFIX = 'KV_NODE_';
export const ROUTER_PREFIX = 'KV_ROUTER_';

/** Returns the environment variable for a setting. */
export function variableOf(name: string, prefix = NODE_PREFIX): string {
  return `${prefix}${name.toUpperCase().replaceAll('-', '_')}`;
}
