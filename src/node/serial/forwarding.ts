import { KvError } from '../../core/errors.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { isWrite, type ClientRequest, type ClientResult } from '../../core/operations.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import { provesNotApplied } from '../coordinator/replica-outcome.js';
import { withOutcome } from './round-failure.js';
import { noteOf, type ProposerParts } from './round.js';
import { votersOf } from './voters.js';

/** A request that another owner should coordinate. */
export interface Forwarding {
  readonly nodeId: NodeId;
  /** Safe to run more than once, because the network may deliver a message twice. */
  readonly request: ClientRequest;
  /** It only avoids contention, so this node may still coordinate. */
  readonly isOptional: boolean;
}

/**
 * Routes a request to the first live owner in the home data centre, or in this one after a lost
 * ballot, so that rivals share a queue. Returns undefined if this node coordinates. @throws KvError
 */
export function forwardingOf(
  { context, contended }: ProposerParts,
  { home }: Namespace,
  { address, request }: { readonly address: PartitionAddress; readonly request: ClientRequest },
): Forwarding | undefined {
  const isContended = contended.has(address);
  if (home === undefined && !isContended) return undefined;
  const { router, plans, metadata, hlc } = context;
  const { members = [], maintenance = [] } = metadata.current()?.metadata ?? {};
  const ownDc = members.find(({ nodeId }) => nodeId === router.ownId)?.dc;
  const isOptional = home === undefined || home === ownDc;
  if (isOptional && !isContended) return undefined;
  // Stopping at this node means that a request only moves up the list, so it cannot circle.
  const first = votersOf(plans(), address).plan.replicas.find(
    ({ nodeId, dc }) =>
      dc === (home ?? ownDc) &&
      (nodeId === router.ownId ||
        (!maintenance.includes(nodeId) && router.sightingOf(nodeId).state === 'up')),
  )?.nodeId;
  if (first === undefined || first === router.ownId) return undefined;
  if (!isWrite(request)) return { nodeId: first, request, isOptional };
  const stamped = { ...request, version: request.version ?? hlc.issue() };
  const repeatable = stamped.kind === 'transact' ? { ...stamped, isRetry: true } : stamped;
  return { nodeId: first, request: repeatable, isOptional };
}

/** Sends a request to its coordinator. Calls `done` exactly once, by the deadline. */
export function forward(
  { context: { router, metadata, clock }, counters }: ProposerParts,
  {
    nodeId,
    request,
    address,
    deadlineMs,
  }: Forwarding & { readonly address: PartitionAddress; readonly deadlineMs: number },
  done: (result: ClientResult | KvError) => void,
): void {
  const message = {
    kind: 'serial',
    epoch: metadata.current()?.metadata.epoch ?? 0,
    namespace: address.namespace,
    key: address.partition,
    question: { kind: 'forward', request },
  } as const;
  counters.forwarded.inc();
  const remainingMs = deadlineMs - clock.monotonicMs();
  router.send(nodeId, { request: message, remainingMs }, (reply) => {
    if (reply.kind === 'serial' && reply.answer.kind === 'result') {
      done(reply.answer.result);
      return;
    }
    const name = router.nameOf(nodeId);
    const error = new KvError(
      'KV_UNAVAILABLE',
      `unavailable: forwarding to ${name}, which coordinates the partition, failed (${noteOf(reply)})`,
      { hints: ['kv status'] },
    );
    const mayApply =
      isWrite(request) && !provesNotApplied({ kind: 'replied', name, reply, tookMs: 0 });
    done(withOutcome(error, mayApply));
  });
}
