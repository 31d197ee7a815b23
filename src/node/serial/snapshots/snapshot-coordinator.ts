import { unfinishedRestore } from '../../../core/backup/restore-state.js';
import { badUsage, KvError } from '../../../core/errors.js';
import { isAvailable, waitsForFinish } from '../../../core/features.js';
import { LIMITS } from '../../../core/limits.js';
import type { Namespace, NodeId } from '../../../core/metadata/cluster-metadata.js';
import { snapshotModeRefusal } from '../../../core/mode-rules.js';
import type { SnapshotRequest } from '../../../core/operations.js';
import { scopeChecksum } from '../../../core/scan/scan-cursor.js';
import type { SerialReplyBody } from '../../../core/serial/serial-messages.js';
import type { SnapshotStep } from '../../../core/serial/snapshot-messages.js';
import {
  decodeToken,
  encodeToken,
  formatSnapshotId,
  parseSnapshotId,
  type SnapshotToken,
} from '../../../core/snapshot-token.js';
import {
  LEASE_MS,
  endOf,
  isLasting,
  leaseRefusal,
  snapshotEnded,
  type LeaseRequest,
  type PartitionSnapshot,
  type SnapshotLease,
} from '../../../core/snapshot.js';
import { within } from '../../../env/within.js';
import { LruCache } from '../../../stdx/lru-cache.js';
import { notJoined } from '../../joined-view.js';
import { describeFailures } from '../../routing/explain.js';
import type { OperationContext } from '../../routing/operation-context.js';
import type { ContextParts } from '../../services.js';
import { votersOf, type Voters } from '../paxos/voters.js';
import type { KeyCall } from './key-pass.js';
import { KeyRead, type PartitionCalls } from './key-read.js';
import { ask, NO_REPLY, Opening, remainingMsOf, type SnapshotCall } from './opening.js';
import { SNAPSHOT_LIMITS } from './snapshot-limits.js';

export interface SnapshotCoordinatorParts extends ContextParts<
  'random' | 'background' | 'readiness'
> {
  readonly context: OperationContext;
}

type Replies = ReadonlyMap<NodeId, SerialReplyBody | KvError>;

/** Opens, renews, reads and ends snapshots. The token holds all state, so any node can coordinate. */
export class SnapshotCoordinator {
  readonly #parts: SnapshotCoordinatorParts;
  readonly #skips: KeyCall['skips'] = { passes: 0, seen: new Map() };
  /** When this node last renewed each snapshot, in monotonic time. */
  readonly #renewedMs = new LruCache<number, number>({ maxEntries: 2 * SNAPSHOT_LIMITS.total });

  constructor(parts: SnapshotCoordinatorParts) {
    this.#parts = parts;
  }

  /** Serves a client's call on a snapshot of a whole namespace. @throws KvError */
  async lease(request: LeaseRequest, remainingMs: number): Promise<SnapshotLease> {
    const { context, readiness } = this.#parts;
    const nowMs = context.clock.monotonicMs();
    const refusal = readiness.refusesClients() ?? leaseRefusal(request);
    const namespace = refusal ?? context.plans()?.namespace(request.namespace) ?? notJoined();
    if (namespace instanceof KvError) throw namespace;
    const call = this.#callOf(namespace, nowMs + remainingMs);
    const { clusterId, settings } = call.plans.view.metadata;
    const wrongMode = snapshotModeRefusal(namespace);
    if (wrongMode !== undefined) throw wrongMode;
    if (!isAvailable(settings, 'snapshots')) throw waitsForFinish('a snapshot');
    const limited =
      request.action === 'close' ? undefined : context.limiter.admit(namespace, undefined, nowMs);
    if (limited !== undefined) throw limited;
    const token = await this.#act(call, request);
    const { id, cutMs, timeMs } = token;
    return { token: encodeToken(token), id: formatSnapshotId(id), cutMs, timeMs, clusterId };
  }

  /** Ends a snapshot for an operator, and returns whether any node held it. @throws KvError */
  async cancel(name: string, remainingMs: number): Promise<{ readonly isFound: boolean }> {
    const id = parseSnapshotId(name);
    const { clock, plans } = this.#parts.context;
    const [namespace] = plans()?.view.metadata.namespaces ?? [];
    if (id === undefined || namespace === undefined) return { isFound: false };
    const call = this.#callOf(namespace, clock.monotonicMs() + remainingMs);
    const members = call.plans.view.metadata.members.map(({ nodeId }) => nodeId);
    const replies = await this.#tell(call, members, { action: 'cancel', id });
    return { isFound: replies.values().some(isDone) };
  }

