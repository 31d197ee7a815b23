import type { DirectPart, Fallback, IndirectReason } from '../../core/direct.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  isWrite,
  resultValueBytes,
  type ClientRequest,
  type ClientResult,
} from '../../core/operations.js';
import { isSame } from '../../core/serial/paxos-rules.js';
import type { Timer } from '../../env/clock.js';
import type { OperationContext } from '../operations/operation-context.js';
import { isResponsive, type Attempt, type AttemptOwner } from '../operations/stall-detector.js';
import { isWarm, takesTurn } from '../policies/route-policy.js';
import type { ClientConnection } from '../transport.js';
import { PartHeader, PartRequest } from './direct-part.js';
import type { DirectPlan, DirectQuorums } from './direct-quorums.js';
import { RackRead } from './rack-read.js';

type Read = Extract<ClientResult, { readonly kind: 'read' }>;

/**
 * What a replica has done with its part. A `late` one still counts if it replies, but is not relied
 * on. A `superseded` one has a newer version, so it needs no hint.
 */
type PartState = 'unsent' | 'pending' | 'late' | 'served' | 'superseded' | 'failed';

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
 * Asks a key's replicas for one operation, and counts their replies.
 *
 * A write goes to all replicas, and succeeds once enough have stored it. A replica that misses it
 * gets a hint from one that has it. A read asks one replica for the value and others for digests,
 * and succeeds only if no two replies differ. Everything else falls back to a coordinator.
 */
export class DirectAttempt implements AttemptOwner {
  readonly #context: OperationContext;
  readonly #quorums: DirectQuorums;
  readonly #request: ClientRequest;
  readonly #plan: DirectPlan;
  readonly #start: number;
  readonly #timeoutMs: number;
  readonly #states: PartState[];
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
  /** Set for a read whose first replica is in the client's rack. */
  #rackRead: RackRead | undefined;
  /** The replies so far agree with this one. It has the value, if any has. */
  #read: Read | undefined;
  #reason: IndirectReason | undefined;
  /** The shortest time that a part and its reply spent outside their node. */
  #transitMs = Infinity;
  /** The longest time that a replica is known to have taken for its part. */
  #replicaMs = 0;
  /** The length of the last wait, if all parts had left when it began. */
  #lastWaitMs = 0;
  #isApplied = false;
  #hasFallenBack = false;
  /** The parts and hints that an acknowledged write still waits for. */
  #unconfirmed = 0;

