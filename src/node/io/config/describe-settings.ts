import { resolve } from 'node:path';
import { readKeyFile } from '../../../host/objects/key-file.js';
import { describeRedis } from '../../../server/redis/redis-settings.js';
import type { RawSettings } from '../../../server/settings/gather-settings.js';
import { NODE_SETTINGS, type NodeSettingName } from '../../../server/settings/node-settings.js';
import { formatAddress } from '../../../stdx/address.js';
import { formatDuration } from '../../../stdx/duration.js';
import { formatSize } from '../../../stdx/size.js';
import { LevelDisk } from '../../../store/io/api.js';
import { readIdentity } from '../../identity/identity-file.js';
import { nodeConfig, requireCertificate, tlsDirOf } from './node-config.js';
import { describeSizes, sizeNode, type DescribedSize, type SizedNode } from './size-node.js';

/** A setting's effective value and source. */
interface DescribedSetting {
  readonly name: NodeSettingName;
  /** Empty if the setting has no value. */
  readonly value: string;
  /** `--listen`, `KV_NODE_LISTEN`, `kv.toml:3`, `default`, or `data directory`. */
  readonly from: string;
}

export interface DescribedSettings {
  readonly settings: readonly DescribedSetting[];
  readonly derived: readonly DescribedSize[];
}

/**
 * Returns the effective value and source of every setting, and the sizes derived from them.
 * @throws KvError KV_CONFIG_INVALID
 */
export async function describeSettings(raw: RawSettings): Promise<DescribedSettings> {
  const config = nodeConfig(raw);
  requireCertificate(config);
  if (config.backupKeyFile !== undefined) await readKeyFile(config.backupKeyFile);
  const sized = await sizeNode(config);
  return describeSized(raw, sized, await readIdentity(new LevelDisk(config.dataDir)));
}

/** Like `describeSettings`, for a running node, whose disk may have stalled. */
export function describeSized(
  raw: RawSettings,
  sized: SizedNode,
  known: { readonly name: string } | undefined,
): DescribedSettings {
  const config = nodeConfig(raw);
  const values: Readonly<Record<NodeSettingName, string>> = {
    init: String(config.init),
    join: config.join.map(formatAddress).join(','),
    rejoin: String(config.rejoin),
    restore: config.restore ?? '',
    backup: config.backup ?? '',
    'backup-users': String(config.backsUpUsers),
    'initial-nodes': String(config.initialNodes ?? (known === undefined ? 1 : '')),
    name: config.name ?? known?.name ?? config.defaultName,
    'cluster-name': config.clusterName ?? (known === undefined ? 'kv' : ''),
    'data-dir': resolve(config.dataDir),
    listen: formatAddress(config.listen),
    'peer-listen': formatAddress(config.peerListen),
    'http-listen': formatAddress(config.httpListen),
    ...describeRedis(config.redis),
    advertise: config.advertise,
    'tls-dir': resolve(tlsDirOf(config)),
    insecure: String(config.isInsecure),
    'metrics-access': config.metricsAccess,
    host: config.host,
    rack: config.rack,
    dc: config.dc,
    vnodes: String(config.vnodes),
    'disk-reserve': formatSize(sized.sizes.diskReserveBytes),
    memory: formatSize(sized.sizes.memoryBytes),
    'cache-size': formatSize(sized.sizes.cacheBytes),
    'max-clients': String(sized.sizes.maxClients),
    'hint-space': formatSize(sized.sizes.hintBytes),
    's3-endpoint': config.s3Endpoint ?? '',
    's3-addressing': config.s3Addressing ?? 'path',
    'backup-key-file': config.backupKeyFile === undefined ? '' : resolve(config.backupKeyFile),
    'scrub-interval': formatDuration(config.scrubCycleMs),
    'gossip-interval': `${config.gossipIntervalMs / 1000}s`,
    'warm-up': `${config.warmUpMs / 1000}s`,
    'background-threads': config.backgroundThreads,
    trust: config.trust.join(','),
    'ready-file': config.readyFile === undefined ? '' : resolve(config.readyFile),
    'log-level': config.logLevel,
    'log-format': config.logFormat,
  };
  const settings = NODE_SETTINGS.map(({ name }) => {
    const isStored = name === 'name' && config.name === undefined && known !== undefined;
    const from = raw[name]?.origin ?? (isStored ? 'data directory' : 'default');
    return { name, value: values[name], from };
  });
  return { settings, derived: describeSizes(sized) };
}
