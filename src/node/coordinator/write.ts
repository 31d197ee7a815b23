import { expected, withClause, KvError, type ReplicaReport } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { DataReply } from '../../core/messages.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import { tokenOf } from '../../core/ring/token.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import type { HlcService, VersionUse } from '../../core/version/hlc.js';
import { highestOf } from '../../core/version/hlc.js';
import { encodeRecord } from '../../core/version/record-codec.js';
import { expiryOfPut } from '../../core/version/time-to-live.js';
import { compareVersions, formatVersion, type Version } from '../../core/version/version.js';
import { filled } from '../../stdx/filled.js';
import { transientBytes } from '../../stdx/transient-bytes.js';
import type { WritePath } from '../routing/forwarded-write.js';
import type { Waiter } from '../routing/hedging.js';
import {
  noteWithPath,
  observeReply,
  outcomesOf,
  traceSkipped,
  type AttemptProgress,
  type OperationContext,
  type TimedReply,
} from '../routing/operation-context.js';
import { OperationTimer, type TimedOperation } from '../routing/operation-timers.js';
import { provesNotApplied, reportOutcomes } from '../routing/replica-outcome.js';
import type { OwnerSet } from '../routing/replica-plan.js';
import { findRoute, newerPlacement, type Route } from '../routing/route.js';
import type { TraceRecorder } from '../routing/trace-recorder.js';
import type { WriteFanout } from '../routing/write-fanout.js';
import type { HintedHandoff, SentWrite } from './hinted-handoff.js';
import { explainFailedWrite, type FailedWrite } from './write-failure.js';
import { holdsWrite, isNewlyStored, settlementOf, WriteQuorum } from './write-quorum.js';
import type { WriteClientRequest, WriteResult, WriteTask } from './write-task.js';

/**
 * Coordinates one write, from planning to response.
 *
 * The write goes to all replicas in parallel and is acknowledged when it meets the level under a
 * plan that is still current. A fenced write is replanned with the same version.
 *
 * Only the issuer of a version may restamp a superseded write. If the coordinator issued it, the
 * coordinator restamps above the newer version. Otherwise it returns KV_SUPERSEDED, because it
 * cannot know whether the client is still waiting. Deadlines travel as durations, so after a pause
 * an attempt looks fresh even if another node acknowledged the operation long ago. Restamping it
 * would resurrect a value that has since been overwritten.
 */
export class WriteOperation implements TimedOperation, AttemptOwner, Waiter {
  readonly requestKind = 'write';
  readonly context: OperationContext;
  readonly trace: TraceRecorder | undefined;
  readonly #handoff: HintedHandoff;
  readonly #task: WriteTask;
  readonly #timer = new OperationTimer(this);
  readonly #token: number;
  #version: Version | undefined;
  #expiresAtMs: number | undefined;
  #attempt: WriteAttempt | undefined;
  /** An earlier attempt may have applied on some replica. */
  #earlierMayApply: boolean;
  #restamps = 0;
  #replans = 0;
  #finished = false;

  constructor(context: OperationContext, handoff: HintedHandoff, task: WriteTask) {
    this.context = context;
    this.#handoff = handoff;
    this.#task = task;
    this.trace = task.trace;
    this.#token = task.token ?? tokenOf(task.request.key);
    this.#version = task.assigned?.version ?? task.request.version;
    this.#earlierMayApply = task.assigned !== undefined && task.restoresInto === undefined;
  }

