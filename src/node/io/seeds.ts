import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { HandshakeError } from '../../core/security/handshake-error.js';
import { SECURITY_STAGES, type SecurityStage } from '../../core/security/security-state.js';
import { clustersText, type DescribeView } from '../../core/views/describe-views.js';
import type { NodeEnv } from '../../env/env.js';
import { pause } from '../../env/pause.js';
import type { PeerAddress } from '../../env/transport.js';
import type { HostPort } from '../../host/host-port.js';
import type { DialSecurity } from '../../rpc/dial-security.js';
import { describeAt } from '../../rpc/grpc-admin-calls.js';
import { formatAddress } from '../../stdx/address.js';
import { Backoff } from '../../stdx/backoff.js';

/** A cluster discovered through the --join addresses. */
export interface FoundCluster {
  readonly clusterId: string;
  /** Its name, if a node has replied. */
  readonly name?: string | undefined;
  /** Peer addresses of its live members, starting with the node that replied. */
  readonly seeds: readonly PeerAddress[];
  readonly stage?: SecurityStage | undefined;
  readonly formats?: DescribeView['formats'];
  /** Why there are no seeds, if a certificate is the reason. */
  readonly refusal?: KvError | undefined;
}

/** The reply from one --join address: a cluster view or an error. */
export type SeedResponse =
  | { readonly address: string; readonly view: DescribeView }
  | { readonly address: string; readonly error: KvError };

export interface SeedEnv extends Pick<NodeEnv, 'clock' | 'random' | 'log'> {
  /** A node with a certificate asks its seeds only over TLS. */
  readonly security?: (() => DialSecurity | undefined) | undefined;
}

/** How long to retry seeds, which may still be starting. */
const FIND_MS = 30_000;
/** How long an existing member waits for seeds. */
const CHECK_MS = 1_000;

/** Queries every address once, concurrently. */
export async function querySeeds(
  join: readonly HostPort[],
  env: SeedEnv,
  timeoutMs: number = LIMITS.requestMs,
): Promise<readonly SeedResponse[]> {
  return await Promise.all(
    join.map(async (endpoint): Promise<SeedResponse> => {
      const address = formatAddress(endpoint);
      try {
        return { address, view: await describeAt(endpoint, env, timeoutMs) };
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        return {
          address,
          error: error.reason === 'tls-required' ? needsCertificate(address) : error,
        };
      }
    }),
  );
}

/**
 * Polls the --join client addresses for their cluster until one replies, for up to 30 s.
 * @throws KvError KV_UNREACHABLE or KV_NOT_A_KV_NODE, listing every address; KV_CLUSTER_MISMATCH if
 * they belong to different clusters
 */
export async function findCluster(join: readonly HostPort[], env: SeedEnv): Promise<FoundCluster> {
  const { clock, random, log } = env;
  const deadlineMs = clock.monotonicMs() + FIND_MS;
  const backoff = new Backoff(random, { baseMs: 100, maxMs: 1_000 });
  for (;;) {
    const responses = await querySeeds(join, env);
    const found = clusterIn(responses);
    if (found !== undefined) return found;
    const failures = failuresIn(responses);
    const delayMs = backoff.nextMs();
    const isPermanent =
      failures.some(isRevocation) ||
      failures.every((error) => !error.row.retryable || error instanceof HandshakeError);
    if (isPermanent || clock.monotonicMs() + delayMs > deadlineMs) throw noSeed(join, failures);
    log.info('no --join address has responded yet', { addresses: join.map(formatAddress) });
    await pause(clock, delayMs);
  }
}

/**
 * Checks --join against the cluster id in an existing member's data directory, and returns the
 * members found. Returns another cluster, for `settleIdentity` to judge, if every address replies
 * from it, or if only it replies and it has a member at this node's client address, `own`.
 */
