import { KvError } from '../../core/errors.js';
import type { NodeDescriptor } from '../../core/metadata/cluster-metadata.js';
import { pause } from '../../env/pause.js';
import type { PeerAddress } from '../../env/transport.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import { writeIdentity } from '../identity/identity-file.js';
import { initCluster } from '../metadata/init-cluster.js';
import { joinCluster } from '../metadata/join-cluster.js';
import type { LogService } from '../metadata/metadata-service.js';
import type { NodeIntent, OpenedDirectory } from './open-directory.js';

/** Timeout for one join attempt, across all seeds. */
const JOIN_MS = 30_000;
/** The least time for one seed, which may have to choose tokens and send a large snapshot. */
const SEED_MS = 5_000;
/** How often the log repeats that the voters have no majority. */
const REMIND_MS = 60_000;
/** How often a joining node retries while ring changes are blocked. */
const JOIN_RETRY_MS = 2_000;
const DEFAULT_CLUSTER_NAME = 'kv';

export interface EnterParts {
  readonly env: MeasuredEnv;
  readonly directory: OpenedDirectory;
  readonly metadata: LogService;
  readonly intent: NodeIntent;
  readonly descriptor: NodeDescriptor;
  readonly vnodes: number;
  readonly initialNodes: number | undefined;
  readonly onWaiting: ((why: KvError) => void) | undefined;
}

/**
 * Creates or joins a cluster, unless this node is already a member, and returns the cluster id.
 * @throws KvError from `initCluster` or `joinCluster`
 */
export async function enterCluster(parts: EnterParts): Promise<string> {
  const { env, directory, metadata, intent } = parts;
  const { plan } = directory;
  if (plan.kind === 'init') return await createCluster(parts);
  if (plan.kind === 'join') return await joinWhenAdmitted(parts);
  const { name, clusterId } = plan.identity;
  const cluster = `cluster ${metadata.current()?.metadata.clusterName ?? ''} (${clusterId})`;
  if (plan.ignored === 'join')
    env.log.info(`restarting ${name} in ${cluster}: --join is only used to find peers`);
  else if (plan.ignored === 'init')
    env.log.info(`restarting ${name} in ${cluster}: --init is ignored`);
  else if (intent.kind === 'init') env.log.info(`resuming the interrupted creation of ${cluster}`);
  return clusterId;
}

async function createCluster({
  env,
  directory,
  metadata,
  intent,
  descriptor,
  vnodes,
  initialNodes,
}: EnterParts): Promise<string> {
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
 * Joins the cluster. It retries without a time limit in three cases: the members cannot stage a
 * join now, a silent member has this node's name, or the voters have no majority.
 */
async function joinWhenAdmitted(parts: EnterParts): Promise<string> {
  const { clock, log } = parts.env;
  const { intent, descriptor } = parts;
  if (intent.kind !== 'join')
    throw new KvError('KV_INTERNAL', 'a node that has not joined needs --join');
  const { host, peerPort } = descriptor.addresses;
  // The members may still list this address, for the node that this one replaces.
  const others = intent.seeds.filter((seed) => seed.host !== host || seed.port !== peerPort);
  const cluster = { clusterId: intent.clusterId, seeds: others.slice(0, JOIN_MS / SEED_MS) };
  let logged = '';
  let remindAtMs = -Infinity;
  for (;;) {
    // Note whether any seed lacked a voter majority. A round throws only the last seed's error,
    // which is often a mere timeout.
    const round = { lacksVoters: false };
    const onRetry = ({ code, message }: KvError): void => {
      if (code !== 'KV_NO_VOTER_MAJORITY') return;
      round.lacksVoters = true;
      if (clock.monotonicMs() < remindAtMs) return;
      remindAtMs = clock.monotonicMs() + REMIND_MS;
      log.warn(`waiting to join: ${message}`);
    };
    try {
      return await joinThroughSeeds(parts, cluster, onRetry);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (error.code === 'KV_PLAN_REFUSED') {
        if (error.message !== logged) log.warn(`waiting to join: ${error.message}`);
        logged = error.message;
        parts.onWaiting?.(new KvError('KV_NOT_READY', `waiting to join: ${logged}`));
      } else if (!error.row.retryable || !round.lacksVoters) throw error;
      await pause(clock, JOIN_RETRY_MS);
    }
  }
}

/** Tries the seeds in order, and moves one that fails to the end. Any member can admit this node. */
async function joinThroughSeeds(
  { env, intent, metadata, descriptor, vnodes }: EnterParts,
  { clusterId, seeds }: { readonly clusterId: string; readonly seeds: PeerAddress[] },
  onRetry: (error: KvError) => void,
): Promise<string> {
  const remainingMs = JOIN_MS / seeds.length;
  const refusal = intent.kind === 'join' ? intent.refusal : undefined;
  let last =
    refusal ?? new KvError('KV_UNREACHABLE', 'no --join address leads to a cluster member');
  for (const seed of [...seeds]) {
    const link = env.transport.link(seed);
    try {
      await joinCluster(
        metadata,
        { descriptor, vnodes, clusterId, link, remainingMs, onRetry },
        env,
      );
      return clusterId;
    } catch (error) {
      if (!(error instanceof KvError) || !error.row.retryable) throw error;
      last = error;
      seeds.push(...seeds.splice(0, 1));
    } finally {
      // This link's hello carried no cluster id. The next link sends an updated hello.
      link.close();
    }
  }
  throw last;
}