  start(): void {
    this.context.timers.set(this.#timer, this.#task.deadlineMs);
    this.#plan();
  }

  /**
   * Fires at the deadline, or when a superseded or `any` write has waited too long for a slow
   * replica.
   */
  onTimer(): void {
    const attempt = this.#attempt;
    if (attempt === undefined || this.remainingMs() <= 0) {
      this.#fail();
      return;
    }
    this.context.timers.set(this.#timer, this.#task.deadlineMs);
    const verdict = attempt.quorum.verdictOfReplies();
    if (verdict === 'superseded') this.#restampIfLate(attempt);
    else if (verdict === 'impossible' && takesHints(attempt)) this.#fallBackToHints(attempt);
  }

  isAwaited(replica: number): boolean {
    return this.#attempt?.quorum.states[replica] === 'pending';
  }

  /** Always true: a write that gives up on a late replica is restamped, which sends it again. */
  hasSpare(): boolean {
    return true;
  }

  /** Describes each replica's reply so far. */
  reports(): readonly ReplicaReport[] {
    return this.#attempt ? reportOutcomes(outcomesOf(this.context, this.#attempt), true) : [];
  }

  #restampIfLate(attempt: WriteAttempt): void {
    const { context, trace } = this;
    const { late, isHedge, nextMs } = context.hedging.evaluate(attempt, this, trace ? [trace] : []);
    if (isHedge) context.hedging.countWin();
    if (late.length > 0) this.#restampOrFail(attempt);
    else this.#wakeAt(nextMs);
  }

  #plan(): void {
    const { namespace, level } = this.#task.request;
    const query = { operation: 'write', namespace, token: this.#token, level } as const;
    const route = findRoute(this.context, query);
    if (route instanceof KvError) {
      this.#refuse(route);
      return;
    }
    if (!appliesTo(this.#task, route.namespace)) {
      this.#refuse(
        new KvError('KV_EPOCH_CHANGED', 'the namespace was recreated during the write; retry'),
      );
      return;
    }
    // The first write opens the cluster. After that, a joining node must receive data before it
    // owns ranges.
    if (!route.planCache.view.metadata.opened) {
      this.#planAfter(this.context.metadata.open(this.remainingMs()));
      return;
    }
    const version = this.#version ?? issue(this.context.hlc);
    if (version instanceof KvError) {
      this.#refuse(version);
      return;
    }
    this.#version = version;
    const { request, assigned } = this.#task;
    if (request.kind === 'put')
      this.#expiresAtMs ??= expiryOfPut(request, route.namespace.defaultTtlMs, this.context);
    const attempt = beginWriteAttempt(route, {
      request,
      assigned,
      token: this.#token,
      version,
      expiresAtMs: this.#expiresAtMs,
      reportsNew: this.#task.reportsNew,
    });
    this.#send(this.#task.restoresInto === undefined ? attempt : asRestore(attempt));
  }

  #planAfter(metadata: Promise<unknown>): void {
    void metadata.then(
      () => {
        if (!this.#finished) this.#plan();
      },
      (error: unknown) => {
        this.#refuse(expected(error));
      },
    );
  }

  #send(attempt: WriteAttempt): void {
    this.#attempt = attempt;
    // Level `any` falls back to hints once the replicas have been silent for half of the time left.
    if (takesHints(attempt)) this.#wakeAt(this.#task.deadlineMs - this.remainingMs() / 2);
    sendWrite(this, attempt);
    // With no live replica, no reply will arrive.
    if (attempt === this.#attempt && takesHints(attempt)) this.#evaluate(attempt);
  }

  isCurrent(attempt: WriteAttempt): boolean {
    return attempt === this.#attempt;
  }

  onReply(attempt: WriteAttempt, replica: number, reply: DataReply): void {
    if (reply.kind === 'fenced') {
      this.#replan(attempt, reply.epoch);
      return;
    }
    attempt.quorum.settle(replica, settlementOf(reply));
    this.#evaluate(attempt);
    // Pending replicas may still meet the level, but once they are late, a restamp is quicker.
    if (attempt !== this.#attempt || !attempt.quorum.states.includes('superseded')) return;
    if (attempt.quorum.verdictOfReplies() === 'superseded')
      this.#wakeAt(this.context.hedging.lateAtMs(attempt, this));
  }

  onLateReply(attempt: WriteAttempt, replica: number, reply: DataReply): void {
    this.#handoff.onLateReply(attempt, replica, reply);
  }

  #wakeAt(atMs: number): void {
    this.context.timers.set(this.#timer, Math.min(this.#task.deadlineMs, atMs));
  }

  #evaluate(attempt: WriteAttempt): void {
    switch (attempt.quorum.verdict()) {
      case 'waiting':
        return;
      case 'acknowledged':
        this.#acknowledge(attempt);
        return;
      case 'superseded':
        this.#restampOrFail(attempt);
        return;
      case 'impossible':
        if (takesHints(attempt)) this.#fallBackToHints(attempt);
        else this.#fail();
    }
  }

  /** Satisfies level `any` with durable hints for all replicas, when none accepts the write. */
  #fallBackToHints(attempt: WriteAttempt): void {
    if (attempt.hinted) return;
    const supersededBy = this.#supersedeIfTooOld(attempt);
    if (supersededBy !== undefined) {
      this.#fail({ reason: 'its version is too old to wait as a hint', supersededBy });
      return;
    }
    this.#handoff.keep(attempt, (kept) => {
      if (attempt !== this.#attempt) return;
      const { version, route } = attempt;
      const warnings = [
        { code: 'KV_HINTED_ONLY', message: hintWarning(this.context, attempt) } as const,
      ];
      const acks = confirmedBy(this.context, attempt);
      if (kept) this.#finish({ version, route, acks, warnings });
      else if (attempt.quorum.verdict() === 'impossible')
        this.#fail({ reason: 'hints could not be stored for them' });
    });
  }

  /** A purge could pass a client's old version while the hint, its only copy, is still valid. */
  #supersedeIfTooOld({ route }: WriteAttempt): Version | undefined {
    const { settings } = route.planCache.view.metadata;
    const { version } = this.#task.request;
    if (version === undefined) return undefined;
    const nowMs = this.context.hlc.versionMs();
    if (nowMs - version.ms <= purgePolicyOf(settings).hintedAgeMaxMs) return undefined;
    return highestOf(Math.floor(nowMs - settings.clockSkewMaxMs));
  }

  #acknowledge(attempt: WriteAttempt): void {
    // The replies may have come from former owners, so check that the plan is still current.
    const newer = newerPlacement(this.context, attempt.route);
    if (newer !== undefined) {
      this.#replan(attempt, newer);
      return;
    }
    const { route, version } = attempt;
    const shortfall = route.planCache.shortfall(route.namespace);
    this.#finish({
      version,
      route,
      acks: confirmedBy(this.context, attempt),
      warnings: shortfall === undefined ? [] : [{ code: 'KV_FEWER_COPIES', message: shortfall }],
      isNew: this.#task.reportsNew && isNewlyStored(route.requirement, attempt.replies),
    });
    this.#handoff.follow(attempt, this.#task.deadlineMs);
  }

  /** Handles a write that can meet its level only with a newer version. */
  #restampOrFail(attempt: WriteAttempt): void {
    const highest = highestKnown(attempt);
    const reason = `a newer version ${formatVersion(highest)} exists`;
    if (this.#task.assigned !== undefined) {
      this.#fail({ reason: 'the set has a value from before the purge watermark; repair the key' });
    } else if (this.#task.request.version !== undefined) {
      this.#fail({ reason, supersededBy: highest });
    } else if (this.#restamps === LIMITS.restamps) {
      this.#fail({
        reason: `${reason}, and the write was already restamped ${LIMITS.restamps} times`,
      });
    } else {
      this.#retire(attempt);
      this.#restamp(highest, reason);
    }
  }

  #restamp(above: Version, reason: string): void {
    const { hlc, metrics, router, timers } = this.context;
    this.#restamps += 1;
    timers.set(this.#timer, this.#task.deadlineMs);
    metrics.restamps.inc();
    hlc.observe(above);
    this.#version = undefined;
    this.trace?.note(router.nameOf(router.ownId), 'restamp', reason);
    this.#plan();
  }

  #replan(attempt: WriteAttempt, epoch: number): void {
    if (this.#replans === LIMITS.replans) {
      this.#fail({ reason: `the placement changed ${LIMITS.replans} times during the write` });
      return;
    }
    this.#retire(attempt);
    this.#replans += 1;
    this.context.metrics.replans.inc();
    this.#planAfter(this.context.metadata.catchUp(epoch, this.remainingMs()));
  }

  /**
   * Abandons an attempt, and remembers whether it may still apply. Later replies to it do not
   * affect the result.
   */
  #retire(attempt: WriteAttempt): void {
    this.#earlierMayApply ||=
      attempt.hinted || !outcomesOf(this.context, attempt).every(provesNotApplied);
    this.#attempt = undefined;
  }

  /**
   * Fails with an error raised before sending. Reports outcome `unknown` if an earlier attempt may
   * apply.
   */
  #refuse(error: KvError): void {
    if (!this.#earlierMayApply) {
      this.#finish(error);
      return;
    }
    const options = { code: 'KV_WRITE_TIMEOUT', outcome: 'unknown', cause: error } as const;
    this.#finish(withClause(error, 'an earlier attempt may still apply', options));
  }

  #fail({
    reason,
    supersededBy,
  }: Partial<Pick<FailedWrite, 'reason' | 'supersededBy'>> = {}): void {
    const attempt = this.#attempt;
    if (attempt === undefined) {
      const message = 'write timeout: the cluster metadata did not arrive in time';
      this.#refuse(new KvError('KV_WRITE_TIMEOUT', message));
      return;
    }
    const error = explainFailedWrite({
      requirement: attempt.route.requirement,
      route: attempt.route,
      outcomes: outcomesOf(this.context, attempt),
      timedOut: this.remainingMs() <= 0,
      earlierMayApply: this.#earlierMayApply || attempt.hinted,
      supersededBy,
      reason,
    });
    this.#finish(error);
    // Store hints for a write that may have applied. A write reported as not applied must stay
    // unapplied.
    if (error.outcome === 'unknown') this.#handoff.follow(attempt, this.#task.deadlineMs);
  }

  #finish(result: WriteResult | KvError): void {
    if (this.#finished) return;
    this.#finished = true;
    this.#attempt = undefined;
    this.context.timers.cancel(this.#timer);
    this.#task.done(result);
  }

  /** Negative after the deadline. */
  remainingMs(): number {
    return this.#task.deadlineMs - this.context.clock.monotonicMs();
  }
}

