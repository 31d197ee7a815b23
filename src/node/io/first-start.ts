import { KvError } from '../../core/errors.js';
import { pause } from '../../env/pause.js';
import type { HostPort } from '../../host/host-port.js';
import { formatAddress } from '../../stdx/address.js';
import { Backoff } from '../../stdx/backoff.js';
import {
  clusterIn,
  failuresIn,
  isRevocation,
  querySeeds,
  type FoundCluster,
  type SeedEnv,
  type SeedResponse,
} from './seeds.js';

/** On first start, a node may have to wait for machines that are still being provisioned. */
const WAIT_MS = 10 * 60_000;

/**
 * The next step for a node with an empty data directory, when all nodes start with the same `--init
 * --join a,b,c`.
 */
export type FirstStep =
  | { readonly kind: 'begin' }
  | { readonly kind: 'join'; readonly cluster: FoundCluster }
  | { readonly kind: 'wait'; readonly why: string };

export interface FirstStart {
  /** This node's advertised client address. */
  readonly own: string;
  /** The cluster's initial nodes, deduplicated and in the same order on every node. */
  readonly founders: readonly string[];
}

/** Normalises the founder list, so that its order on the command line does not matter. */
export function foundersOf(join: readonly HostPort[]): readonly string[] {
  return [...new Set(join.map(formatAddress))].sort();
}

/**
 * Decides from the other nodes' replies whether to create a cluster, join one or wait.
 *
 * At most one cluster is created. Only the first founder creates it, and only after every other
 * founder reports that it has no cluster and is waiting with the same list. A node that lost its
 * data directory therefore finds or waits for its old cluster, and never creates a second one.
 * @throws KvError KV_CLUSTER_MISMATCH if the other nodes belong to different clusters; KV_FORBIDDEN
 * if the certificate of this node is revoked; KV_FORMAT_UNKNOWN if their release is too old
 */
export function firstStep(
  { own, founders }: FirstStart,
  responses: readonly SeedResponse[],
): FirstStep {
  const cluster = clusterIn(responses);
  if (cluster !== undefined) return { kind: 'join', cluster };
  const refusal = failuresIn(responses).find(
    (error) => isRevocation(error) || error.reason === 'older-release',
  );
  if (refusal !== undefined) throw refusal;
  const missing = responses.flatMap(({ address, ...reply }) => {
    const error = 'error' in reply ? reply.error : undefined;
    const waiting = error === undefined ? undefined : waitingFounders(error);
    if (waiting === undefined) return [reasonOf(address, error)];
    const isSame = waiting.join() === founders.join();
    return isSame ? [] : [`${address}: started with a different --join, ${waiting.join()}`];
  });
  const [first = own] = founders;
  if (missing.length > 0) return { kind: 'wait', why: `waiting for ${missing.join('; ')}` };
  if (first === own) return { kind: 'begin' };
  if (founders.includes(own))
    return { kind: 'wait', why: `waiting for ${first} to create the cluster` };
  const why = `waiting for a cluster: cannot create one, because this node's address ${own} is not in --join`;
  return { kind: 'wait', why };
}

/** The error that a waiting node returns, which shows other founders that it has no cluster. */
export function waitsToBegin({ founders }: FirstStart): KvError {
  return new KvError('KV_NOT_READY', 'the node is waiting to create or join a cluster', {
    replicas: founders.map((node) => ({ node, state: FOUNDER })),
  });
}

const FOUNDER = 'founder';

/** Prefixes the message with the address, which most connection errors already start with. */
function reasonOf(address: string, error: KvError | undefined): string {
  const message = error?.message ?? '';
  return message.startsWith(address) ? message : `${address}: ${message}`;
}

function waitingFounders({ code, replicas }: KvError): readonly string[] | undefined {
  const isWaiting =
    code === 'KV_NOT_READY' &&
    replicas.length > 0 &&
    replicas.every(({ state }) => state === FOUNDER);
  return isWaiting ? replicas.map(({ node }) => node) : undefined;
}

/**
 * Returns the cluster to join, or undefined if this node must create it.
 * @throws KvError KV_UNREACHABLE if still undecided after ten minutes; KV_CLUSTER_MISMATCH
 */
export async function beginOrJoin(
  start: FirstStart,
  others: readonly HostPort[],
  env: SeedEnv,
): Promise<FoundCluster | undefined> {
  const { clock, random, log } = env;
  const deadlineMs = clock.monotonicMs() + WAIT_MS;
  const backoff = new Backoff(random, { baseMs: 100, maxMs: 1_000 });
  let shown = '';
  for (;;) {
    const step = firstStep(start, await querySeeds(others, env));
    if (step.kind === 'begin') return undefined;
    if (step.kind === 'join') return step.cluster;
    if (step.why !== shown) log.info(step.why);
    shown = step.why;
    const delayMs = backoff.nextMs();
    if (clock.monotonicMs() + delayMs > deadlineMs)
      throw new KvError(
        'KV_UNREACHABLE',
        `no cluster was created or found in 10 minutes: still ${step.why}. A cluster is created once all nodes in --join are running; to create it with one node, start that node with --init and no --join`,
      );
    await pause(clock, delayMs);
  }
}
