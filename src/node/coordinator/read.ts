import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ReadRequest } from '../../core/messages.js';
import { tokenOf } from '../../core/ring/token.js';
import { effectiveView } from '../../core/version/expiry.js';
import { digestOf, isSetRecord } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import { formatVersion, type Stamp } from '../../core/version/version.js';
import { lastExpiryMs, siblingViewOf } from '../siblings/sibling-read.js';
import { isExpiredHere } from './local-expiry.js';
import {
  observeReply,
  outcomesOf,
  traceSkipped,
  type OperationContext,
} from './operation-context.js';
import { OperationTimer, type Timed } from './operation-timers.js';
import {
  agreementOf,
  answerOf,
  beginReadAttempt,
  noteOfRead,
  verifyReply,
  winnerOf,
  type Agreed,
  type ReadAttempt,
  type ReadQuestion,
  type ReadResult,
  type VerifiedReply,
} from './read-attempt.js';
import { explainFailedRead, explainFailedWriteBack } from './read-failure.js';
import type { ReadAsk } from './read-quorum.js';
import { planReadRepair } from './read-repair-rule.js';
import { ReadRepair, type WriteBack } from './read-repair.js';
import { findRoute, newerPlacement, type Route } from './route.js';
import type { TraceRecorder } from './trace-recorder.js';
import { planWriteBack } from './write-back-plan.js';

export interface ReadTask {
  readonly question: ReadQuestion;
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly trace: TraceRecorder | undefined;
  /** Called exactly once. */
  readonly done: (result: ReadResult | KvError) => void;
}

/**
 * Coordinates one read, from planning to response.
 *
 * It requests the record from the best replica and digests from as many others as the level needs.
 * It replaces a failed or slow replica with another. On a mismatch, it writes the newest record to
 * enough replicas to meet the level before responding, so no later read at that level returns an
 * older version. For a moving key, the write-back must meet the level among both old and new
 * owners.
 */
export class ReadOperation implements Timed, ReadOwner {
  readonly context: OperationContext;
  readonly trace: TraceRecorder | undefined;
  readonly #task: ReadTask;
  readonly #timer = new OperationTimer(this);
  readonly #token: number;
  #attempt: ReadAttempt | undefined;
  #spread: ReadRepair | undefined;
  #advancing = false;
  /** Requests sent so far. */
  #asked = 0;
  #replans = 0;
  #finished = false;

  constructor(context: OperationContext, task: ReadTask) {
    this.context = context;
    this.#task = task;
    this.trace = task.trace;
    this.#token = tokenOf(task.question.key);
  }

  start(): void {
    this.#plan();
  }