/** False if the namespace was recreated: with another mode, or for a restore with another id. */
function appliesTo({ assigned, restoresInto }: WriteTask, { id, mode }: Namespace): boolean {
  if (restoresInto !== undefined) return id === restoresInto;
  return mode === (assigned === undefined ? 'lww' : 'siblings');
}

/**
 * Makes an attempt a background repair: it yields to clients' writes, and succeeds if a replica has
 * a newer record.
 */
function asRestore(attempt: WriteAttempt): WriteAttempt {
  const { kind, epoch, namespace, key, record: encoded } = attempt.request;
  const request = { kind, epoch, namespace, key, record: encoded, repair: true, background: true };
  return Object.assign(attempt, { request });
}

/** Issues a version, or returns the reason why the clock cannot. */
export function issue(hlc: HlcService, use?: VersionUse): Version | KvError {
  try {
    return hlc.issue(use);
  } catch (error) {
    if (error instanceof KvError) return error;
    throw error;
  }
}

/** The write that an attempt belongs to. */
interface AttemptOwner {
  readonly context: OperationContext;
  readonly trace: TraceRecorder | undefined;
  remainingMs(): number;
  /** False once the write has finished, replanned or restamped. */
  isCurrent(attempt: WriteAttempt): boolean;
  /** Called for each reply recorded in the current attempt. */
  onReply(attempt: WriteAttempt, replica: number, reply: DataReply): void;
  /** Called for a reply to an attempt that is no longer current. */
  onLateReply(attempt: WriteAttempt, replica: number, reply: DataReply): void;
}