  constructor(context: OperationContext, quorums: DirectQuorums, call: DirectCall) {
    this.#context = context;
    this.#quorums = quorums;
    this.#request = call.request;
    this.#plan = call.plan;
    this.#start = call.start;
    this.#timeoutMs = call.timeoutMs;
    this.#states = call.plan.nodes.map(() => 'unsent');
    this.#parts = call.plan.nodes.map(() => undefined);
    this.#sentMs = context.clock.monotonicMs();
    this.#nodeMs =
      call.request.kind === 'put'
        ? quorums.nodeTime.arrivalMs(this.#sentMs, call.request.ttlMs)
        : 0;
  }

  /** Whether some replica has stored the write, or may still store it. */
  get mayHaveApplied(): boolean {
    return isWrite(this.#request) && (this.#isApplied || this.#open() > 0);
  }

  start(owner: DirectOwner): void {
    const request = this.#request;
    const plan = this.#plan;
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
    const giveUpMs = Math.min(Math.max(LIMITS.stallFailoverMs, lateMs), this.#timeoutMs / 2);
    this.#wait(Math.min(slowMs, giveUpMs), giveUpMs);
    this.#evaluate();
  }

  /** Ends the attempt without telling its owner, whose caller may now change its buffers. */
  release(): void {
    if (this.#owner === undefined) return;
    this.#owner = undefined;
    this.#timer?.cancel();
    this.#states.forEach((state, replica) => {
      if (isOpen(state) && this.#plan.connections[replica]!.hasUnsent?.() !== false)
        this.#parts[replica]!.detach();
    });
  }

  /** A silent replica is no overload, so its spare costs no token. */
  onStall({ connection }: Attempt): boolean {
    const replica = this.#plan.connections.indexOf(connection);
    if (this.#states[replica] === 'pending') this.#giveUpOn(replica);
    this.#evaluate();
    return false;
  }

  /**
   * Returns the next replica to ask: the first in turn that is neither late nor cold, if there is one.
   * Among those, a read prefers the client's rack, where a cold replica yields only to a warm one.
   */
  #nextReplica(): number {
    const { connections, nodes } = this.#plan;
    const rack = isWrite(this.#request) ? undefined : this.#context.rack;
    let elsewhere = -1;
    let late = -1;
    for (let i = 0; i < connections.length; i++) {
      const replica = (this.#start + i) % connections.length;
      if (this.#states[replica] !== 'unsent') continue;
      const connection = connections[replica]!;
      const isOwn = rack?.has(nodes[replica]!) === true;
      const hasTurn = takesTurn(connection, this.#start) || (isOwn && !connections.some(isWarm));
      if (!hasTurn || this.#quorums.isLate(connection, this.#sentMs)) {
        if (late === -1) late = replica;
      } else if (rack === undefined || isOwn) return replica;
      else if (elsewhere === -1) elsewhere = replica;
    }
    return elsewhere === -1 ? late : elsewhere;
  }

  #send(replica: number, role: DirectPart['role'], kind: ClientRequest['kind']): Attempt {
    const { clock, rack, stalls } = this.#context;
    const request = this.#request;
    const plan = this.#plan;
    const timeoutMs = this.#timeoutMs;
    const header = new PartHeader(role, plan, this.#nodeMs);
    if (role === 'counted')
      header.waitedMs = this.#quorums.unreportedTimesOf(request).take(this.#sentMs);
    const part = new PartRequest(request, kind, header);
    const connection = plan.connections[replica]!;
    const attempt = stalls.watch(connection, request, this);
    this.#states[replica] = 'pending';
    this.#parts[replica] = part;
    const leftMs = Math.min(this.#sentMs + timeoutMs - attempt.sentMs, LIMITS.requestMs);
    connection.operate(part.request, Math.max(1, leftMs), (result) => {
      const nowMs = clock.monotonicMs();
      stalls.ended(attempt);
      if (isResponsive(result)) attempt.health.recordReply(nowMs);
      else attempt.health.stalled(attempt.sentMs);
      let tookMs = nowMs - attempt.sentMs;
      if (!(result instanceof KvError)) {
        tookMs = rack?.record(attempt, result, stalls.pending) ?? tookMs;
        this.#recordTimes(result, attempt.sentMs, nowMs);
        if (role === 'counted') this.#recordValue(connection, resultValueBytes(result), nowMs);
      }
      this.#states[replica] = this.#record(replica, result);
      if (this.#states[replica] === 'served' && role === 'counted') attempt.replyTime.add(tookMs);
      if (this.#unconfirmed > 0) this.#requestHint(replica);
      else this.#evaluate();
    });
    return attempt;
  }

  #recordValue(connection: ClientConnection, bytes: number | undefined, nowMs: number): void {
    // The window sizes itself by the values that reads return.
    this.#context.window.recordReply(bytes);
    const isSlow = this.#rackRead?.recordReply(bytes ?? 0, nowMs);
    if (isSlow === false) this.#quorums.unmarkLate(connection);
  }

  #recordTimes({ tookMs, direct }: ClientResult, sentMs: number, nowMs: number): void {
    const { nodeTime } = this.#quorums;
    this.#transitMs = Math.min(this.#transitMs, nowMs - sentMs - tookMs);
    this.#replicaMs = Math.max(this.#replicaMs, tookMs + (direct?.stalledMs ?? 0));
    if (direct === undefined || direct.nowMs === 0) return;
    if (direct.declined === 'expiry') nodeTime.restart(direct.nowMs, sentMs);
    else nodeTime.record(direct.nowMs - tookMs, sentMs);
  }

  #record(replica: number, result: ClientResult | KvError): PartState {
    const plan = this.#plan;
    const request = this.#request;
    const direct = result instanceof KvError ? undefined : result.direct;
    if (direct?.declined !== undefined) {
      this.#reason ??= direct.declined;
      this.#quorums.learn(plan, request, direct);
      if (direct.declined === 'down') this.#quorums.avoid(plan.connections[replica]!);
      return direct.declined === 'differ' ? 'superseded' : 'failed';
    }
    this.#isApplied ||= !(result instanceof KvError) || result.outcome === 'unknown';
    // Two addresses may lead to one node, whose replies must not count twice.
    if (result instanceof KvError || !direct || result.coordinator !== plan.nodes[replica]!.name) {
      this.#reason ??= 'down';
      this.#quorums.avoid(plan.connections[replica]!);
      return 'failed';
    }
    if (replica === this.#first) this.#isCounted = true;
    if (result.isHot === true && this.#owner !== undefined) this.#quorums.markHot(request);
    if (result.kind !== 'read') return 'served';
    if (this.#read !== undefined && !agree(this.#read, result)) {
      this.#reason = 'differ';
      return 'failed';
    }
    if (this.#read?.value === undefined) this.#read = result;
    return 'served';
  }

  #evaluate(): void {
    if (this.#owner === undefined) return;
    const request = this.#request;
    const plan = this.#plan;
    const served = this.#count('served');
    if (!isWrite(request)) {
      if (this.#reason !== undefined) this.#fallBack(this.#reason);
      else if (served >= plan.needed && !this.#lacksValue()) this.#agree();
    } else if (served >= plan.needed) this.#agree();
    else if (this.#reason !== undefined) {
      // A write that no replica has stored waits for all replies, which may prove that none will.
      const pending = this.#count('pending');
      if (pending === 0 || (served > 0 && served + pending < plan.needed))
        this.#fallBack(this.#reason);
    }
  }

  #lacksValue(): boolean {
    const read = this.#read;
    return this.#request.kind === 'get' && read?.found !== false && read?.value === undefined;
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
    const { connections } = this.#plan;
    const pending = this.#replicasIn('pending');
    if (leftMs <= 0) {
      for (const replica of [...pending, ...this.#replicasIn('late')])
        this.#quorums.avoid(connections[replica]!);
      // This client has just read its sockets, so the replicas were silent for all of that wait.
      this.#replicaMs = Math.max(this.#replicaMs, this.#lastWaitMs);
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
      this.#lastWaitMs = leftMs;
    if (isWrite(this.#request) || this.#plan.needed === connections.length) return;
    for (const replica of pending) this.#quorums.markLate(connections[replica]!, nowMs);
    if (this.#quorums.spares.take(nowMs)) for (const replica of pending) this.#giveUpOn(replica);
  }

  /** Stops relying on a replica. A read asks a spare one, for the value if it has none yet. */
  #giveUpOn(replica: number): void {
    this.#states[replica] = 'late';
    const spare = this.#owner === undefined || this.#hasFallenBack ? -1 : this.#nextReplica();
    if (spare !== -1) this.#send(spare, 'plain', this.#lacksValue() ? 'get' : 'exists');
  }

  #agree(): void {
    const request = this.#request;
    const plan = this.#plan;
    const owner = this.#owner;
    const nowMs = this.#context.clock.monotonicMs();
    const tookMs = this.#clusterMs(nowMs);
    const coordinator = plan.nodes[this.#first]!.name;
    this.release();
    if (!this.#hasFallenBack) this.#quorums.count();
    this.#quorums.spares.refill();
    this.#quorums.unreportedTimesOf(request).add(tookMs, nowMs);
    if (this.#read !== undefined) {
      const { found, value, version, expiresAtMs } = this.#read;
      const kind = 'read';
      const trace = undefined;
      owner?.onAgreement({ kind, found, value, version, expiresAtMs, coordinator, tookMs, trace });
    } else if (isWrite(request) && request.version !== undefined) {
      const acks = this.#replicasIn('served').map((replica) => plan.nodes[replica]!.name);
      if (acks.length < plan.nodes.length) this.#awaitOtherReplicas();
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
    const lostMs = this.#clusterMs(this.#context.clock.monotonicMs());
    this.#owner?.onFallback({ reason, lostMs, isCounted: this.#isCounted });
  }

  /**
   * The time of the slowest replica so far. This client's clock also runs while its program
   * is busy, so it only caps that time: a part may have arrived late in a node's stall.
   */
  #clusterMs(nowMs: number): number {
    const waitedMs = nowMs - this.#sentMs - Math.max(0, this.#transitMs);
    return Math.max(0, Math.min(this.#replicaMs, waitedMs));
  }

  /** Waits for the replicas that an acknowledged write did not need. */
  #awaitOtherReplicas(): void {
    this.#parts[this.#first]!.keepKey();
    this.#quorums.beginUnconfirmedWrite();
    this.#unconfirmed = this.#states.length - this.#count('served');
    this.#states.forEach((state, replica) => {
      if (state === 'failed' || state === 'superseded') this.#requestHint(replica);
    });
  }

  /** Asks the replicas that have the write, in turn, to keep a hint for one that missed it. */
  #requestHint(missed: number, holders = this.#replicasIn('served')): void {
    const { nodes, connections } = this.#plan;
    const [holder] = holders;
    if (this.#states[missed] !== 'failed' || holder === undefined || this.#context.isClosed()) {
      if (--this.#unconfirmed === 0) this.#quorums.endUnconfirmedWrite();
      return;
    }
    const header = new PartHeader('hint', this.#plan, this.#nodeMs);
    header.missed = nodes[missed]!.nodeId;
    const { request } = new PartRequest(this.#parts[this.#first]!.request, 'exists', header);
    connections[holder]!.operate(request, LIMITS.requestMs, (result) => {
      const isKept = !(result instanceof KvError) && result.direct?.declined === undefined;
      this.#requestHint(missed, isKept ? [] : holders.slice(1));
    });
  }

  #replicasIn(wanted: PartState): number[] {
    const replicas: number[] = [];
    for (let replica = 0; replica < this.#states.length; replica++)
      if (this.#states[replica] === wanted) replicas.push(replica);
    return replicas;
  }

  #count(wanted: PartState): number {
    let count = 0;
    for (const state of this.#states) if (state === wanted) count += 1;
    return count;
  }

  #open(): number {
    return this.#count('pending') + this.#count('late');
  }
}

function isOpen(state: PartState): boolean {
  return state === 'pending' || state === 'late';
}

function agree(a: Read, b: Read): boolean {
  return (
    isSame(a.version, b.version) &&
    a.direct?.checksum === b.direct?.checksum &&
    isSame(a.direct?.vote, b.direct?.vote)
  );
}