  /** Fires when a replica is slow or the deadline has passed. */
  onTimer(): void {
    const attempt = this.#attempt;
    if (attempt === undefined || this.remainingMs() <= 0) {
      this.#fail();
      return;
    }
    // Set the deadline first: querying a spare, which may also be slow, overrides it with a shorter
    // timer.
    this.#awaitDeadline();
    if (this.#spread === undefined) this.#onSilence(attempt);
    else this.#spread.onSilence();
  }

  #plan(): void {
    const { question } = this.#task;
    const { namespace, level } = question;
    const query = { operation: 'read', namespace, token: this.#token, level } as const;
    const route = findRoute(this.context, query);
    if (route instanceof KvError) {
      this.#finish(route);
      return;
    }
    const order = this.#orderOf(route);
    const attempt = beginReadAttempt(route, order, { question, token: this.#token });
    this.#attempt = attempt;
    traceSkipped(this.context, this.trace, {
      plan: route.plan,
      alive: route.alive,
      what: 'read',
    });
    this.#advance(attempt);
  }

  #orderOf({ plan, alive, preferred }: Route): readonly number[] {
    const order = this.context.router.orderOf(plan, alive, preferred);
    const { exclude } = this.#task.question;
    if (exclude.length === 0) return order;
    return order.filter((replica) => !exclude.includes(plan.replicas[replica]!.nodeId));
  }

  /**
   * Runs all steps that are possible now. A synchronous reply is handled by the loop already
   * running.
   */
  #advance(attempt: ReadAttempt): void {
    if (this.#advancing) return;
    this.#advancing = true;
    while (attempt === this.#attempt && this.#spread === undefined && this.#step(attempt));
    this.#advancing = false;
  }

  /** Runs one step. Returns false if further progress needs a reply or a timer. */
  #step(attempt: ReadAttempt): boolean {
    const step = attempt.quorum.next();
    switch (step.kind) {
      case 'wait':
        return false;
      case 'ask':
        this.#awaitSilence();
        for (const ask of step.asks) {
          if (attempt !== this.#attempt) break;
          this.#asked += 1;
          askReplica(this, attempt, ask);
        }
        return true;
      case 'agreed':
        this.#judgeExpiry(attempt, agreementOf(attempt, step.from));
        return false;
      case 'differ':
        this.#reconcile(attempt, step.newest);
        return false;
      case 'impossible':
        this.#fail();
        return false;
    }
  }

  isCurrent(attempt: ReadAttempt): boolean {
    return attempt === this.#attempt && this.#spread === undefined;
  }

  onReply(attempt: ReadAttempt, replica: number, { reply, record }: VerifiedReply): void {
    if (reply.kind === 'fenced') {
      this.#replan(reply.epoch);
      return;
    }
    const answer = answerOf({ reply, record });
    if (answer === undefined) attempt.quorum.lose(replica);
    else {
      attempt.records[replica] = record;
      attempt.quorum.answer(replica, answer);
    }
    this.#advance(attempt);
  }

  #onSilence(attempt: ReadAttempt): void {
    const { router, metrics } = this.context;
    for (const replica of attempt.order) {
      const silent = attempt.askedAtMs[replica] !== undefined && !attempt.replies[replica];
      if (silent) router.noteSilence(attempt.plan.replicas[replica]!.nodeId);
    }
    const asked = this.#asked;
    attempt.quorum.silence();
    this.#advance(attempt);
    if (this.#asked > asked) metrics.silentRetries.inc();
  }

  #reconcile(attempt: ReadAttempt, newest: readonly number[]): void {
    const { router, metrics } = this.context;
    const record = winnerOf(attempt, newest);
    metrics.readRepairs.inc();
    const wins = isSetRecord(record)
      ? 'sibling sets merged'
      : `${formatVersion(record.version)} wins`;
    this.trace?.note(router.nameOf(router.ownId), 'MISMATCH', wins);
    const repair = repairWriteBack(attempt, record, this.#task.question.key);
    this.#spreadOut(attempt, repair, (taken) => {
      const repaired = taken.map((i) => router.nameOf(attempt.plan.replicas[i]!.nodeId));
      this.#judgeExpiry(attempt, { digest: digestOf(record), record, repaired });
    });
  }

  /**
   * Evaluates expiry once, using the coordinator's clock, which has merged the timestamps of all
   * replies.
   */
  #judgeExpiry(attempt: ReadAttempt, agreed: Agreed): void {
    const { digest } = agreed;
    const now = this.context.hlc.read();
    if (attempt.route.namespace.mode === 'siblings') {
      this.#judgeSiblings(attempt, agreed, now);
      return;
    }
    const found = digest !== undefined && effectiveView(digest, now) === 'found';
    if (found && isExpiredHere(this.context, attempt, digest)) {
      this.#answer(attempt, { found: false, route: attempt.route, ...agreed });
      return;
    }
    const result: ReadResult = { found, route: attempt.route, ...agreed };
    const { key } = this.#task.question;
    const expiresAtMs = found || digest?.tombstone === true ? undefined : digest?.expiresAtMs;
    this.#answerAfter(attempt, result, clockWriteBack(attempt, { expiresAtMs, key, now }));
  }

