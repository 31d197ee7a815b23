import type { DirectPart, Fallback, IndirectReason } from '../../core/direct.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  isWrite,
  resultValueBytes,
  type ClientRequest,
  type ClientResult,
} from '../../core/operations.js';
import type { Timer } from '../../env/clock.js';
import type { OperationContext } from '../operations/operation-context.js';
import { isResponsive, type Attempt, type AttemptOwner } from '../operations/stall-detector.js';
import { isWarm, takesTurn } from '../policies/route-policy.js';
import { ClusterTime } from './cluster-time.js';
import { PartHeader, PartRequest } from './direct-part.js';
import type { DirectPlan, DirectQuorums } from './direct-quorums.js';
import { PartTally } from './part-tally.js';
import { RackRead } from './rack-read.js';
import { UnconfirmedWrite } from './unconfirmed-write.js';

export interface DirectCall {
  readonly request: ClientRequest;
  readonly plan: DirectPlan;
  /** Rotates the replicas. */
  readonly start: number;
  readonly timeoutMs: number;
}

/** The operation that a direct attempt belongs to. Agreement may still follow a fallback, until `release`. */
export interface DirectOwner {
  onAgreement(result: ClientResult): void;
  onFallback(fallback: Fallback): void;
}

/**
 * Sends the parts of one operation to a key's replicas, and turns from late replicas to spare ones.
 * A write goes to all replicas. A read asks one for the value, and others for digests. `PartTally`
 * says when that has succeeded, and everything else falls back to a coordinator.
 */
export class DirectAttempt implements AttemptOwner {
  readonly #context: OperationContext;
  readonly #quorums: DirectQuorums;
  readonly #call: DirectCall;
  readonly #tally: PartTally;
  readonly #time = new ClusterTime();
  readonly #sentMs: number;
  /** The same in all parts of a put, so that they store one expiry. */
  readonly #nodeMs: number;
  /** The parts that were sent, by replica. */
  readonly #parts: (PartRequest | undefined)[];
  #owner: DirectOwner | undefined;
  #timer: Timer | undefined;
  /** The replica that counts the operation, and whether it has. */
  #first = 0;
  #isCounted = false;
  #hasFallenBack = false;
  /** Set for a read whose first replica is in the client's rack. */
  #rackRead: RackRead | undefined;
  /** Set for a write that was acknowledged without some replica. */
  #unconfirmed: UnconfirmedWrite | undefined;

