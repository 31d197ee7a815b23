import { GOSSIP_LIMITS, scaledMs } from '../../core/gossip-limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { PeerEvent } from '../../core/views/event-views.js';
import type { LivenessState } from '../../core/views/node-views.js';
import type { ContextParts } from '../services.js';
import {
  FailureDetector,
  type Diagnosis,
  type ProbeTicket,
  type Transition,
} from './failure-detector.js';
import type { MembershipMetrics } from './membership-metrics.js';
import type { Prober } from './prober.js';
import type { DepartureKind } from './suspicion.js';

/** Nodes that are probed at once under buggify. */
const EARLY_PROBES = 12;

export interface LivenessWatchOptions extends ContextParts<
  'clock' | 'buggify' | 'events' | 'tasks'
> {
  readonly intervalMs: number;
  readonly metrics: MembershipMetrics;
  readonly prober: Pick<Prober, 'probe'>;
  readonly nameOf: (nodeId: NodeId) => string;
  readonly hasAddress: (nodeId: NodeId) => boolean;
}

/**
 * Runs the failure detector. It checks for silence on every tick, probes suspects, and emits each
 * state change with its reason.
 */
export class LivenessWatch {
  readonly #options: LivenessWatchOptions;
  readonly #detector: FailureDetector;
  #probing = 0;
  #probedMs = -Infinity;
  #tickDueMs: number;

  constructor(options: LivenessWatchOptions) {
    this.#options = options;
    const nowMs = options.clock.monotonicMs();
    this.#detector = new FailureDetector(nowMs, options.intervalMs);
    this.#tickDueMs = nowMs;
    options.metrics.gaugePhis(() => this.#phis());
  }

  start(): void {
    this.#schedule();
  }

  watchOnly(nodeIds: ReadonlySet<NodeId>): void {
    this.#detector.watchOnly(nodeIds, this.#now());
  }

  stateOf(nodeId: NodeId): LivenessState {
    return this.#detector.stateOf(nodeId);
  }

  liveness(): readonly (readonly [NodeId, LivenessState])[] {
    return this.#detector.liveness();
  }

  inState(wanted: LivenessState): readonly NodeId[] {
    return this.#detector.inState(wanted);
  }

  suspectPhi(): number {
    return this.#detector.suspectPhi();
  }

  diagnose(nodeId: NodeId): Diagnosis | undefined {
    return this.#detector.diagnose(nodeId, this.#now());
  }

  /** Records a new heartbeat. `direct` means that it came from the node itself. */
  heartbeat(nodeId: NodeId, direct: boolean): void {
    this.#publish(this.#detector.heartbeat(nodeId, direct, this.#observedNow()));
  }

  /** Marks a node up without waiting for heartbeats. */
  markStarted(nodeId: NodeId): void {
    this.#publish(this.#detector.markStarted(nodeId, this.#observedNow()));
  }

  /** Records that the node announced its shutdown or was removed. */
  markLeft(nodeId: NodeId, how: DepartureKind): void {
    this.#publish(this.#detector.markLeft(nodeId, how, this.#observedNow()));
  }

  /** Emits an event about a node. */
  emit(nodeId: NodeId, event: PeerEvent): void {
    const subject = this.#options.nameOf(nodeId);
    const message = `${subject} ${event.message}`;
    this.#options.events.emit({ ...event, kind: 'gossip', subject, message });
  }

  /**
   * Returns phi by node name, for a limited number of nodes to bound the number of metric series.
   */
  #phis(): ReadonlyMap<string, number> {
    const watched = this.liveness().slice(0, GOSSIP_LIMITS.phiGauges);
    return new Map(watched.map(([id]) => [this.#options.nameOf(id), this.diagnose(id)?.phi ?? 0]));
  }

  #schedule(): void {
    const { clock, intervalMs } = this.#options;
    const maxMs = scaledMs('suspicionTickMs', intervalMs);
    // With shorter ticks, the third probe round would start too early for a verdict, which then needs a fourth.
    const isCalm = this.#now() - this.#probedMs > 2 * intervalMs && this.#probing === 0;
    const tickMs = isCalm ? (clock.sharedDelayMs?.(maxMs) ?? maxMs) : maxMs;
    this.#tickDueMs = this.#now() + tickMs;
    this.#options.tasks.after(tickMs, () => this.#tick());
  }

  #tick(): void {
    const nowMs = this.#observedNow();
    this.#detector.followAddresses(this.#options.hasAddress, nowMs);
    for (const transition of this.#detector.tick(nowMs)) this.#publish(transition);
    const room = GOSSIP_LIMITS.probeRounds - this.#probing;
    for (const ticket of this.#detector.beginProbes(room, nowMs)) void this.#probe(ticket);
    if (this.#options.buggify('gossip.early-probe')) this.#probeEarly(nowMs);
    this.#schedule();
  }

  /** Probes nodes that are not suspect. A reply counts as contact, and a failure is ignored. */
  #probeEarly(startedMs: number): void {
    for (const nodeId of this.#detector.inState('up').slice(0, EARLY_PROBES))
      if (this.#probing < GOSSIP_LIMITS.probeRounds) void this.#probe({ nodeId, startedMs });
  }

  async #probe(ticket: ProbeTicket): Promise<void> {
    this.#probing += 1;
    this.#probedMs = ticket.startedMs;
    try {
      const result = await this.#options.prober.probe(ticket.nodeId);
      if (this.#options.tasks.isStopping()) return;
      const nowMs = this.#observedNow();
      this.#publish(
        result.alive
          ? this.#detector.probeSucceeded(ticket.nodeId, nowMs)
          : this.#detector.probeFailed(ticket, result.indirect, nowMs),
      );
    } finally {
      this.#probing -= 1;
    }
  }

  /**
   * Returns the current time after accounting for any stall. The first code to run after a stall
   * must detect it before evaluating peers.
   */
  #observedNow(): number {
    const nowMs = this.#now();
    const stallMs = this.#detector.observeTimer(this.#tickDueMs, nowMs);
    if (stallMs > 0) {
      this.#tickDueMs = nowMs;
      this.#options.metrics.stallSeconds.inc(stallMs / 1000);
    }
    return nowMs;
  }

  #publish(transition: Transition | undefined): void {
    if (transition === undefined) return;
    this.#options.metrics.countTransition(transition.to);
    this.emit(transition.nodeId, transition.event);
  }

  #now(): number {
    return this.#options.clock.monotonicMs();
  }
}
