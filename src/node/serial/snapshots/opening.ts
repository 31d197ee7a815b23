import { expected, KvError } from '../../../core/errors.js';
import type { Namespace, NodeId } from '../../../core/metadata/cluster-metadata.js';
import type { SerialReplyBody, SerialRequestBody } from '../../../core/serial/serial-messages.js';
import type { Moment, SnapshotStep } from '../../../core/serial/snapshot-messages.js';
import { pause } from '../../../env/pause.js';
import type { Random } from '../../../env/random.js';
import { within } from '../../../env/within.js';
import { namesText } from '../../../stdx/wording.js';
import { observeReply, type OperationContext } from '../../routing/operation-context.js';
import type { ReplicaPlanCache } from '../../routing/replica-plan-cache.js';
import type { Voters } from '../paxos/voters.js';
import { SNAPSHOT_LIMITS } from './snapshot-limits.js';

/** One call of a snapshot's coordinator. A change of the placement fails it. */
export interface SnapshotCall {
  readonly context: OperationContext;
  readonly plans: ReplicaPlanCache;
  readonly namespace: Namespace;
  /** Monotonic time. */
  readonly deadlineMs: number;
}

/** The nodes that an opening asks. */
export interface Participants {
  /** For a snapshot of given keys: the tokens for which each node votes. */
  readonly nodes: ReadonlyMap<NodeId, readonly number[] | undefined>;
  /** Returns at least the ranges in which one of the nodes votes. */
  readonly rangesOf: (nodes: ReadonlySet<NodeId>) => Iterable<Voters>;
  /** How long to wait for a node whose ranges have a quorum without it. */
  readonly lateMs: (nodeId: NodeId) => number;
}

const NO_KEY = new Uint8Array(0);

export function remainingMsOf({ context, deadlineMs }: SnapshotCall): number {
  return deadlineMs - context.clock.monotonicMs();
}

/** Sends a request to a replica. Never rejects. */
export function ask(
  call: SnapshotCall,
  nodeId: NodeId,
  body: SerialRequestBody,
): Promise<SerialReplyBody | KvError> {
  const { context, plans, namespace } = call;
  const { epoch } = plans.view.metadata;
  const request = { kind: 'serial', epoch, namespace: namespace.id, key: NO_KEY, body } as const;
  const remainingMs = remainingMsOf(call);
  return new Promise((done) => {
    context.router.send(nodeId, { request, remainingMs }, (reply) => {
      observeReply(context, reply);
      if (reply.kind === 'serial') done(reply.body);
      else if (reply.kind === 'failed')
        done(new KvError(reply.code === 'timeout' ? 'KV_READ_TIMEOUT' : reply.code, reply.message));
      else {
        if (reply.kind === 'fenced')
          void context.metadata.catchUp(reply.epoch, remainingMs).catch(expected);
        done(new KvError('KV_EPOCH_CHANGED', 'the owners changed during the read; retry'));
      }
    });
  });
}

/** Chooses the cut of a new snapshot, and the replicas that take part. SNAPSHOTS.md has the argument. */
export class Opening {
  readonly id: number;
  /** The nodes that take no part, and why. */
  readonly absent = new Map<NodeId, KvError>();
  readonly #call: SnapshotCall;
  readonly #participants: Participants;

  constructor(call: SnapshotCall, participants: Participants, random: Random) {
    this.id = (random.nextU32() % 2 ** 16) * 2 ** 32 + random.nextU32();
    this.#call = call;
    this.#participants = participants;
    for (const nodeId of participants.nodes.keys())
      if (!call.context.router.isAlive(nodeId))
        this.absent.set(nodeId, new KvError('KV_UNREACHABLE', 'down'));
  }