/** Sends an attempt to all live replicas and records their replies. */
function sendWrite(owner: AttemptOwner, attempt: WriteAttempt): void {
  const { context, trace } = owner;
  const { plan, alive } = attempt;
  traceSkipped(context, trace, { plan, alive, what: 'write' });
  const fanout = context.fanouts.begin(trace);
  let own: number | undefined;
  for (let replica = 0; replica < alive.length; replica++) {
    if (alive[replica] !== true) continue;
    if (plan.replicas[replica]!.nodeId === context.router.ownId) own = replica;
    else sendTo(owner, attempt, { replica, fanout });
  }
  fanout.flush();
  // Call the local replica last, so that its work does not delay the network sends.
  if (own !== undefined) sendTo(owner, attempt, { replica: own, fanout });
}

function sendTo(
  owner: AttemptOwner,
  attempt: WriteAttempt,
  { replica, fanout }: { readonly replica: number; readonly fanout: WriteFanout },
): void {
  // A synchronous reply may already have finished the attempt.
  if (!owner.isCurrent(attempt)) return;
  const { router, clock } = owner.context;
  const { nodeId } = attempt.plan.replicas[replica]!;
  attempt.sentAtMs[replica] = clock.monotonicMs();
  const { trace } = owner;
  if (trace !== undefined) attempt.steps[replica] = trace.begin(router.nameOf(nodeId), 'write');
  const envelope = { request: attempt.request, remainingMs: owner.remainingMs() };
  fanout.send(nodeId, envelope, (reply, path) => {
    record(owner, attempt, { replica, reply, path });
  });
}

interface WriteReply {
  readonly replica: number;
  readonly reply: DataReply;
  readonly path: WritePath | undefined;
}

function record(
  owner: AttemptOwner,
  attempt: WriteAttempt,
  { replica, reply, path }: WriteReply,
): void {
  const { context, trace } = owner;
  const { nodeId } = attempt.plan.replicas[replica]!;
  observeReply(context, reply);
  if (reply.kind === 'corrupt') {
    const { namespace } = attempt.route;
    context.reportCorrupt({ namespace: namespace.name, key: attempt.request.key, nodeId });
  }
  if (!owner.isCurrent(attempt)) {
    owner.onLateReply(attempt, replica, reply);
    return;
  }
  const atMs = context.clock.monotonicMs();
  attempt.replies[replica] = { reply, atMs, mayHaveApplied: path?.mayHaveApplied };
  trace?.end(attempt.steps[replica]!, noteWithPath(context, noteOfWrite(reply), path));
  owner.onReply(attempt, replica, reply);
}