  /** Like `#judgeExpiry`, for each value of a sibling set. */
  #judgeSiblings(attempt: ReadAttempt, agreed: Agreed, now: Stamp): void {
    const { dataKey, key, route } = attempt;
    const { digest, record } = agreed;
    const isLocal = digest !== undefined && isExpiredHere(this.context, attempt, digest);
    const nowMs = isLocal ? Math.max(now.ms, this.context.hlc.ownMs()) : now.ms;
    const siblings = siblingViewOf(dataKey, record, nowMs);
    const result = { found: siblings.values.length > 0, siblings, route, ...agreed };
    const expiresAtMs = lastExpiryMs(record, now.ms);
    this.#answerAfter(attempt, result, clockWriteBack(attempt, { expiresAtMs, key, now }));
  }

  #answerAfter(attempt: ReadAttempt, result: ReadResult, clock: WriteBack | undefined): void {
    if (clock === undefined) this.#answer(attempt, result);
    else
      this.#spreadOut(attempt, clock, () => {
        this.#answer(attempt, result);
      });
  }

  #spreadOut(
    attempt: ReadAttempt,
    spread: WriteBack,
    onWrittenBack: (taken: readonly number[]) => void,
  ): void {
    const { deadlineMs, trace } = this.#task;
    this.#spread = new ReadRepair(this.context, {
      attempt,
      spread,
      deadlineMs,
      trace,
      onEnd: (end) => {
        if (end.kind === 'fenced') this.#replan(end.epoch);
        else if (end.kind === 'spread') onWrittenBack(end.taken);
        else this.#fail();
      },
    });
    this.#awaitSilence();
    this.#spread.start();
  }

  /**
   * Responds, or replans if the placement changed: the replies may have come from former owners.
   */
  #answer(attempt: ReadAttempt, result: ReadResult): void {
    const newer = newerPlacement(this.context, attempt.route);
    if (newer === undefined) this.#finish(result);
    else this.#replan(newer);
  }

  #replan(epoch: number): void {
    if (this.#replans === LIMITS.replans) {
      const times = `${LIMITS.replans} times during the read`;
      this.#finish(new KvError('KV_EPOCH_CHANGED', `the placement changed ${times}; retry`));
      return;
    }
    this.#attempt = undefined;
    this.#spread = undefined;
    this.#replans += 1;
    this.context.metrics.replans.inc();
    this.#awaitDeadline();
    void this.context.metadata.catchUp(epoch, this.remainingMs()).then(
      () => {
        if (!this.#finished) this.#plan();
      },
      (error: unknown) => {
        if (!(error instanceof KvError)) throw error;
        this.#finish(error);
      },
    );
  }

  #fail(): void {
    const attempt = this.#attempt;
    if (attempt === undefined) {
      const message = 'read timeout: the cluster metadata did not arrive in time';
      this.#finish(new KvError('KV_READ_TIMEOUT', message));
      return;
    }
    const spread = this.#spread;
    const { route } = attempt;
    const failed = {
      requirement: spread === undefined ? route.requirement : route.spread,
      outcomes: spread?.outcomes() ?? outcomesOf(this.context, attempt),
      timedOut: this.remainingMs() <= 0,
    };
    this.#finish(
      spread === undefined
        ? explainFailedRead(failed)
        : explainFailedWriteBack(spread.what, failed),
    );
  }

  #finish(result: ReadResult | KvError): void {
    if (this.#finished) return;
    this.#finished = true;
    this.#attempt = undefined;
    this.#spread?.cancel();
    this.context.timers.cancel(this.#timer);
    this.#task.done(result);
  }

  #awaitSilence(): void {
    const { timers, clock, buggify } = this.context;
    const patienceMs = buggify('coordinator.early-silence') ? 0 : LIMITS.silentReplicaMs;
    const silenceMs = clock.monotonicMs() + patienceMs;
    timers.set(this.#timer, Math.min(this.#task.deadlineMs, silenceMs));
  }

  #awaitDeadline(): void {
    this.context.timers.set(this.#timer, this.#task.deadlineMs);
  }

  /** Negative after the deadline. */
  remainingMs(): number {
    return this.#task.deadlineMs - this.context.clock.monotonicMs();
  }
}

/** The read that an attempt belongs to. */
interface ReadOwner {
  readonly context: OperationContext;
  readonly trace: TraceRecorder | undefined;
  remainingMs(): number;
  /** False once the read has finished, replanned, or moved on to write-back. */
  isCurrent(attempt: ReadAttempt): boolean;
  /** Called for each reply recorded in the current attempt. */
  onReply(attempt: ReadAttempt, replica: number, verified: VerifiedReply): void;
}