  /** Makes the replicas keep what they replace, and only then takes the highest clock. @throws KvError */
  async cut(): Promise<Moment> {
    const { hlc, clock, expiry } = this.#call.context;
    const leaseMs = Math.ceil(remainingMsOf(this.#call));
    let cutMs = 0;
    let timeMs = 0;
    for (const reply of (await this.#round(this.#present(), { action: 'keep', leaseMs })).values())
      if (reply.kind === 'clocks') {
        cutMs = Math.max(cutMs, reply.versionMs);
        timeMs = Math.max(timeMs, reply.timeMs);
      }
    cutMs = Math.max(cutMs, hlc.read().ms);
    timeMs ||= Math.ceil(expiry.earliestMs());
    await pause(clock, SNAPSHOT_LIMITS.cutPauseMs);
    hlc.observe({ ms: cutMs + 1, logical: 0 });
    return { cutMs, timeMs, absent: [...this.absent.keys()] };
  }

  /** Repeats a step on each replica until it has passed the barrier, or has taken too long and is not needed. @throws KvError */
  async pass(step: Pick<SnapshotStep, 'action' | 'leaseMs'>, cut: Moment): Promise<Moment> {
    const moment = (): Moment => ({ ...cut, absent: [...this.absent.keys()] });
    const spareAfterWaitMs = (): number =>
      Math.max(remainingMsOf(this.#call) / 2, remainingMsOf(this.#call) - SNAPSHOT_LIMITS.silentMs);
    let spareMs = spareAfterWaitMs();
    for (let left = this.#present(); left.length > 0;) {
      if (remainingMsOf(this.#call) < 2 * SNAPSHOT_LIMITS.barrierReplyMs) throw this.#late(left);
      const replies = await this.#round(left, { moment: moment(), ...step });
      left = left.filter((nodeId) => replies.get(nodeId)?.kind === 'lacks');
      // A replica is late only once the others have passed. Without it, the snapshot survives no death.
      if (this.#areNeeded(new Set(left))) spareMs = spareAfterWaitMs();
      if (remainingMsOf(this.#call) >= spareMs) continue;
      for (const nodeId of left) this.absent.set(nodeId, NO_REPLY);
      break;
    }
    return moment();
  }

  /** Ends the snapshot on some nodes, without waiting. Their leases cover a lost message. */
  close(nodes: Iterable<NodeId> = this.#participants.nodes.keys()): void {
    const step = { kind: 'snapshot', action: 'close', id: this.id } as const;
    for (const nodeId of nodes)
      if (this.#call.context.router.isAlive(nodeId)) void ask(this.#call, nodeId, step);
  }

  /** Whether a range has a quorum of replicas that take part, and are not among `others`. */
  hasQuorum({ plan, isQuorum }: Voters, others?: ReadonlySet<NodeId>): boolean {
    return isQuorum((replica) => {
      const { nodeId } = plan.replicas[replica]!;
      return !this.absent.has(nodeId) && others?.has(nodeId) !== true;
    });
  }

  /**
   * Fails if a range lacks only nodes that are late or not connected, but up. Another coordinator or a later opening may
   * reach them, whereas this snapshot would lack the range until it ends.
   * @throws KvError
   */
  checkLateNodes(): void {
    const { router } = this.#call.context;
    const late = new Set<NodeId>();
    for (const [nodeId, { code }] of this.absent)
      if ((code === 'KV_READ_TIMEOUT' || code === 'KV_UNREACHABLE') && router.seemsToRun(nodeId))
        late.add(nodeId);
    for (const range of late.size === 0 ? [] : this.#participants.rangesOf(late)) {
      const nodes = range.plan.replicas.map(({ nodeId }) => nodeId);
      const mayVote = (at: number): boolean => late.has(nodes[at]!) || !this.absent.has(nodes[at]!);
      if (this.hasQuorum(range) || !range.isQuorum(mayVote)) continue;
      const names = namesText(
        nodes.filter((one) => late.has(one)).map((one) => router.nameOf(one)),
      );
      const message = `the snapshot did not open in time, because it had no reply from ${names}; retry`;
      throw new KvError('KV_READ_TIMEOUT', message, { hints: ['kv status'] });
    }
  }

  /** Whether a range would lose its quorum without these nodes. */
  #areNeeded(nodes: ReadonlySet<NodeId>): boolean {
    const needs = (range: Voters): boolean =>
      this.hasQuorum(range) && !this.hasQuorum(range, nodes);
    return nodes.size > 0 && Iterator.from(this.#participants.rangesOf(nodes)).some(needs);
  }

  #present(): readonly NodeId[] {
    return [...this.#participants.nodes.keys()].filter((nodeId) => !this.absent.has(nodeId));
  }

  /** Returns the replies. A node that fails or is late is absent from now on. @throws KvError */
  async #round(
    nodes: readonly NodeId[],
    step: Omit<SnapshotStep, 'kind' | 'id'>,
  ): Promise<ReadonlyMap<NodeId, SerialReplyBody>> {
    const { clock } = this.#call.context;
    const { lateMs } = this.#participants;
    const replies = new Map<NodeId, SerialReplyBody | KvError>();
    const asked = nodes.map(async (nodeId) => {
      const tokens = this.#participants.nodes.get(nodeId);
      replies.set(
        nodeId,
        await ask(this.#call, nodeId, { kind: 'snapshot', id: this.id, tokens, ...step }),
      );
    });
    await Promise.all(asked.map((reply, at) => within(clock, lateMs(nodes[at]!), reply)));
    const unheard = new Set(
      nodes.filter((nodeId) => (replies.get(nodeId) ?? NO_REPLY) instanceof KvError),
    );
    const costsRange = this.#areNeeded(unheard);
    if (costsRange) await this.#awaitNeeded(Promise.all(asked), step.action !== 'keep');
    const heard = new Map<NodeId, SerialReplyBody>();
    for (const nodeId of nodes) {
      const reply = replies.get(nodeId) ?? NO_REPLY;
      if (!(reply instanceof KvError)) heard.set(nodeId, reply);
      else if (reply.code === 'KV_EPOCH_CHANGED' || (costsRange && reply.code === 'KV_OVERLOADED'))
        throw reply;
      else this.absent.set(nodeId, reply);
    }
    return heard;
  }

  /** A node that has replied before is not given up only because the call's time is short. @throws KvError */
  async #awaitNeeded(replies: Promise<unknown>, haveReplied: boolean): Promise<void> {
    const { lateMs, silentMs } = SNAPSHOT_LIMITS;
    const waitMs = Math.max(remainingMsOf(this.#call) / 3, haveReplied ? lateMs : 0);
    await within(this.#call.context.clock, Math.min(silentMs, waitMs), replies);
    if (haveReplied && remainingMsOf(this.#call) <= 0)
      throw new KvError(
        'KV_READ_TIMEOUT',
        'the snapshot did not open in time; retry, or raise the timeout',
      );
  }

  #late(nodes: readonly NodeId[]): KvError {
    const name = this.#call.context.router.nameOf(nodes[0]!);
    return new KvError(
      'KV_READ_TIMEOUT',
      `the snapshot did not open in time, because ${name} still waits for a transaction from before it; retry, or raise the timeout`,
    );
  }
}

export const NO_REPLY = new KvError('KV_READ_TIMEOUT', 'no reply in time');
