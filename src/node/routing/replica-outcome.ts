import type { ReplicaReport } from '../../core/errors.js';
import type { DataReply } from '../../core/messages.js';
import type { LivenessState } from '../../core/views/node-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { unreachable } from '../../stdx/unreachable.js';

/** The coordinator's view of a replica's liveness before sending. */
export interface ReplicaLiveness {
  readonly name: string;
  /** `unreachable` means the connection is broken or no address is known. */
  readonly state: LivenessState | 'unreachable';
  /** Time spent in this state, if known. */
  readonly forMs: number | undefined;
}

/** The outcome of an operation at one replica. */
export type ReplicaOutcome =
  | { readonly kind: 'skipped'; readonly liveness: ReplicaLiveness }
  | { readonly kind: 'unsent'; readonly name: string }
  | { readonly kind: 'pending'; readonly name: string; readonly waitedMs: number }
  | {
      readonly kind: 'replied';
      readonly name: string;
      readonly reply: DataReply;
      readonly tookMs: number;
      /** The write was sent twice, and the copy without a reply may have applied. */
      readonly mayHaveApplied?: boolean | undefined;
    };

/** Whether a replica counts as alive. Down and unreachable replicas are sent no requests. */
export function isAlive(liveness: ReplicaLiveness): boolean {
  return liveness.state === 'up' || liveness.state === 'suspect';
}

/** Reports the liveness of a replica that was not queried, with a duration unless it is up. */
export function reportLiveness({ name, state, forMs }: ReplicaLiveness): ReplicaReport {
  const isPlain = forMs === undefined || state === 'up';
  const report = { node: name, state, detail: isPlain ? undefined : formatDuration(forMs) };
  return state === 'down' ? { downMs: forMs, ...report } : report;
}

/**
 * Builds the per-replica lines shown under an error. If other replies decided the result before the
 * deadline, a replica that has not replied shows as `pending`.
 */
export function reportOutcomes(
  outcomes: readonly ReplicaOutcome[],
  timedOut: boolean,
): readonly ReplicaReport[] {
  return outcomes.map((outcome) =>
    outcome.kind === 'pending' && !timedOut
      ? { node: outcome.name, state: 'pending', detail: formatDuration(outcome.waitedMs) }
      : reportOutcome(outcome),
  );
}

function reportOutcome(outcome: ReplicaOutcome): ReplicaReport {
  switch (outcome.kind) {
    case 'skipped':
      return reportLiveness(outcome.liveness);
    case 'unsent':
      return { node: outcome.name, state: 'not asked' };
    case 'pending':
      return {
        node: outcome.name,
        state: 'no answer',
        detail: `in ${formatDuration(outcome.waitedMs)}`,
      };
    case 'replied':
      return reportReply(outcome.name, outcome.reply, outcome.tookMs);
    default:
      return unreachable(outcome);
  }
}

function reportReply(node: string, reply: DataReply, tookMs: number): ReplicaReport {
  const detail = formatDuration(tookMs);
  switch (reply.kind) {
    case 'written':
      return { node, state: reply.isRecovering === true ? 'recovering' : 'ok', detail };
    case 'value':
    case 'digest':
      return { node, state: 'ok', detail };
    case 'superseded':
    case 'corrupt':
      return { node, state: reply.kind, detail };
    case 'serial':
      if (reply.body.kind === 'rejected') return { node, state: 'contended', detail };
      return { node, state: reply.body.kind === 'lacks' ? 'behind' : 'ok', detail };
    case 'fenced':
      return { node, state: 'fenced', detail: `at epoch ${reply.epoch}` };
    case 'failed':
      return reportFailure(node, reply, detail);
    default:
      return unreachable(reply);
  }
}

function reportFailure(
  node: string,
  reply: Extract<DataReply, { kind: 'failed' }>,
  tookMs: string,
): ReplicaReport {
  if (reply.code === 'timeout') return { node, state: 'no answer', detail: `in ${tookMs}` };
  if (reply.code === 'KV_UNREACHABLE') return { node, state: 'unreachable', detail: tookMs };
  if (reply.code === 'KV_OVERLOADED') return { node, state: 'overloaded', detail: tookMs };
  if (reply.code === 'KV_DISK_FULL') return { node, state: 'disk full', detail: reply.message };
  return { node, state: 'failed', detail: `${reply.code}: ${reply.message}` };
}

/**
 * Whether the outcome proves that the replica did not apply the write. Otherwise the write may have
 * applied, or may still apply.
 */
export function provesNotApplied(outcome: ReplicaOutcome): boolean {
  if (outcome.kind === 'skipped' || outcome.kind === 'unsent') return true;
  return outcome.kind === 'replied' && outcome.mayHaveApplied !== true && isRefusal(outcome.reply);
}

/** Whether the reply proves that its request had no effect. */
export function isRefusal(reply: DataReply): boolean {
  if (reply.kind === 'failed') return REFUSALS.has(reply.code);
  // `fenced` is not proof: the replica may have written the record just before the placement
  // changed.
  return reply.kind === 'superseded' || reply.kind === 'corrupt';
}

/** Codes that a replica or its send queue returns before a write has any effect. */
const REFUSALS: ReadonlySet<string> = new Set([
  'KV_OVERLOADED',
  'KV_DISK_FULL',
  'KV_NOT_READY',
  'KV_EPOCH_CHANGED',
  'KV_KEY_INVALID',
  'KV_VALUE_TOO_LARGE',
  'KV_USAGE',
]);
