import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeDescriptor } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { memberOf } from '../../core/metadata/member-of.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import type { Random } from '../../env/random.js';
import type { PeerLink } from '../../env/transport.js';
import { formatAddress } from '../../stdx/address.js';
import { Backoff } from '../../stdx/backoff.js';
import type { LogService } from './metadata-service.js';

export interface JoinRequest {
  readonly descriptor: NodeDescriptor;
  readonly vnodes: number;
  /** The cluster id that the seed reported. A reply from any other cluster is rejected. */
  readonly clusterId: string;
  /**
   * A link to a member. The caller closes it after the join, because its hello carries no cluster
   * id.
   */
  readonly link: PeerLink;
  readonly remainingMs: number;
  /** Receives each retryable error. */
  readonly onRetry?: (error: KvError) => void;
}

/**
 * Sends a join request to a member, then pulls the log until it lists this node. Safe to repeat.
 * @throws KvError KV_JOIN_REFUSED, KV_CLUSTER_MISMATCH, KV_IDENTITY_REMOVED, KV_CONFIG_INVALID, or
 * the last retryable error on timeout
 */
export async function joinCluster(
  service: LogService,
  request: JoinRequest,
  { clock, random }: { readonly clock: Clock; readonly random: Random },
): Promise<ClusterView> {
  const deadlineMs = clock.monotonicMs() + request.remainingMs;
  const backoff = new Backoff(random);
  for (;;) {
    const leftMs = deadlineMs - clock.monotonicMs();
    try {
      await requestJoin(request, Math.max(1, leftMs));
      return await pullUntilListed(service, request, Math.max(1, deadlineMs - clock.monotonicMs()));
    } catch (error) {
      if (!(error instanceof KvError) || !error.row.retryable) throw error;
      request.onRetry?.(error);
      const delayMs = backoff.nextMs();
      if (clock.monotonicMs() + delayMs >= deadlineMs) throw error;
      await pause(clock, delayMs);
    }
  }
}

async function requestJoin(request: JoinRequest, remainingMs: number): Promise<void> {
  const { link, descriptor, vnodes, clusterId } = request;
  const timeoutMs = Math.min(remainingMs, LIMITS.requestMs);
  const reply = await link.meta({ kind: 'join', member: descriptor, vnodes }, timeoutMs);
  if (reply.kind !== 'joined')
    throw new KvError('KV_NOT_READY', `unexpected reply to the join request: ${reply.kind}`);
  if (reply.clusterId !== clusterId)
    throw new KvError(
      'KV_CLUSTER_MISMATCH',
      `the node at ${formatAddress(link.address)} belongs to cluster ${reply.clusterId}, not ${clusterId}`,
    );
}

async function pullUntilListed(
  service: LogService,
  { link, descriptor }: JoinRequest,
  remainingMs: number,
): Promise<ClusterView> {
  for (let pulls = 0; pulls < MAX_PULLS; pulls++) {
    const view = service.current();
    if (view !== undefined && memberOf(view.metadata, descriptor.nodeId) !== undefined) return view;
    await service.pullFrom(link, remainingMs);
  }
  throw new KvError(
    'KV_NOT_READY',
    'the metadata pulled from the member does not list this node yet',
  );
}

/** Enough pulls to fetch a snapshot and all entries retained after it. */
const MAX_PULLS = 2 + LIMITS.metadataEntriesKept / LIMITS.metadataPullEntries;
