import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { DataReply } from '../../core/messages.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import {
  spansPartitions,
  isWrite,
  type ClientRequest,
  type ClientResult,
} from '../../core/operations.js';
import { isFinalRefusal } from '../../core/retry/retried-write.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { Step, StepResult } from '../../core/serial/steps.js';
import { OperationTimer } from '../routing/operation-timers.js';
import { provesNotApplied } from '../routing/replica-outcome.js';
import { withOutcome } from './paxos/round-failure.js';
import { noteOf, type ProposerParts } from './paxos/round.js';
import { SERIAL_LIMITS } from './serial-limits.js';
import { votersOf } from './paxos/voters.js';

type Done<T = ClientResult> = (result: T | KvError) => void;

/** How often a node that waits for a forwarded request checks on its owner. */
const ASK_MS = LIMITS.silentReplicaMs / 2;

/** A request that another owner should coordinate. */
export interface ForwardRoute extends Owner {
  /** Safe to run more than once, because the network may deliver a message twice. */
  readonly request: ClientRequest;
}

interface Owner {
  readonly nodeId: NodeId;
  /** The owner is only preferred, so this node may still coordinate if that owner fails. */
  readonly isOptional: boolean;
  /** No quorum is alive without that owner, so going around it would only start a rivalry. */
  readonly isNeeded: boolean;
}

interface ForwardingQuery {
  readonly address: PartitionAddress;
  /** This node's disk hangs, so its ballots would lose to all others. For a step, also: it is no voter. */
  readonly avoidsSelf: boolean;
  /** The request must meet others: its copies, the rivals for its turn, or the rest of its batch. */
  readonly isWaiting?: boolean;
}

/** Returns the route of a client's request, or undefined if this node coordinates it. @throws KvError */
export function forwardingOf(
  parts: ProposerParts,
  namespace: Namespace,
  query: ForwardingQuery & { readonly request: ClientRequest },
): ForwardRoute | undefined {
  const { request, address, avoidsSelf } = query;
  const isWaiting =
    request.kind === 'transact'
      ? request.isRetry === true && spansPartitions(request)
      : request.kind === 'snapshot' && request.turn !== undefined;
  const route = ownerOf(parts, namespace, { address, avoidsSelf, isWaiting });
  if (route === undefined) return undefined;
  if (!isWrite(request)) return { request, ...route };
  const stamped = { ...request, version: request.version ?? parts.context.hlc.issue('order') };
  const repeatable = stamped.kind === 'transact' ? { ...stamped, isRetry: true } : stamped;
  return { request: repeatable, ...route };
}

/**
 * Chooses the owner that should coordinate a request, or returns undefined if this node does.
 *
 * A node outside the home data centre always chooses the first live owner in the home. Any other node
 * chooses the first live voter only if the partition is contended, or for `isWaiting` or `avoidsSelf`.
 * Rival coordinators then share one queue, and stop cancelling each other's ballots.
 * @throws KvError
 */
export function ownerOf(
  { context, contended, failedOwners }: ProposerParts,
  { home }: Namespace,
  { address, avoidsSelf, isWaiting = false }: ForwardingQuery,
): Owner | undefined {
  const isContended = avoidsSelf || isWaiting || contended.has(address);
  if (home === undefined && !isContended) return undefined;
  const { router, plans, metadata, clock } = context;
  const { members = [], maintenance = [] } = metadata.current()?.metadata ?? {};
  const ownDc = members.find(({ nodeId }) => nodeId === router.ownId)?.dc;
  const isOptional = home === undefined || home === ownDc;
  if (isOptional && !isContended) return undefined;
  const { plan, isQuorum } = votersOf(plans(), address);
  const alive = router.aliveOf(plan);
  const needs = (owner: NodeId): boolean =>
    !isQuorum((replica) => alive[replica] === true && plan.replicas[replica]!.nodeId !== owner);
  // Stopping at this node means that a request only moves up the list, so it cannot circle.
  const first = plan.replicas.find(
    ({ nodeId, dc }) =>
      dc === (home ?? dc) &&
      (nodeId === router.ownId
        ? !avoidsSelf
        : !maintenance.includes(nodeId) &&
          !failedOwners.has(nodeId, address) &&
          router.livenessOf(nodeId).state === 'up' &&
          (router.silentAtMs(nodeId) > clock.monotonicMs() || needs(nodeId))),
  )?.nodeId;
  if (first === undefined || first === router.ownId) return undefined;
  return { nodeId: first, isOptional, isNeeded: needs(first) };
}

/** Whether another coordinator might succeed where one returned this. A forwarded call counts as a retry. */
export function isFailure(result: unknown): result is KvError {
  return result instanceof KvError && !isFinalRefusal(result, true);
}

/**
 * Runs a forwarded request, and runs it again if its coordinator falls silent. A failure waits for
 * both copies, because the other may still apply.
 */