/** One attempt at a write, using one route and one version. */
interface WriteAttempt extends AttemptProgress, SentWrite {
  readonly route: Route;
  readonly version: Version;
  readonly sentAtMs: (number | undefined)[];
  readonly replies: (TimedReply | undefined)[];
  /** Trace step indexes by plan position; empty if tracing is off. */
  readonly steps: number[];
}

/** A write request with its version. */
interface StampedWrite extends Pick<WriteTask, 'assigned' | 'reportsNew'> {
  readonly request: WriteClientRequest;
  readonly token: number;
  readonly version: Version;
  readonly expiresAtMs: number | undefined;
}

/**
 * Creates an attempt. Marks every live replica as pending before sending, because replies can be
 * synchronous.
 */
function beginWriteAttempt(route: Route, stamped: StampedWrite): WriteAttempt {
  const { plan, requirement, alive, namespace } = route;
  const quorum = new WriteQuorum(requirement, plan.replicas.length);
  for (let replica = 0; replica < alive.length; replica++)
    if (alive[replica] === true) quorum.begin(replica, 'pending');
  return {
    route,
    plan,
    alive,
    quorum,
    version: stamped.version,
    token: stamped.token,
    request: {
      kind: 'write',
      epoch: plan.epoch,
      namespace: namespace.id,
      key: stamped.request.key,
      record: stamped.assigned?.encoded ?? recordOf(namespace, stamped),
      repair: false,
      background: undefined,
      reportsNew: stamped.reportsNew === true || undefined,
    },
    sentAtMs: filled(plan.replicas.length, undefined),
    replies: filled(plan.replicas.length, undefined),
    steps: [],
    hinted: false,
    awaited: undefined,
  };
}

const NO_VALUE = new Uint8Array(0);

/** Encodes the record of a client's write. */
export function recordOf(
  namespace: Namespace,
  { request, token, version, expiresAtMs }: StampedWrite,
): Uint8Array {
  const dataKey = encodeDataKey({ namespace: namespace.id, token, key: request.key });
  const content = {
    version,
    tombstone: request.kind === 'delete',
    expiresAtMs,
    value: request.kind === 'put' ? request.value : NO_VALUE,
  };
  return encodeRecord(dataKey, content, transientBytes);
}

/** Summarises a write reply for the trace. */
function noteOfWrite(reply: DataReply): string {
  if (reply.kind === 'written') return reply.isRecovering === true ? 'stored; recovering' : 'ok';
  if (reply.kind === 'superseded') return `superseded by ${formatVersion(reply.version)}`;
  return reply.kind === 'failed' ? `${reply.code}: ${reply.message}` : reply.kind;
}

/** Returns the highest version that superseded the attempt, or else the attempt's own. */
function highestKnown({ replies, version }: WriteAttempt): Version {
  let highest = version;
  for (const replied of replies) {
    if (replied?.reply.kind !== 'superseded') continue;
    if (compareVersions(replied.reply.version, highest) > 0) highest = replied.reply.version;
  }
  return highest;
}

/** Names of the replicas that have confirmed. */
function confirmedBy(
  { router }: OperationContext,
  { plan, quorum }: WriteAttempt,
): readonly string[] {
  const names: string[] = [];
  for (let replica = 0; replica < plan.replicas.length; replica++)
    if (holdsWrite(quorum.states[replica]))
      names.push(router.nameOf(plan.replicas[replica]!.nodeId));
  return names;
}

/** Whether durable hints can acknowledge the write if no replica does. */
function takesHints({ route }: WriteAttempt): boolean {
  return route.requirement.level === 'any';
}

/**
 * Builds the warning for a write acknowledged only by hints. For a moving key, names the owner set
 * that lacks the write.
 */
function hintWarning({ router }: OperationContext, { plan, quorum, route }: WriteAttempt): string {
  const { states } = quorum;
  const names = plan.replicas
    .filter((_, replica) => states[replica] !== 'superseded' && !holdsWrite(states[replica]))
    .map(({ nodeId }) => router.nameOf(nodeId));
  const isHeld = states.some(holdsWrite);
  const lacking = route.requirement.groups.find(
    ({ members }) => !members.some((replica) => holdsWrite(states[replica])),
  );
  const where =
    isHeld && lacking?.of !== undefined ? ` among the ${OWNER_SET_NAMES[lacking.of]} owners` : '';
  return `no replica has it yet${where}: ${router.nameOf(router.ownId)} stored it as a hint for ${names.join(', ')}`;
}

const OWNER_SET_NAMES: Readonly<Record<OwnerSet, string>> = { old: 'old', next: 'new' };
