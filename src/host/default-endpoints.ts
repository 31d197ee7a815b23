import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { badUsage } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { EndpointCluster } from '../core/views/describe-views.js';
import { formatAddress } from '../stdx/address.js';
import type { Variables } from '../stdx/variables.js';
import { devDir, devEndpoints, runningDevState } from './dev-state.js';
import type { HostPort } from './host-port.js';

/**
 * Where a client without an address connects: to the usual address, or to the local cluster if
 * nothing listened there when that cluster started. A node's restart never changes the choice.
 */
export const USUAL_ENDPOINT: HostPort = { host: '127.0.0.1', port: 7400 };

/** Exists in a local cluster's directory once another cluster has appeared at the usual address. */
const RIVAL_FILE = 'rival';

/** Returns the cluster of each of the endpoints that replies. */
type ClustersOf = (endpoints: readonly HostPort[]) => Promise<readonly EndpointCluster[]>;

/** Returns the nodes of the local cluster if it is the default, and otherwise none. */
export function defaultLocalNodes(env: Variables): readonly HostPort[] {
  return runningDevState(env)?.isBesideNode === true ? [] : devEndpoints(env);
}

/** Returns the default endpoints. Call `refuseTwoDefaults` first. */
export function defaultEndpoints(env: Variables): readonly HostPort[] {
  const local = defaultLocalNodes(env);
  return local.length > 0 ? local : [USUAL_ENDPOINT];
}

/** For a local cluster that starts in `dir`: whether it must leave the default to another node. */
export async function startsBesideNode(dir: string, usual = USUAL_ENDPOINT): Promise<boolean> {
  rmSync(join(dir, RIVAL_FILE), { force: true });
  return await listens(usual);
}

/**
 * Refuses to choose if another cluster has appeared at the usual address while the local cluster was
 * the default, because the caller may mean either. That also holds while the newcomer is down.
 * @throws KvError KV_USAGE
 */
export async function refuseTwoDefaults(
  env: Variables,
  clustersOf: ClustersOf,
  usual = USUAL_ENDPOINT,
): Promise<void> {
  const state = runningDevState(env);
  if (state === undefined || state.isBesideNode === true) return;
  const file = join(devDir(undefined, env), RIVAL_FILE);
  const address = formatAddress(usual);
  if (await listens(usual)) {
    // A node or router may have joined the local cluster at its default port.
    const [first, ...local] = await clustersOf([usual, ...devEndpoints(env)]);
    const isOwn =
      first?.address === address && local.some(({ clusterId }) => clusterId === first.clusterId);
    if (isOwn) rmSync(file, { force: true });
    else writeFileSync(file, '');
  }
  if (!existsSync(file)) return;
  throw badUsage(
    `two clusters could be meant: one that has appeared at ${address}, and the local one at ${state.nodes[0]?.listen}; name one, for example in KV_ENDPOINTS, or stop the local one`,
  );
}

/** Only a refusal or a missing route proves that nothing listens. */
function listens(endpoint: HostPort): Promise<boolean> {
  const socket = createConnection({ ...endpoint, timeout: LIMITS.dialMs });
  return new Promise<boolean>((resolve) => {
    socket.on('error', () => resolve(false));
    for (const event of ['connect', 'timeout']) socket.on(event, () => resolve(true));
  }).finally(() => socket.destroy());
}
