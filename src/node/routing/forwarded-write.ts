import { LIMITS } from '../../core/limits.js';
import { forwardedBytes, type DataReply, type DataRequest } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Clock } from '../../env/clock.js';
import type { Counter } from '../../env/metrics.js';
import type { PeerLink } from '../../env/transport.js';
import { formatDuration } from '../../stdx/duration.js';
import type { ForwarderChoice, ForwarderHistory } from './forwarder-choice.js';
import { OperationTimer, type OperationTimers, type TimedOperation } from './operation-timers.js';
import { isRefusal } from './replica-outcome.js';
import type { ReplicaRouter } from './replica-router.js';
import type { TraceRecorder } from './trace-recorder.js';

/** How a write reached a replica in another data centre. */
export interface WritePath {
  /** The forwarder that returned the reply; undefined if the replica replied directly. */
  readonly via: NodeId | undefined;
  /** Another copy of the write may have applied, whatever this reply says. */
  readonly mayHaveApplied: boolean;
}

export type OnWriteReply = (reply: DataReply, path?: WritePath) => void;

/** A replica in another data centre, which gets one reply however many copies are sent to it. */
export class Recipient {
  readonly nodeId: NodeId;
  readonly link: PeerLink;
  readonly boot: number;
  #done: OnWriteReply | undefined;
  /** The copies that are sent or about to be, and have no reply. */
  #copies = 0;
  #mayHaveApplied = false;

  constructor(about: Pick<Recipient, 'nodeId' | 'link' | 'boot'>, done: OnWriteReply) {
    this.nodeId = about.nodeId;
    this.link = about.link;
    this.boot = about.boot;
    this.#done = done;
    this.expectCopy();
  }

  get isSettled(): boolean {
    return this.#done === undefined;
  }

  expectCopy(): void {
    this.#copies += 1;
  }

  /** Reports a reply, unless another copy may still succeed where this one failed. */
  onReply(reply: DataReply, via: NodeId | undefined): void {
    const done = this.#done;
    this.#copies -= 1;
    if (this.#copies > 0 && mayBePathFailure(reply)) {
      this.#mayHaveApplied ||= !isRefusal(reply);
      return;
    }
    this.#done = undefined;
    done?.(reply, { via, mayHaveApplied: this.#mayHaveApplied || this.#copies > 0 });
  }
}

/** Failures that only the replica's own handling of a write gives, so no other path can help. */
const REPLICA_CODES: ReadonlySet<string> = new Set([
  'KV_DISK_FULL',
  'KV_EPOCH_CHANGED',
  'KV_KEY_INVALID',
  'KV_UNAVAILABLE',
  'KV_VALUE_TOO_LARGE',
]);

function mayBePathFailure(reply: DataReply): boolean {
  return reply.kind === 'failed' && !REPLICA_CODES.has(reply.code);
}

/** A request for the replicas of one other data centre, and what sending it needs. */
export interface RemoteWrite {
  readonly parts: RemoteWriteParts;
  readonly request: DataRequest;
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly traces: readonly TraceRecorder[];
}

export interface RemoteWriteParts {
  readonly clock: Clock;
  readonly router: ReplicaRouter;
  readonly timers: OperationTimers;
  readonly choice: ForwarderChoice;
  readonly counters: Readonly<Record<'forwarded' | 'savedBytes' | 'resent', Counter>>;
}

/** Sends one copy of a write to a data centre: directly to one replica, or to a forwarder for more. */
export function sendOnce(write: RemoteWrite, recipients: readonly Recipient[]): void {
  const { parts, request, deadlineMs } = write;
  const [first] = recipients;
  if (recipients.length > 1) new ForwardedWrite(write, recipients).start();
  else if (first !== undefined) {
    const remainingMs = Math.max(1, deadlineMs - parts.clock.monotonicMs());
    parts.router.send(first.nodeId, { request, remainingMs }, (reply) => {
      first.onReply(reply, undefined);
    });
  }
}

/**
 * One copy of a write, sent to a replica that applies it and forwards it to the others.
 *
 * The replicas that the forwarder fails, or leaves without a reply, get the write again without it.
 * Each such round has one replica fewer, so the last is sent to directly.
 */
class ForwardedWrite implements TimedOperation {
  readonly #write: RemoteWrite;
  readonly #forwarder: Recipient;
  readonly #history: ForwarderHistory;
  readonly #timer = new OperationTimer(this);
  readonly #sentMs: number;
  readonly #bytes: number;
  readonly #limits: { readonly slowMs: number; readonly silentMs: number };
  /** The replicas that rely on this forwarder and have not replied. */
  #awaited: Recipient[];
  #failed: Recipient[] = [];
  /** When the first reply showed that the write had crossed the link. */
  #crossedMs: number | undefined;

  constructor(write: RemoteWrite, recipients: readonly Recipient[]) {
    const { clock, choice } = write.parts;
    this.#write = write;
    this.#sentMs = clock.monotonicMs();
    this.#bytes = forwardedBytes(write.request) ?? 0;
    this.#forwarder = choice.choose(recipients, write.request.key, this.#sentMs);
    this.#history = choice.historyOf(this.#forwarder.nodeId);
    this.#awaited = recipients.filter((one) => one !== this.#forwarder);
    this.#limits = this.#limitsFor(recipients);
  }

  start(): void {
    const { parts, request, deadlineMs } = this.#write;
    const { router, counters } = parts;
    const forwarder = this.#forwarder;
    // Only the forwarder's own reply is timed. The others' times include a hop that is not theirs.
    const targets = this.#awaited.map((recipient) => ({
      nodeId: recipient.nodeId,
      boot: recipient.boot,
      done: router.monitor.forwarded(recipient.nodeId, (reply) => {
        this.#onReply(recipient, reply);
      }),
    }));
    counters.forwarded.inc(targets.length);
    this.#trace('forward', this.#awaited, 'to');
    this.#wakeAt(this.#sentMs + this.#limits.silentMs);
    const remainingMs = Math.max(1, deadlineMs - this.#sentMs);
    const done = router.timed(forwarder.nodeId, { request, remainingMs }, (reply) => {
      this.#noteReply(reply);
      forwarder.onReply(reply, undefined);
    });
    forwarder.link.forward({ request, remainingMs, targets }, done);
  }