export function hedgeForward<T>(
  { context }: ProposerParts,
  {
    nodeId,
    address,
    first,
    again,
  }: {
    readonly nodeId: NodeId;
    readonly address: PartitionAddress;
    /** Once it is hedged, it must not run a further copy after a failure. */
    readonly first: (done: Done<T>, isHedged: () => boolean) => void;
    readonly again: (done: Done<T>) => void;
  },
  done: Done<T>,
): void {
  const { router, timers, clock, hedging } = context;
  let pending = 1;
  let isHedged = false;
  let failure: KvError | undefined;
  const end: Done<T> = (result) => {
    if (pending === 0) return;
    timers.cancel(timer);
    pending = isFailure(result) ? pending - 1 : 0;
    if (isFailure(result) && failure?.outcome !== 'unknown') failure = result;
    if (pending === 0) done(isFailure(result) ? (failure ?? result) : result);
  };
  const watch = (): void => {
    const atMs = router.silentAtMs(nodeId);
    if (pending === 0 || atMs === Infinity) return;
    timers.set(timer, Math.min(atMs, clock.monotonicMs() + ASK_MS));
  };
  // A forwarded request takes several round trips without a reply. A reply to a cheap read shows
  // that the owner is busy, not silent.
  const ask = (): void => {
    router.probe(nodeId, { namespace: address.namespace, key: address.partition });
    watch();
  };
  const timer = new OperationTimer({
    onTimer: () => {
      if (router.silentAtMs(nodeId) > clock.monotonicMs()) ask();
      else if (hedging.take()) {
        pending += 1;
        isHedged = true;
        again((result) => {
          if (pending === 2 && !isFailure(result)) hedging.countWin();
          end(result);
        });
      }
    },
  });
  first(end, () => isHedged);
  watch();
}

/** Sends a step to an owner of its partition. Calls `done` exactly once, by the deadline. */
export function forwardStep(
  { context: { router, metadata, clock, hlc }, counters, failedOwners }: ProposerParts,
  task: {
    readonly nodeId: NodeId;
    readonly address: PartitionAddress;
    readonly step: Step;
    readonly deadlineMs: number;
  },
  done: Done<StepResult>,
): void {
  const { nodeId, address, step, deadlineMs } = task;
  const { namespace, partition: key } = address;
  const epoch = metadata.current()?.metadata.epoch ?? 0;
  const request = { kind: 'serial', epoch, namespace, key, body: { kind: 'step', step } } as const;
  counters.forwarded.inc();
  router.send(nodeId, { request, remainingMs: deadlineMs - clock.monotonicMs() }, (reply) => {
    if (reply.kind === 'serial') hlc.observe(reply.stamp);
    if (isCutOff(reply)) failedOwners.noteCutOff(nodeId, address);
    if (reply.kind === 'serial' && reply.body.kind === 'stepped') done(reply.body.result);
    else if (reply.kind === 'failed' && reply.code === 'KV_CONTENDED')
      // Only a line's refusal comes before the deadline.
      done(
        new KvError(reply.code, reply.message, {
          reason:
            deadlineMs - clock.monotonicMs() > SERIAL_LIMITS.replyMs ? 'surplus' : 'contention',
        }),
      );
    else done(forwardFailure(router.nameOf(nodeId), reply, step.kind !== 'lockTable'));
  });
}

function isCutOff(reply: DataReply): boolean {
  if (reply.kind !== 'serial' || reply.body.kind !== 'result') return false;
  return reply.body.result instanceof KvError && reply.body.result.reason === 'cut-off';
}

/** A reply that is only late does not show a lack of replicas: the owner may be far away, or the call in its line. */
function forwardFailure(name: string, reply: DataReply, writes: boolean): KvError {
  const note = isCutOff(reply) ? 'it reaches no quorum' : noteOf(reply);
  const message = `forwarding to ${name}, which coordinates the partition, failed (${note})`;
  const options = { hints: ['kv status'] };
  if (reply.kind !== 'failed' || reply.code !== 'timeout')
    return new KvError('KV_UNAVAILABLE', `unavailable: ${message}`, options);
  return writes
    ? new KvError('KV_WRITE_TIMEOUT', `write timeout: ${message}`, options)
    : new KvError('KV_READ_TIMEOUT', `read timeout: ${message}`, options);
}

/** Sends a request to its coordinator. Calls `done` exactly once, by the deadline. */
export function forward(
  { context: { router, metadata, clock }, counters, failedOwners }: ProposerParts,
  {
    nodeId,
    request,
    address,
    deadlineMs,
  }: ForwardRoute & { readonly address: PartitionAddress; readonly deadlineMs: number },
  done: Done,
): void {
  const message = {
    kind: 'serial',
    epoch: metadata.current()?.metadata.epoch ?? 0,
    namespace: address.namespace,
    key: address.partition,
    body: { kind: 'forward', request },
  } as const;
  counters.forwarded.inc();
  const remainingMs = deadlineMs - clock.monotonicMs();
  router.send(nodeId, { request: message, remainingMs }, (reply) => {
    if (isCutOff(reply)) failedOwners.noteCutOff(nodeId, address);
    if (reply.kind === 'serial' && reply.body.kind === 'result') {
      done(reply.body.result);
      return;
    }
    const name = router.nameOf(nodeId);
    const mayApply =
      isWrite(request) && !provesNotApplied({ kind: 'replied', name, reply, tookMs: 0 });
    done(withOutcome(forwardFailure(name, reply, isWrite(request)), mayApply));
  });
}