  constructor(context: OperationContext, quorums: DirectQuorums, call: DirectCall) {
    const { request, plan } = call;
    this.#context = context;
    this.#quorums = quorums;
    this.#call = call;
    this.#tally = new PartTally(request, plan);
    this.#parts = plan.nodes.map(() => undefined);
    this.#sentMs = context.clock.monotonicMs();
    this.#nodeMs =
      request.kind === 'put' ? quorums.nodeTime.arrivalMs(this.#sentMs, request.ttlMs) : 0;
  }

  get mayHaveApplied(): boolean {
    return this.#tally.mayHaveApplied;
  }

  start(owner: DirectOwner): void {
    const { request, plan, timeoutMs } = this.#call;
    const count = isWrite(request) ? plan.nodes.length : plan.needed;
    this.#first = this.#nextReplica();
    const attempt = this.#send(this.#first, 'counted', request.kind);
    if (!isWrite(request) && this.#context.rack?.has(plan.nodes[this.#first]!) === true)
      this.#rackRead = new RackRead(attempt);
    for (let sent = 1; sent < count; sent++)
      this.#send(this.#nextReplica(), 'plain', request.kind === 'get' ? 'exists' : request.kind);
    // A broken connection fails its part at once, so the owner is set only now.
    this.#owner = owner;
    const { lateMs, slowMs } = attempt.replyTime;
    const giveUpMs = Math.min(Math.max(LIMITS.stallFailoverMs, lateMs), timeoutMs / 2);
    this.#wait(Math.min(slowMs, giveUpMs), giveUpMs);
    this.#evaluate();
  }

  /** Ends the attempt without telling its owner, whose caller may now change its buffers. */
  release(): void {
    if (this.#owner === undefined) return;
    this.#owner = undefined;
    this.#timer?.cancel();
    this.#tally.states.forEach((state, replica) => {
      const isOpen = state === 'pending' || state === 'late';
      if (isOpen && this.#call.plan.connections[replica]!.hasUnsent?.() !== false)
        this.#parts[replica]!.detach();
    });
  }

  /** A silent replica is no overload, so its spare costs no token. */
  onStall({ connection }: Attempt): boolean {
    const replica = this.#call.plan.connections.indexOf(connection);
    if (this.#tally.states[replica] === 'pending') this.#giveUpOn(replica);
    this.#evaluate();
    return false;
  }

  /**
   * Returns the next replica to ask: the first in turn that is neither late nor cold, if there is one.
   * Among those, a read prefers the client's rack, where a cold replica yields only to a warm one.
   */
  #nextReplica(): number {
    const { request, plan, start } = this.#call;
    const { connections, nodes } = plan;
    const rack = isWrite(request) ? undefined : this.#context.rack;
    let elsewhere = -1;
    let late = -1;
    for (let i = 0; i < connections.length; i++) {
      const replica = (start + i) % connections.length;
      if (this.#tally.states[replica] !== 'unsent') continue;
      const connection = connections[replica]!;
      const isOwn = rack?.has(nodes[replica]!) === true;
      const hasTurn = takesTurn(connection, start) || (isOwn && !connections.some(isWarm));
      if (!hasTurn || this.#quorums.isLate(connection, this.#sentMs)) {
        if (late === -1) late = replica;
      } else if (rack === undefined || isOwn) return replica;
      else if (elsewhere === -1) elsewhere = replica;
    }
    return elsewhere === -1 ? late : elsewhere;
  }

  #send(replica: number, role: DirectPart['role'], kind: ClientRequest['kind']): Attempt {
    const { stalls } = this.#context;
    const { request, plan, timeoutMs } = this.#call;
    const header = new PartHeader(role, plan, this.#nodeMs);
    if (role === 'counted')
      header.waitedMs = this.#quorums.unreportedTimesOf(request).take(this.#sentMs);
    const part = new PartRequest(request, kind, header);
    const connection = plan.connections[replica]!;
    const attempt = stalls.watch(connection, request, this);
    this.#tally.states[replica] = 'pending';
    this.#parts[replica] = part;
    const leftMs = Math.min(this.#sentMs + timeoutMs - attempt.sentMs, LIMITS.requestMs);
    connection.operate(part.request, Math.max(1, leftMs), (result) => {
      const tookMs = this.#measure(attempt, role, result);
      this.#record(replica, result);
      const isServed = this.#tally.states[replica] === 'served';
      if (isServed && role === 'counted') attempt.replyTime.add(tookMs);
      if (this.#unconfirmed !== undefined) this.#unconfirmed.ended(replica);
      else this.#evaluate();
    });
    return attempt;
  }

  /** Records what a reply says about the speed of its node. Returns the time of the reply. */
  #measure(attempt: Attempt, role: DirectPart['role'], result: ClientResult | KvError): number {
    const { clock, rack, stalls, window } = this.#context;
    const { connection, health, sentMs } = attempt;
    const nowMs = clock.monotonicMs();
    stalls.ended(attempt);
    if (isResponsive(result)) health.recordReply(nowMs);
    else health.stalled(sentMs);
    if (result instanceof KvError) return nowMs - sentMs;
    const tookMs = rack?.record(attempt, result, stalls.pending) ?? nowMs - sentMs;
    this.#time.recordReply(result, nowMs - sentMs);
    this.#followNodeTime(result, sentMs);
    if (role !== 'counted') return tookMs;
    // The window sizes itself by the values that reads return.
    const bytes = resultValueBytes(result);
    window.recordReply(bytes);
    const isSlow = this.#rackRead?.recordReply(bytes ?? 0, nowMs);
    if (isSlow === false) this.#quorums.unmarkLate(connection);
    return tookMs;
  }

  #followNodeTime({ tookMs, direct }: ClientResult, sentMs: number): void {
    const { nodeTime } = this.#quorums;
    if (direct === undefined || direct.nowMs === 0) return;
    if (direct.declined === 'expiry') nodeTime.restart(direct.nowMs, sentMs);
    else nodeTime.record(direct.nowMs - tookMs, sentMs);
  }

  /** Counts a reply, and keeps later operations away from whatever has failed it. */
  #record(replica: number, result: ClientResult | KvError): void {
    const { request, plan } = this.#call;
    const failure = this.#tally.record(replica, result);
    const reply = result instanceof KvError ? undefined : result;
    if (reply?.direct?.declined !== undefined) this.#quorums.learn(plan, request, reply.direct);
    if (failure === 'down') this.#quorums.avoid(plan.connections[replica]!);
    if (failure !== undefined) return;
    if (replica === this.#first) this.#isCounted = true;
    if (reply?.isHot === true && this.#owner !== undefined) this.#quorums.markHot(request);
  }

  #evaluate(): void {
    const verdict = this.#owner === undefined ? undefined : this.#tally.verdict();
    if (verdict === 'agreed') this.#agree();
    else if (verdict !== undefined) this.#fallBack(verdict);
  }

  /** After `delayMs`, turns from late replicas to spare ones. Falls back after `giveUpMs`. */
  #wait(delayMs: number, giveUpMs: number): void {
    const { clock } = this.#context;
    this.#timer = clock.after(Math.ceil(delayMs), () => {
      // Timers run before socket reads, and this process may have been the late one.
      if (clock.afterReads === undefined) this.#onLate(giveUpMs - delayMs);
      else clock.afterReads(() => this.#onLate(giveUpMs - delayMs));
    });
  }

  #onLate(leftMs: number): void {
    if (this.#owner === undefined || this.#hasFallenBack) return;
    const { connections, needed } = this.#call.plan;
    const pending = this.#tally.replicasIn('pending');
    if (leftMs <= 0) {
      for (const replica of [...pending, ...this.#tally.replicasIn('late')])
        this.#quorums.avoid(connections[replica]!);
      this.#time.recordSilence();
      this.#fallBack('late');
      return;
    }
    const nowMs = this.#context.clock.monotonicMs();
    const graceMs = pending.includes(this.#first) ? (this.#rackRead?.graceMs(nowMs) ?? 0) : 0;
    if (graceMs >= 1 && graceMs < leftMs / 2) {
      this.#wait(graceMs, leftMs);
      return;
    }
    this.#wait(leftMs, leftMs);
    if (pending.every((replica) => connections[replica]!.hasUnsent?.() !== true))
      this.#time.lastWaitMs = leftMs;
    if (isWrite(this.#call.request) || needed === connections.length) return;
    for (const replica of pending) this.#quorums.markLate(connections[replica]!, nowMs);
    if (this.#quorums.spares.take(nowMs)) for (const replica of pending) this.#giveUpOn(replica);
  }

  /** Stops relying on a replica. A read asks a spare one, for the value if it has none yet. */
  #giveUpOn(replica: number): void {
    this.#tally.states[replica] = 'late';
    const spare = this.#owner === undefined || this.#hasFallenBack ? -1 : this.#nextReplica();
    if (spare !== -1) this.#send(spare, 'plain', this.#tally.lacksValue ? 'get' : 'exists');
  }

  #agree(): void {
    const { request, plan } = this.#call;
    const tally = this.#tally;
    const owner = this.#owner;
    const nowMs = this.#context.clock.monotonicMs();
    const tookMs = this.#time.after(nowMs - this.#sentMs);
    const coordinator = plan.nodes[this.#first]!.name;
    this.release();
    if (!this.#hasFallenBack) this.#quorums.count();
    this.#quorums.spares.refill();
    this.#quorums.unreportedTimesOf(request).add(tookMs, nowMs);
    if (tally.read !== undefined) {
      const { found, value, version, expiresAtMs } = tally.read;
      const kind = 'read';
      const trace = undefined;
      owner?.onAgreement({ kind, found, value, version, expiresAtMs, coordinator, tookMs, trace });
    } else if (isWrite(request) && request.version !== undefined) {
      const acks = tally.replicasIn('served').map((replica) => plan.nodes[replica]!.name);
      if (acks.length < plan.nodes.length) {
        const write = { plan, tally, part: this.#parts[this.#first]! };
        this.#unconfirmed = new UnconfirmedWrite(this.#context, this.#quorums, write);
      }
      const { version } = request;
      const kind = 'written' as const;
      const warnings = [] as const;
      const trace = undefined;
      owner?.onAgreement({ kind, version, acks, coordinator, tookMs, warnings, trace });
    }
  }

  #fallBack(reason: IndirectReason): void {
    if (this.#hasFallenBack) return;
    this.#hasFallenBack = true;
    this.#timer?.cancel();
    this.#quorums.count(reason);
    const lostMs = this.#time.after(this.#context.clock.monotonicMs() - this.#sentMs);
    this.#owner?.onFallback({ reason, lostMs, isCounted: this.#isCounted });
  }
}
