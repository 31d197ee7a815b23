import { isAvailable } from '../../core/features.js';
import type { DataReply } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { HlcService } from '../../core/version/hlc.js';
import type { Buggify } from '../../env/buggify.js';
import type { Clock } from '../../env/clock.js';
import type { ExpiryClock } from '../../store/api/access.js';
import type { RateLimiter } from '../admission/rate-limiter.js';
import type { MetadataService } from '../services.js';
import type { CoordinatorMetrics } from './coordinator-metrics.js';
import type { WritePath } from './forwarded-write.js';
import type { Hedging } from './hedging.js';
import type { OperationTimers } from './operation-timers.js';
import type { ReplicaOutcome } from './replica-outcome.js';
import type { ReplicaPlanCache } from './replica-plan-cache.js';
import type { ReplicaPlan } from './replica-plan.js';
import type { ReplicaRouter } from './replica-router.js';
import type { TraceRecorder } from './trace-recorder.js';
import type { WriteFanouts } from './write-fanout.js';

/** A record that failed its checksum during an operation. */
export interface CorruptCopy {
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly nodeId: NodeId;
}

/** Dependencies shared by all operations of a coordinator. */
export interface OperationContext {
  readonly clock: Clock;
  readonly buggify: Buggify;
  readonly hlc: HlcService;
  readonly expiry: ExpiryClock;
  readonly metadata: MetadataService;
  readonly router: ReplicaRouter;
  readonly fanouts: WriteFanouts;
  readonly hedging: Hedging;
  readonly timers: OperationTimers;
  readonly metrics: CoordinatorMetrics;
  readonly limiter: RateLimiter;
  /** Replica plans for the latest epoch; undefined until the node joins a cluster. */
  readonly plans: () => ReplicaPlanCache | undefined;
  /** Starts healing a corrupt record in the background. */
  readonly reportCorrupt: (copy: CorruptCopy) => void;
}

/** Whether every node knows a feature. */
export function hasFeature(
  { metadata }: Pick<OperationContext, 'metadata'>,
  feature: Parameters<typeof isAvailable>[1],
): boolean {
  return isAvailable(metadata.current()?.metadata.settings ?? {}, feature);
}

/** A reply and its monotonic arrival time. */
export interface TimedReply {
  readonly reply: DataReply;
  readonly atMs: number;
  /** The write was sent twice, and the copy without a reply may have applied. */
  readonly mayHaveApplied?: boolean | undefined;
}

/** The progress of one attempt, indexed by plan position. */
export interface AttemptProgress {
  readonly plan: ReplicaPlan;
  readonly alive: readonly boolean[];
  readonly sentAtMs: readonly (number | undefined)[];
  readonly replies: readonly (TimedReply | undefined)[];
}

/** Returns each replica's outcome in an attempt, for error messages. */
export function outcomesOf(
  context: OperationContext,
  { plan, alive, sentAtMs, replies }: AttemptProgress,
): readonly ReplicaOutcome[] {
  const nowMs = context.clock.monotonicMs();
  return plan.replicas.map(({ nodeId }, replica): ReplicaOutcome => {
    const name = context.router.nameOf(nodeId);
    const sentMs = sentAtMs[replica];
    const replied = replies[replica];
    if (sentMs === undefined && alive[replica] !== true)
      return { kind: 'skipped', liveness: context.router.livenessOf(nodeId) };
    if (sentMs === undefined) return { kind: 'unsent', name };
    if (replied === undefined) return { kind: 'pending', name, waitedMs: nowMs - sentMs };
    const { reply, atMs, mayHaveApplied } = replied;
    return { kind: 'replied', name, reply, tookMs: atMs - sentMs, mayHaveApplied };
  });
}

/** Merges the reply's timestamp into the coordinator's clock. */
export function observeReply({ hlc }: OperationContext, reply: DataReply): void {
  if ('stamp' in reply) hlc.observe(reply.stamp);
}

/** Adds the forwarder, if there was one, to a reply's note in a trace. */
export function noteWithPath(
  { router }: OperationContext,
  note: string,
  path: WritePath | undefined,
): string {
  return path?.via === undefined ? note : `${note} via ${router.nameOf(path.via)}`;
}

/** Records in the trace which replicas were skipped, and why. */
export function traceSkipped(
  { router }: OperationContext,
  trace: TraceRecorder | undefined,
  { plan, alive, what }: Pick<AttemptProgress, 'plan' | 'alive'> & { readonly what: string },
): void {
  if (trace === undefined) return;
  for (const [replica, { nodeId }] of plan.replicas.entries()) {
    if (alive[replica] === true) continue;
    const { name, state } = router.livenessOf(nodeId);
    trace.unsent(name, what, state);
  }
}