export async function checkJoin(
  join: readonly HostPort[],
  { clusterId, own: address }: { readonly clusterId: string; readonly own: string },
  env: SeedEnv,
): Promise<FoundCluster> {
  const responses = await querySeeds(join, env, CHECK_MS);
  const views = viewsIn(responses);
  // Nodes that are as far behind as this one cannot name the members that it lacks.
  const [own] = views
    .filter((one) => one.clusterId === clusterId)
    .sort((a, b) => b.epoch - a.epoch);
  const foreignNodes = views.filter((view) => view.clusterId !== clusterId);
  const [foreign] = foreignNodes;
  if (foreign !== undefined && foreignNodes.length === join.length) return foundIn(foreign);
  const claimant = foreignNodes.find(({ nodes }) =>
    nodes.some(
      ({ membership, addressHost: host, clientPort: port }) =>
        membership !== 'removed' && formatAddress({ host, port }) === address,
    ),
  );
  if (own === undefined && claimant !== undefined) return foundIn(claimant);
  for (const reply of responses)
    if (!('view' in reply))
      env.log.info(
        `${reply.address} in --join ${isRefusal(reply.error) ? 'cannot be used' : 'is not responding yet'}: ${reply.error.message}`,
      );
    else if (reply.view.clusterId !== clusterId)
      env.log.warn(
        `${reply.address} in --join belongs to another cluster, ${reply.view.clusterId}; this node belongs to ${clusterId}`,
      );
  if (own !== undefined) return foundIn(own);
  const refusals = failuresIn(responses).filter(isRefusal);
  return { clusterId, seeds: [], refusal: refusals[0] && noSeed(join, refusals) };
}

/**
 * Returns the cluster of the seeds that replied, or undefined if none did.
 * @throws KvError KV_CLUSTER_MISMATCH if they disagree
 */
export function clusterIn(responses: readonly SeedResponse[]): FoundCluster | undefined {
  const [first, ...others] = viewsIn(responses);
  if (first === undefined) return undefined;
  if (others.every((view) => view.clusterId === first.clusterId)) return foundIn(first);
  const clusters = responses.flatMap((reply) =>
    'view' in reply
      ? [
          {
            address: reply.address,
            clusterId: reply.view.clusterId,
            cluster: reply.view.cluster,
          },
        ]
      : [],
  );
  throw new KvError(
    'KV_CLUSTER_MISMATCH',
    `the --join addresses belong to different clusters: ${clustersText(clusters)}; list only nodes of the cluster to join`,
  );
}

export function viewsIn(responses: readonly SeedResponse[]): readonly DescribeView[] {
  return responses.flatMap((reply) => ('view' in reply ? [reply.view] : []));
}

function foundIn(view: DescribeView): FoundCluster {
  const members = view.nodes.filter(
    (node) => node.membership !== 'removed' && node.liveness !== 'down',
  );
  // Put the responder first: its entry is the most recent, and it may be the only reachable node.
  const own = members.filter((node) => node.nodeId === view.nodeId);
  const others = members.filter((node) => node.nodeId !== view.nodeId);
  return {
    clusterId: view.clusterId,
    name: view.cluster,
    formats: view.formats,
    stage: SECURITY_STAGES.find((one) => one === view.stage),
    seeds: [...own, ...others].map(({ nodeId, addressHost: host, peerPort: port }) => ({
      nodeId,
      host,
      port,
    })),
  };
}

function needsCertificate(address: string): KvError {
  return new KvError(
    'KV_FORBIDDEN',
    `${address} requires TLS: issue this node a certificate and pass --tls-dir`,
    { reason: 'tls-required', hints: ['kv help cert node'] },
  );
}

/** One node proves a revocation, because it has applied the entry. */
export function isRevocation({ reason }: KvError): boolean {
  return reason === 'login-revoked' || reason === 'spare-revoked';
}

export function failuresIn(responses: readonly SeedResponse[]): readonly KvError[] {
  return responses.flatMap((reply) => ('error' in reply ? [reply.error] : []));
}

function isRefusal(error: KvError): boolean {
  return error instanceof HandshakeError || error.code === 'KV_FORBIDDEN';
}

function noSeed(join: readonly HostPort[], failures: readonly KvError[]): KvError {
  // A node that refuses this one says more than one that is away.
  const first = failures.find(isRevocation) ?? failures.find(isRefusal) ?? failures[0];
  const addresses = join.map(formatAddress).join(', ');
  const reasons = failures.map((error) => error.message).join('; ');
  return new KvError(
    first instanceof HandshakeError ? 'KV_TLS_FAILED' : (first?.code ?? 'KV_UNREACHABLE'),
    `cannot join through ${addresses}: ${reasons}`,
    { cause: first, hints: first?.code === 'KV_FORBIDDEN' ? first.hints : [] },
  );
}