/** Requests a record or digest from one replica and records the reply. */
function askReplica(owner: ReadOwner, attempt: ReadAttempt, { replica, mode }: ReadAsk): void {
  const { context, trace } = owner;
  const { router, clock, hlc } = context;
  const { plan, route } = attempt;
  const { nodeId } = plan.replicas[replica]!;
  const { epoch, namespace } = plan;
  const { key } = attempt;
  // Operators read at `all` to check and heal a key, so that level must see the disks.
  const skipsCache = route.requirement.level === 'all' || undefined;
  const request: ReadRequest = {
    kind: 'read',
    epoch,
    namespace,
    key,
    mode,
    stamp: hlc.read(),
    skipsCache,
  };
  attempt.askedAtMs[replica] = clock.monotonicMs();
  const what = mode === 'value' ? 'full read' : 'digest';
  const step = trace?.begin(router.nameOf(nodeId), what);
  router.send(nodeId, { request, remainingMs: owner.remainingMs() }, (reply) => {
    observeReply(context, reply);
    if (reply.kind !== 'failed') router.noteAnswer(nodeId);
    else if (reply.code === 'KV_STORE_FAILED') router.noteSilence(nodeId);
    const verified = verifyReply(attempt.dataKey, reply);
    if (verified.reply.kind === 'corrupt')
      context.reportCorrupt({ namespace: route.namespace.name, key, nodeId });
    if (!owner.isCurrent(attempt)) return;
    attempt.replies[replica] = { reply: verified.reply, atMs: clock.monotonicMs() };
    if (step !== undefined) trace?.end(step, noteOfRead(verified));
    owner.onReply(attempt, replica, verified);
  });
}

/**
 * Builds the write-back of the winner to stale replicas. A replica that now holds a newer version
 * counts as confirmed.
 */
function repairWriteBack(attempt: ReadAttempt, winner: StoredRecord, key: Uint8Array): WriteBack {
  const { plan, quorum, route } = attempt;
  const { targets, quorum: confirmations } = planReadRepair({
    requirement: route.spread,
    answers: plan.replicas.map((_, replica) => quorum.answerOf(replica)),
    winner: digestOf(winner),
  });
  return {
    what: 'repair',
    targets,
    quorum: confirmations,
    request: {
      kind: 'write',
      epoch: plan.epoch,
      namespace: plan.namespace,
      key,
      record: winner.encoded,
      repair: true,
    },
    confirms: ({ kind }) => kind === 'written' || kind === 'superseded',
  };
}

/**
 * A value that had expired at `now`, the highest clock among the coordinator and the replicas that
 * replied.
 */
interface Expired {
  readonly expiresAtMs: number | undefined;
  readonly key: Uint8Array;
  readonly now: Stamp;
}

/**
 * Builds a write-back that advances replica clocks that have not reached the expiry time.
 *
 * The value may have expired by only one replica's clock, and a later read that skips that replica
 * must not find it again. Returns undefined if enough clocks have reached the expiry time, or if
 * no value has expired.
 */
function clockWriteBack(
  attempt: ReadAttempt,
  { expiresAtMs, key, now }: Expired,
): WriteBack | undefined {
  if (expiresAtMs === undefined) return undefined;
  const { plan, quorum, replies, route } = attempt;
  const holdings = plan.replicas.map((_, replica) => {
    const reply = replies[replica]?.reply;
    if (quorum.answerOf(replica) === undefined || reply === undefined) return 'unknown';
    return 'stamp' in reply && reply.stamp.ms >= expiresAtMs ? 'has' : 'lacks';
  });
  const spread = planWriteBack(route.spread, holdings);
  if (spread.quorum.verdict() === 'acknowledged') return undefined;
  const { epoch, namespace } = plan;
  return {
    what: 'clock',
    request: { kind: 'read', epoch, namespace, key, mode: 'digest', stamp: now },
    confirms: ({ kind }) => kind === 'digest',
    ...spread,
  };
}