  /** Reads given keys, in the request's snapshot or else at a moment of their own. @throws KvError */
  async read(
    request: SnapshotRequest,
    task: Pick<SnapshotCall, 'namespace' | 'deadlineMs'> & PartitionCalls,
  ): Promise<PartitionSnapshot> {
    const { random, background } = this.#parts;
    const token = request.token === undefined ? undefined : await this.use(request.token, task);
    const shared = { skips: this.#skips, totals: { valueBytes: 0, watermarkMs: 0 } };
    const call = this.#callOf(task.namespace, task.deadlineMs);
    const read = new KeyRead({ ...task, ...call, ...shared, random, background, request });
    return await (token === undefined ? read.readNow() : read.readAt(token));
  }

  /** Checks a token for a read, and renews its lease in the background if that is due. @throws KvError */
  async use(
    text: string,
    task: Pick<SnapshotCall, 'namespace' | 'deadlineMs'>,
  ): Promise<SnapshotToken> {
    const token = await this.#check(this.#callOf(task.namespace, task.deadlineMs), text);
    const nowMs = this.#parts.context.clock.monotonicMs();
    const renewedMs = this.#renewedMs.get(token.id) ?? -Infinity;
    if (nowMs > renewedMs + token.leaseMs * SNAPSHOT_LIMITS.renewShare)
      void this.#renew(this.#callOf(task.namespace, nowMs + LIMITS.requestMs), token);
    return token;
  }

  async #act(call: SnapshotCall, request: LeaseRequest): Promise<SnapshotToken> {
    if (request.action === 'open') return await this.#open(call, request.leaseMs ?? LEASE_MS.usual);
    if (request.action === 'close') {
      const token = tokenIn(call, request.token);
      await this.#tell(call, holdersOf(call), { action: 'close', id: token.id });
      return token;
    }
    const token = await this.#check(call, request.token);
    const replies = await this.#renew(this.#callOf(call.namespace, call.deadlineMs), token);
    const hasQuorum = ({ plan, isQuorum }: Voters): boolean =>
      isQuorum((replica) => isDone(replies.get(plan.replicas[replica]!.nodeId)));
    if (rangesOf(call).some(hasQuorum)) return token;
    const mayHold = (nodeId: NodeId): boolean => {
      const reply = replies.get(nodeId);
      return reply !== undefined && !(reply instanceof KvError && isLasting(reply));
    };
    const mayLive = ({ plan, isQuorum }: Voters): boolean =>
      isQuorum((replica) => mayHold(plan.replicas[replica]!.nodeId));
    const errors = replies.values().filter((reply) => reply instanceof KvError);
    throw (rangesOf(call).some(mayLive) ? undefined : endOf(errors)) ?? this.#noQuorum(replies);
  }

  async #open(call: SnapshotCall, leaseMs: number): Promise<SnapshotToken> {
    const { namespace, plans } = call;
    if (unfinishedRestore(namespace))
      throw badUsage(`namespace ${namespace.name} is being restored; open a snapshot after that`);
    const participants = {
      nodes: new Map(holdersOf(call).map((nodeId) => [nodeId, undefined])),
      rangesOf: (nodes: ReadonlySet<NodeId>) => rangesOf(call, nodes),
      lateMs: () => Math.min(SNAPSHOT_LIMITS.lateMs, remainingMsOf(call) / 4),
    };
    const opening = new Opening(call, participants, this.#parts.random);
    try {
      const cut = await opening.cut();
      opening.checkLateNodes();
      await opening.pass({ action: 'barrier' }, cut);
      const moment = await opening.pass({ action: 'seal', leaseMs: heldMs(leaseMs) }, cut);
      opening.checkLateNodes();
      if (!rangesOf(call).some((range) => opening.hasQuorum(range)))
        throw this.#noQuorum(opening.absent);
      opening.close(opening.absent.keys());
      this.#renewedMs.set(opening.id, call.context.clock.monotonicMs());
      const { clusterId, placementEpoch } = plans.view.metadata;
      const scope = scopeChecksum(clusterId, namespace.id);
      return { id: opening.id, scope, placementEpoch, leaseMs, ...moment };
    } catch (error) {
      opening.close();
      throw error;
    }
  }

