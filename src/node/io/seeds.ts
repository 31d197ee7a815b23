import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { clustersText, type DescribeView } from '../../core/views/describe-views.js';
import type { NodeEnv } from '../../env/env.js';
import type { PeerAddress } from '../../env/transport.js';
import { describeAt } from '../../rpc/grpc-admin-calls.js';
import { Backoff } from '../../stdx/backoff.js';
import { formatAddress, type HostPort } from './config/host-port.js';

/** A cluster as the addresses given by --join describe it. */
export interface FoundCluster {
  readonly clusterId: string;
  /** Peer addresses of its living members, the ones asked first. */
  readonly seeds: readonly PeerAddress[];
}

/** What one address of --join said: its view of its cluster, or why there is none. */
export type SeedAnswer =
  | { readonly address: string; readonly view: DescribeView }
  | { readonly address: string; readonly error: KvError };

export type SeedEnv = Pick<NodeEnv, 'clock' | 'random' | 'log'>;

/** Seeds may be starting themselves: they are asked again for this long. */
const FIND_MS = 30_000;
/** A node that is a member already waits no longer than this for them. */
const CHECK_MS = 1_000;

/** Asks every address once, all at the same time. */
export async function askSeeds(
  join: readonly HostPort[],
  env: SeedEnv,
  timeoutMs: number = LIMITS.requestMs,
): Promise<readonly SeedAnswer[]> {
  return await Promise.all(
    join.map(async (endpoint): Promise<SeedAnswer> => {
      const address = formatAddress(endpoint);
      try {
        return { address, view: await describeAt(endpoint, env.clock, timeoutMs) };
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        return { address, error };
      }
    }),
  );
}

/**
 * Asks the client addresses of --join which cluster they belong to, until one answers or 30 s have passed.
 * @throws KvError KV_UNREACHABLE, KV_NOT_A_KV_NODE, naming every address; KV_CLUSTER_MISMATCH when they belong to several
 */
export async function findCluster(join: readonly HostPort[], env: SeedEnv): Promise<FoundCluster> {
  const { clock, random, log } = env;
  const deadlineMs = clock.monotonicMs() + FIND_MS;
  const backoff = new Backoff({ baseMs: 100, maxMs: 1_000, random: () => random.nextFloat() });
  for (;;) {
    const answers = await askSeeds(join, env);
    const found = clusterIn(answers);
    if (found !== undefined) return found;
    const failures = answers.flatMap((answer) => ('error' in answer ? [answer.error] : []));
    const delayMs = backoff.nextMs();
    const hopeless = failures.every((error) => !error.row.retryable);
    if (hopeless || clock.monotonicMs() + delayMs > deadlineMs) throw noSeed(join, failures);
    log.info('no address of --join answers yet', { addresses: join.map(formatAddress) });
    await new Promise<void>((resolve) => {
      clock.after(delayMs, resolve);
    });
  }
}

/**
 * Checks --join for a node that is a member already: its directory decides, and --join must not contradict it. Gives where members are.
 * @throws KvError KV_CLUSTER_MISMATCH when all addresses answer, and none of them belongs to the cluster of the node
 */
export async function checkJoin(
  join: readonly HostPort[],
  clusterId: string,
  env: SeedEnv,
): Promise<FoundCluster> {
  const answers = await askSeeds(join, env, CHECK_MS);
  const views = viewsIn(answers);
  const own = views.find((view) => view.clusterId === clusterId);
  const strangers = views.filter((view) => view.clusterId !== clusterId);
  const [stranger] = strangers;
  if (stranger !== undefined && strangers.length === join.length) return foundIn(stranger);
  for (const answer of answers)
    if (!('view' in answer))
      env.log.info(`${answer.address} of --join does not answer yet: ${answer.error.message}`);
    else if (answer.view.clusterId !== clusterId)
      env.log.warn(
        `${answer.address} of --join belongs to another cluster, ${answer.view.clusterId}; this node belongs to ${clusterId}`,
      );
  return own === undefined ? { clusterId, seeds: [] } : foundIn(own);
}

/** The cluster of all who answered; undefined when nobody did. @throws KvError KV_CLUSTER_MISMATCH when there are several */
export function clusterIn(answers: readonly SeedAnswer[]): FoundCluster | undefined {
  const [first, ...others] = viewsIn(answers);
  if (first === undefined) return undefined;
  if (others.every((view) => view.clusterId === first.clusterId)) return foundIn(first);
  const clusters = answers.flatMap((answer) =>
    'view' in answer
      ? [
          {
            address: answer.address,
            clusterId: answer.view.clusterId,
            cluster: answer.view.cluster,
          },
        ]
      : [],
  );
  throw new KvError(
    'KV_CLUSTER_MISMATCH',
    `the addresses of --join belong to different clusters: ${clustersText(clusters)}; name only nodes of the cluster to join`,
  );
}

function viewsIn(answers: readonly SeedAnswer[]): readonly DescribeView[] {
  return answers.flatMap((answer) => ('view' in answer ? [answer.view] : []));
}

function foundIn(view: DescribeView): FoundCluster {
  const members = view.nodes.filter(
    (node) => node.membership !== 'removed' && node.liveness !== 'down',
  );
  // The node that answered has the newest word; it may also be the only one that is reachable from here.
  const own = members.filter((node) => node.nodeId === view.nodeId);
  const others = members.filter((node) => node.nodeId !== view.nodeId);
  return {
    clusterId: view.clusterId,
    seeds: [...own, ...others].map((node) => ({ host: node.addressHost, port: node.peerPort })),
  };
}

function noSeed(join: readonly HostPort[], failures: readonly KvError[]): KvError {
  const [first] = failures;
  const addresses = join.map(formatAddress).join(', ');
  const reasons = failures.map((error) => error.message).join('; ');
  return new KvError(
    first?.code ?? 'KV_UNREACHABLE',
    `cannot join through ${addresses}: ${reasons}`,
    { cause: first },
  );
}
