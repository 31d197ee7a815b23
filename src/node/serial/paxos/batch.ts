import type { KvError } from '../../../core/errors.js';
import type { Intent } from '../../../core/serial/lock-table.js';
import type { BallotUse } from '../../../core/serial/serial-messages.js';
import { outcomeBytes } from '../../../core/serial/steps.js';
import { transactionBytes } from '../../../core/transaction.js';
import type { Version } from '../../../core/version/version.js';
import { byteText } from '../../../stdx/byte-text.js';
import type { OperationKind } from '../../routing/explain.js';
import type { OperationTimer } from '../../routing/operation-timers.js';
import type { TraceRecorder } from '../../routing/trace-recorder.js';
import {
  firstMsOf,
  isAddition,
  keysReadBy,
  stepOf,
  transactionIn,
  useOf,
  type Command,
  type Effect,
  type Fallback,
} from './commands.js';
import { isUserId } from '../receipts/receipts.js';
import type { Round } from './round.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

/** A command's effect, and the round that completed it. */
export interface CompletedCommand {
  readonly effect: Effect;
  readonly round: Round;
}

export interface Submission {
  readonly command: Command;
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly trace: TraceRecorder | undefined;
  /** Offers to take the command back. If it returns true, `done` is never called. */
  readonly reroute?: ((mayApply: boolean) => boolean) | undefined;
  /** Gives back the loans of a command that has to wait, and returns it without them. */
  readonly giveBack?: (() => Submission) | undefined;
  /** Called before each proposal that may hold the command's effect. */
  readonly onSent?: (() => void) | undefined;
  /** Once this is true, the command fails instead of being proposed. */
  readonly isGivenUp?: (() => boolean) | undefined;
  /** Called exactly once, by the deadline. */
  readonly done: (result: CompletedCommand | KvError) => void;
}

export interface QueuedCommand {
  submission: Submission;
  readonly sinceMs: number;
  /** The earliest time at which its request may have reached this node's socket. */
  readonly readMs: number;
  readonly timer: OperationTimer;
  /** A proposal with this write has left, and may be decided whatever happens to its ballot. */
  mayApply: boolean;
  /** The versions that this write had in such proposals. */
  proposed: readonly Version[];
  /**
   * No later command joins this one's batch, for example after a failure that may concern only one
   * of the commands.
   */
  runsAlone: boolean;
  /** An offer did not complete this command, so it runs in two rounds. */
  needsQuorum: boolean;
  /** The last intent that it waited for. */
  blocker: Intent | undefined;
  /** A full disk has refused this write. It runs once more, as a delete, in case it only shrinks values. */
  fullDisk?: KvError;
  /**
   * The first ballot that a quorum promised to this settle. Any decision at or above it completes
   * the settle.
   */
  promised: Version | undefined;
  /**
   * The inspections left in which this settle looks for a rival's decision, before it competes
   * again.
   */
  watches: number;
  inspections: number;
  failures: number;
}

const MAX_TIME_MS = 2 ** 48 - 1;

/** Returns what a command counts towards the limits of a ballot. A range counts as a key. */
export function sizeOf(command: Command): { readonly keys: number; readonly bytes: number } {
  const step = stepOf(command);
  if (step?.kind === 'resolve') return { keys: 1, bytes: outcomeBytes(step.outcome) };
  const transaction = transactionIn(command);
  if (transaction === undefined) return { keys: Math.max(1, keysReadBy(command).length), bytes: 0 };
  const { conditions, writes } = transaction;
  const reads = 'reads' in transaction ? transaction.reads.length : 0;
  let bytes = transactionBytes(transaction);
  if (step?.kind === 'decide')
    for (const { part } of step.borrowed ?? []) bytes += transactionBytes(part);
  return { keys: Math.max(1, conditions.length + writes.length + reads), bytes };
}

export function fallbackOf({ submission: { command } }: QueuedCommand): Fallback | undefined {
  return command.kind === 'settle' ? command.fallback : undefined;
}

export function mayBeOffered({
  submission: { command },
  needsQuorum,
  fullDisk,
}: QueuedCommand): boolean {
  return (
    !needsQuorum && fullDisk === undefined && command.kind !== 'settle' && command.kind !== 'scan'
  );
}

/** Returns when the first of a batch's writes becomes too old to run. */
export function idsUntilOf(batch: readonly QueuedCommand[]): number {
  let firstMs = MAX_TIME_MS;
  for (const { submission } of batch)
    firstMs = Math.min(firstMs, firstMsOf(submission.command) + SERIAL_LIMITS.retryMs);
  return firstMs;
}

export function hasUserId({ submission: { command } }: QueuedCommand): boolean {
  return command.kind === 'write' && isUserId(command.id);
}

export function keepsOrigin({ submission: { command } }: QueuedCommand): boolean {
  if (command.kind !== 'write') return stepOf(command)?.kind === 'decide';
  return isAddition(command) || command.writes.some(({ originMs }) => originMs !== undefined);
}

/** Returns the use of the command that a full disk would refuse first. */
export function useOfBatch(batch: readonly QueuedCommand[]): BallotUse | undefined {
  let strictest: BallotUse | undefined;
  for (const { submission, fullDisk } of batch) {
    const use = fullDisk === undefined ? useOf(submission.command) : 'delete';
    if (use === 'write') return use;
    if (strictest !== 'delete') strictest = use ?? strictest;
  }
  return strictest;
}

export function operationOf({ submission: { command } }: QueuedCommand): OperationKind {
  if (command.kind === 'step') return command.step.kind === 'lockTable' ? 'read' : 'write';
  return command.kind === 'write' || command.kind === 'settle' ? 'write' : 'read';
}

export function keysOf(batch: readonly QueuedCommand[]): readonly Uint8Array[] {
  const keys: Uint8Array[] = [];
  for (const { submission } of batch) keys.push(...keysReadBy(submission.command));
  return keys.length < 2 ? keys : [...new Map(keys.map((key) => [byteText(key), key])).values()];
}
