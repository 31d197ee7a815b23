import { accessSync, constants, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { asKvError, KvError } from '../../core/errors.js';
import type { NodeAddresses } from '../../core/metadata/cluster-metadata.js';
import type { HostPort } from '../../host/host-port.js';
import type { NodeConfig } from '../../node/io/config/node-config.js';
import type { KvNode } from '../../node/node.js';
import { formatAddress } from '../../stdx/address.js';

/** The contents of the ready file: the node's identity and bound addresses. */
export interface ReadyFacts {
  readonly name: string;
  readonly nodeId: string;
  readonly clusterId: string;
  readonly pid: number;
  readonly listen: string;
  readonly peer: string;
  readonly http: string;
  /** Only with `--redis-listen`. */
  readonly redis?: string | undefined;
  readonly dataDir: string;
}

/** Other nodes do not learn the Redis address. */
type BoundAddresses = NodeAddresses & { readonly redis: HostPort | undefined };

/** Collects the ready file's contents for the node in this process. */
export function readyFacts(
  config: NodeConfig,
  addresses: BoundAddresses,
  node: KvNode,
): ReadyFacts {
  const at = (listen: HostPort, port: number): string => formatAddress({ host: listen.host, port });
  return {
    name: node.name,
    nodeId: node.nodeId,
    clusterId: node.clusterId(),
    pid: process.pid,
    listen: at(config.listen, addresses.clientPort),
    peer: at(config.peerListen, addresses.peerPort),
    http: at(config.httpListen, addresses.httpPort),
    redis: addresses.redis && formatAddress(addresses.redis),
    dataDir: config.dataDir,
  };
}

/**
 * Deletes a stale ready file and checks that a new one can be written, so that the command cannot
 * fail on it after creating a cluster. Call it only after binding the ports, or an accidental
 * second start would delete the running node's file.
 * @throws KvError KV_CONFIG_INVALID
 */
export function clearReadyFile(file: string | undefined): void {
  if (file === undefined) return;
  try {
    accessSync(dirname(file), constants.W_OK);
    rmSync(file, { force: true });
  } catch (error) {
    throw unwritable(file, error);
  }
}

function unwritable(file: string, cause: unknown): KvError {
  const reason = asKvError(cause).message;
  return new KvError('KV_CONFIG_INVALID', `cannot write --ready-file ${file}: ${reason}`, {
    cause,
  });
}

/**
 * Writes the ready file atomically, because watchers read it as soon as it appears.
 * @throws KvError KV_CONFIG_INVALID
 */
export function writeReadyFile(file: string, ready: Pick<ReadyFacts, 'pid'>): void {
  const temporary = `${file}.${ready.pid}`;
  try {
    writeFileSync(temporary, `${JSON.stringify(ready, null, 2)}\n`);
    renameSync(temporary, file);
  } catch (error) {
    throw unwritable(file, error);
  }
}
