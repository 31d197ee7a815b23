import { KvError } from '../core/errors.js';
import type { NodeDescriptor } from '../core/metadata/cluster-metadata.js';
import type { NodeEnv } from '../env/env.js';
import { writeIdentity } from './identity/identity-file.js';
import { initCluster } from './metadata/init-cluster.js';
import { joinCluster } from './metadata/join-cluster.js';
import type { LogService } from './metadata/metadata-service.js';
import type { NodeIntent, OpenedDirectory } from './open-directory.js';

/** Timeout for one join attempt, across all seeds. */
const JOIN_MS = 30_000;
/** How often a joining node retries while ring changes are blocked. */
const TURN_LOOK_MS = 2_000;
const DEFAULT_CLUSTER_NAME = 'kv';

export interface Entering {
  readonly env: NodeEnv;
  readonly directory: OpenedDirectory;
  readonly metadata: LogService;
  readonly intent: NodeIntent;
  readonly descriptor: NodeDescriptor;
  readonly vnodes: number;
  readonly initialNodes: number | undefined;
}

/**
 * Creates or joins a cluster, unless this node is already a member, and returns the cluster id.
 * @throws KvError from `initCluster` or `joinCluster`
 */
export async function enterCluster(entering: Entering): Promise<string> {
  const { env, directory, metadata, intent } = entering;
  const { plan } = directory;
  if (plan.kind === 'init') return await begin(entering);
  if (plan.kind === 'join') return await join(entering);
  const { name, clusterId } = plan.identity;
  const cluster = `cluster ${metadata.current()?.metadata.clusterName ?? ''} (${clusterId})`;
  if (plan.ignored === 'join')
    env.log.info(`restarting ${name} in ${cluster}: --join is only used to find peers`);
  else if (plan.ignored === 'init')
    env.log.info(`restarting ${name} in ${cluster}: --init is ignored`);
  else if (intent.kind === 'init') env.log.info(`resuming the interrupted creation of ${cluster}`);
  return clusterId;
}

async function begin({
  env,
  directory,
  metadata,
  intent,
  descriptor,
  vnodes,
  initialNodes,
}: Entering): Promise<string> {
  if (intent.kind !== 'init') throw new KvError('KV_INTERNAL', 'only --init creates a cluster');
  const { clusterName = DEFAULT_CLUSTER_NAME, settings } = intent;
  const stage = (env.tls?.generation() ?? 0) > 0 ? 'required' : undefined;
  const cluster = { clusterName, settings, descriptor, vnodes, stage, initialNodes } as const;
  const view = await initCluster(metadata, cluster, env.random);
  const { clusterId } = view.metadata;
  // Epoch 1 must be durable first, because a directory with an identity is never initialised again.
  await writeIdentity(directory.disk, {
    clusterId,
    nodeId: directory.nodeId,
    name: directory.name,
  });
  return clusterId;
}

/**
 * Joins the cluster. While older releases run a plan they stage no join, and a plan can take days,
 * so this waits without a limit.
 */
async function join(entering: Entering): Promise<string> {
  const { clock, log } = entering.env;
  let told = '';
  for (;;) {
    try {
      return await joinNow(entering);
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'KV_PLAN_REFUSED') throw error;
      if (error.message !== told) log.warn(`waiting to join: ${error.message}`);
      told = error.message;
      await new Promise<void>((resolve) => {
        clock.after(TURN_LOOK_MS, resolve);
      });
    }
  }
}

/** Tries each seed in order. Any member can admit this node. */
async function joinNow({ env, metadata, intent, descriptor, vnodes }: Entering): Promise<string> {
  if (intent.kind !== 'join')
    throw new KvError('KV_INTERNAL', 'a node that has not joined needs --join');
  let last = new KvError('KV_UNREACHABLE', 'no --join address leads to a cluster member');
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
      // This link's hello carried no cluster id. The next link sends an updated hello.
      link.close();
    }
  }
  throw last;
}