  #renew(call: SnapshotCall, { id, leaseMs, absent }: SnapshotToken): Promise<Replies> {
    this.#renewedMs.set(id, call.context.clock.monotonicMs());
    const nodes = holdersOf(call).filter((nodeId) => !absent.includes(nodeId));
    return this.#tell(call, nodes, { action: 'renew', id, leaseMs: heldMs(leaseMs) });
  }

  /** Sends a step to the live nodes, and waits only briefly for their replies. */
  async #tell(
    call: SnapshotCall,
    nodes: readonly NodeId[],
    step: Omit<SnapshotStep, 'kind'>,
  ): Promise<Replies> {
    const { router, clock } = call.context;
    const replies = new Map<NodeId, SerialReplyBody | KvError>(nodes.map((one) => [one, NO_REPLY]));
    const tell = async (nodeId: NodeId): Promise<void> => {
      if (router.isAlive(nodeId))
        replies.set(nodeId, await ask(call, nodeId, { kind: 'snapshot', ...step }));
    };
    await within(clock, SNAPSHOT_LIMITS.lateMs, Promise.all(nodes.map(tell)));
    return replies;
  }

  async #check(call: SnapshotCall, text: string): Promise<SnapshotToken> {
    const token = tokenIn(call, text);
    const { metadata } = await call.context.metadata.catchUp(
      token.placementEpoch,
      remainingMsOf(call),
    );
    if (metadata.placementEpoch !== token.placementEpoch) throw snapshotEnded('ring');
    return token;
  }

  #noQuorum(replies: Replies): KvError {
    const failed = new Map<NodeId, KvError>();
    for (const [nodeId, reply] of replies) if (reply instanceof KvError) failed.set(nodeId, reply);
    const states = describeFailures(
      this.#parts.context.router,
      [...failed.keys()].slice(0, 3),
      failed,
    );
    const message = `no range has a quorum for the snapshot (${states})`;
    return new KvError('KV_UNAVAILABLE', message, { hints: ['kv status'] });
  }

  #callOf(namespace: Namespace, deadlineMs: number): SnapshotCall {
    const { context } = this.#parts;
    const plans = context.plans();
    if (plans === undefined) throw notJoined();
    const current = plans.view.metadata.namespaces.find(({ id }) => id === namespace.id);
    if (current === undefined) throw snapshotEnded('dropped');
    return { context, plans, namespace: current, deadlineMs };
  }
}

/** @throws KvError KV_USAGE */
function tokenIn({ plans, namespace }: SnapshotCall, text: string): SnapshotToken {
  const token = decodeToken(text);
  if (token.scope === scopeChecksum(plans.view.metadata.clusterId, namespace.id)) return token;
  throw badUsage(
    `the snapshot belongs to another namespace or cluster, or ${namespace.name} was dropped and created again`,
  );
}

/** Lists the members that may vote. Unless a plan runs, they are all in the namespace's home. */
function holdersOf({ plans, namespace: { home } }: SnapshotCall): readonly NodeId[] {
  const { members, plan } = plans.view.metadata;
  const mayVote = (dc: string): boolean => home === undefined || plan !== undefined || dc === home;
  return members
    .filter(({ state, dc }) => state !== 'removed' && mayVote(dc))
    .map(({ nodeId }) => nodeId);
}

/** Yields the voters of each range. With `nodes`, it skips the ranges that none of them owns. */
function* rangesOf(
  { plans, namespace }: SnapshotCall,
  nodes?: ReadonlySet<NodeId>,
): Generator<Voters> {
  const map = plans.view.ownerMapOf(namespace);
  const pieces = map.pieces();
  for (let at = 0; at < pieces.size; at++) {
    const token = pieces.at(at).start;
    if (nodes === undefined || map.ownersOf(token).write.some((one) => nodes.has(one)))
      yield votersOf(plans, { namespace: namespace.id, token });
  }
}

/** Reads renew a lease only now and then, so the replicas hold the snapshot for longer. */
function heldMs(leaseMs: number): number {
  return Math.ceil(leaseMs * (1 + SNAPSHOT_LIMITS.renewShare));
}

function isDone(reply: SerialReplyBody | KvError | undefined): boolean {
  return !(reply instanceof KvError) && reply?.kind === 'done';
}
