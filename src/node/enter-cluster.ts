import { KvError } from '../core/errors.js';
import type { NodeDescriptor } from '../core/metadata/cluster-metadata.js';
import type { NodeEnv } from '../env/env.js';
import { writeIdentity } from './identity/identity-file.js';
import { initCluster } from './metadata/init-cluster.js';
import { joinCluster } from './metadata/join-cluster.js';
import type { LogService } from './metadata/metadata-service.js';
import type { NodeIntent, OpenedDirectory } from './open-directory.js';

/** How long a new node tries to become a member, over all the seeds it was given. */
const JOIN_MS = 30_000;
/** How long it waits for what keeps the cluster from changing its ring, as another plan does, and how often it asks. */
const TURN_MS = 3_600_000;
const TURN_LOOK_MS = 2_000;
/** Of a cluster that nobody named. */
const DEFAULT_CLUSTER_NAME = 'kv';

export interface Entering {
  readonly env: NodeEnv;
  readonly directory: OpenedDirectory;
  readonly metadata: LogService;
  readonly intent: NodeIntent;
  readonly descriptor: NodeDescriptor;
  readonly vnodes: number;
}

/**
 * Begins a cluster, enters one, or finds that this node is a member already; gives the cluster's id.
 * @throws KvError what `initCluster` and `joinCluster` refuse with
 */
export async function enterCluster(entering: Entering): Promise<string> {
  const { env, directory, metadata, intent } = entering;
  const { plan } = directory;
  if (plan.kind === 'init') return await begin(entering);
  if (plan.kind === 'join') return await join(entering);
  const { name, clusterId } = plan.identity;
  const cluster = `cluster ${metadata.current()?.metadata.clusterName ?? ''} (${clusterId})`;
  if (plan.ignored === 'join')
    env.log.info(`restart of ${name} in ${cluster}: --join only helps it to find the others`);
  else if (plan.ignored === 'init')
    env.log.info(`restart of ${name} in ${cluster}: --init begins no other one`);
  else if (intent.kind === 'init')
    env.log.info(`${cluster} was begun by an earlier start that was cut off; it goes on now`);
  return clusterId;
}

async function begin({
  env,
  directory,
  metadata,
  intent,
  descriptor,
  vnodes,
}: Entering): Promise<string> {
  if (intent.kind !== 'init') throw new KvError('KV_INTERNAL', 'only --init begins a cluster');
  const { clusterName = DEFAULT_CLUSTER_NAME, settings } = intent;
  const cluster = { clusterName, settings, descriptor, vnodes };
  const view = await initCluster(metadata, cluster, env.random);
  const { clusterId } = view.metadata;
  // Not before epoch 1 is durable: a directory with an identity is never initialized again.
  await writeIdentity(directory.disk, {
    clusterId,
    nodeId: directory.nodeId,
    name: directory.name,
  });
  return clusterId;
}

/** There is one plan at a time: a node that comes while one runs waits for its turn, and need not be started again. */
async function join(entering: Entering): Promise<string> {
  const { clock, log } = entering.env;
  const endMs = clock.monotonicMs() + TURN_MS;
  let told = '';
  for (;;) {
    try {
      return await joinNow(entering);
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'KV_PLAN_REFUSED') throw error;
      if (clock.monotonicMs() > endMs) throw error;
      if (error.message !== told) log.warn(`waits to join: ${error.message}`);
      told = error.message;
      await new Promise<void>((resolve) => {
        clock.after(TURN_LOOK_MS, resolve);
      });
    }
  }
}

/** Asks one seed after the other; each is a member that can let this node in. */
async function joinNow({ env, metadata, intent, descriptor, vnodes }: Entering): Promise<string> {
  if (intent.kind !== 'join')
    throw new KvError('KV_INTERNAL', 'a node that has not joined needs --join');
  let last = new KvError('KV_UNREACHABLE', 'no address of --join says where the members are');
  for (const seed of intent.seeds) {
    const link = env.transport.link(seed);
    const remainingMs = JOIN_MS / intent.seeds.length;
    const request = { descriptor, vnodes, clusterId: intent.clusterId, link, remainingMs };
    try {
      await joinCluster(metadata, request, env);
      return intent.clusterId;
    } catch (error) {
      if (!(error instanceof KvError) || !error.row.retryable) throw error;
      last = error;
    } finally {
      // Its hello said that this node belongs to nothing; the next one says more.
      link.close();
    }
  }
  throw last;
}