  /** Fires when a replica's reply is overdue. */
  onTimer(): void {
    const nowMs = this.#write.parts.clock.monotonicMs();
    const sinceMs = this.#crossedMs ?? this.#history.stalledSinceMs(this.#sentMs);
    const silentAtMs = sinceMs + this.#limits.silentMs;
    if (silentAtMs > nowMs) {
      this.#wakeAt(silentAtMs);
      return;
    }
    const overdue = this.#awaited.filter((recipient) => !recipient.isSettled);
    this.#awaited = [];
    if (this.#crossedMs === undefined) this.#history.markSlow(nowMs);
    for (const recipient of overdue) recipient.expectCopy();
    this.#resend(overdue, `no reply in ${formatDuration(nowMs - this.#sentMs)} from`);
  }

  #onReply(recipient: Recipient, reply: DataReply): void {
    const { parts, deadlineMs } = this.#write;
    const place = this.#awaited.indexOf(recipient);
    this.#noteReply(reply);
    if (place >= 0) {
      this.#awaited.splice(place, 1);
      if (this.#awaited.length === 0) parts.timers.cancel(this.#timer);
      if (!mayBePathFailure(reply)) parts.counters.savedBytes.inc(this.#bytes);
      else if (!recipient.isSettled && parts.clock.monotonicMs() < deadlineMs)
        this.#resendSoon(recipient);
    }
    recipient.onReply(reply, this.#forwarder.nodeId);
  }

  #noteReply(reply: DataReply): void {
    if (reply.kind === 'failed') return;
    const nowMs = this.#write.parts.clock.monotonicMs();
    this.#history.noteReply(this.#sentMs, nowMs);
    if (this.#crossedMs === undefined && nowMs - this.#sentMs > this.#limits.slowMs)
      this.#history.markSlow(nowMs);
    this.#crossedMs ??= nowMs;
  }

  /** Waits for the failures that arrive together, so that those replicas share the next copy. */
  #resendSoon(recipient: Recipient): void {
    recipient.expectCopy();
    if (this.#failed.push(recipient) > 1) return;
    this.#write.parts.clock.after(LIMITS.timerStepMs, () => {
      const failed = this.#failed;
      this.#failed = [];
      this.#resend(failed, 'did not reach');
    });
  }

  #resend(recipients: readonly Recipient[], why: string): void {
    const { clock, counters } = this.#write.parts;
    if (recipients.length === 0) return;
    this.#history.markIncomplete(clock.monotonicMs());
    counters.resent.inc();
    this.#trace('resend', recipients, why);
    sendOnce(this.#write, recipients);
  }

  #wakeAt(atMs: number): void {
    if (atMs < this.#write.deadlineMs) this.#write.parts.timers.set(this.#timer, atMs);
  }

  /**
   * Returns how long the forwarder may take before it counts as slow, and before the write is sent
   * again. Another copy over the link costs more than a hedge, so both are at least two round
   * trips.
   */
  #limitsFor(recipients: readonly Recipient[]): { slowMs: number; silentMs: number } {
    const { parts, request, deadlineMs } = this.#write;
    let roundTripMs = Infinity;
    for (const { link } of recipients)
      roundTripMs = Math.min(roundTripMs, link.roundTripMs() ?? Infinity);
    const linkMs = 2 * (roundTripMs === Infinity ? LIMITS.forwarderSilentMs : roundTripMs);
    // Background writes yield to clients at the replica, and no client waits for them.
    const isBackground = request.kind === 'write' && request.background === true;
    const lateMs = isBackground
      ? Infinity
      : parts.router.monitor.delayMs(this.#forwarder.nodeId, 'write');
    const transferMs = this.#bytes / LIMITS.forwarderBytesPerMs;
    // Leave time for a second forwarder, and then for a direct copy.
    const patienceMs = Math.min(lateMs, (deadlineMs - this.#sentMs) / 3);
    return {
      slowMs: transferMs + Math.max(linkMs, LIMITS.silentReplicaMs, lateMs / 2),
      silentMs: transferMs + Math.max(linkMs, LIMITS.forwarderSilentMs, patienceMs),
    };
  }

  #trace(what: string, recipients: readonly Recipient[], note: string): void {
    const { router } = this.#write.parts;
    for (const trace of this.#write.traces) {
      const names = recipients.map(({ nodeId }) => router.nameOf(nodeId)).join(' ');
      trace.note(router.nameOf(this.#forwarder.nodeId), what, `${note} ${names}`);
    }
  }
}
