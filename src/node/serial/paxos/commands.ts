import type { KvError } from '../../../core/errors.js';
import type { SnapshotRequest } from '../../../core/operations.js';
import type { Intent, Report } from '../../../core/serial/lock-table.js';
import type { PartitionRange, BallotUse, Receipt } from '../../../core/serial/serial-messages.js';
import type { CallIdentity, Part, Step, StepResult } from '../../../core/serial/steps.js';
import type { KeyState, PartitionSnapshot } from '../../../core/snapshot.js';
import type { Transaction } from '../../../core/transaction.js';
import type { StoredRecord } from '../../../core/version/record.js';
import type { Version } from '../../../core/version/version.js';
import { claimIdOf, encodeId } from '../receipts/receipts.js';
import type { ScannedRange } from './range-read.js';

/** A transaction and the identity that makes its retries safe. */
export interface Write extends Transaction, CallIdentity {
  readonly kind: 'write';
  /** The name of the reservations that it ends. */
  readonly turn: Version | undefined;
  readonly isOptimistic?: boolean | undefined;
  /** The user's id has a claim, so it holds in the whole namespace. */
  readonly isClaimed?: boolean;
  /** The write as its caller gave it, if this one is in the order of its keys. */
  readonly given?: Write;
}

/** What a borrowed partition held when it locked a batch's keys and ids. It never leaves the node that took it. */
export interface Loan {
  readonly attempt: Version;
  readonly partition: Uint8Array;
  /** That of its intent. */
  readonly version: Version;
  readonly report: Report;
  readonly keys: readonly Uint8Array[];
  readonly entries: readonly KeyState[];
  readonly receipts: readonly Receipt[];
}

/** The work that can be queued for a partition. */
export type Command =
  | Write
  | { readonly kind: 'read'; readonly key: Uint8Array }
  | Pick<SnapshotRequest, 'kind' | 'keys' | 'keysOnly' | 'turn'>
  | { readonly kind: 'scan'; readonly range: PartitionRange }
  | { readonly kind: 'step'; readonly step: Step; readonly loans?: readonly Loan[] | undefined }
  /** Decides a proposal, so that every earlier one is committed on a quorum or can never apply. */
  | { readonly kind: 'settle'; readonly fallback?: Fallback | undefined };

/**
 * A ballot for a partition without an intact quorum. Both ask every surviving voter. `unanimous`
 * admits replicas with lost or corrupt state. `carry` decides nothing: it only gives the highest
 * vote to the next owners.
 */
export type Fallback = 'unanimous' | 'carry';

export type Effect =
  | { readonly kind: 'read'; readonly record: StoredRecord | undefined; readonly found: boolean }
  | {
      readonly kind: 'written';
      readonly version: Version;
      readonly sums: readonly bigint[];
      readonly untilMs: number;
      readonly isRepeat: boolean;
    }
  | { readonly kind: 'snapshot'; readonly snapshot: PartitionSnapshot }
  | { readonly kind: 'scanned'; readonly scanned: ScannedRange | undefined }
  /** `loanEnds` has the loans that the same decision has ended. */
  | {
      readonly kind: 'stepped';
      readonly result: StepResult;
      readonly loanEnds?: ReadonlyMap<Loan, StepResult>;
    }
  /** A `decide` has changed nothing, and needs new loans. If it has a place in a line, it keeps that until `leave`. */
  | { readonly kind: 'unlent'; readonly leave?: (() => void) | undefined }
  /** The command has changed nothing, and runs in the next ballot. */
  | { readonly kind: 'again' }
  | { readonly kind: 'settled' }
  /** The command has changed nothing, and runs again when the intent is gone. */
  | { readonly kind: 'blocked'; readonly by: Intent }
  | { readonly kind: 'refused'; readonly error: KvError };

const NONE = [] as const;

/** Whether a command has changed nothing, and will run again. */
export function isPutOff({ kind }: Effect): boolean {
  return kind === 'blocked' || kind === 'again';
}

export function stepOf(command: Command): Step | undefined {
  return command.kind === 'step' ? command.step : undefined;
}

export function partOf(command: Command): Part | undefined {
  return command.kind === 'step' && 'part' in command.step ? command.step.part : undefined;
}

/** Returns the conditions and writes of a command, if it can have any. */
export function transactionIn(command: Command): Write | Part | undefined {
  return command.kind === 'write' ? command : partOf(command);
}

/** Returns the keys whose records a command needs. A plain put, a delete and a range need none. */
export function keysReadBy(command: Command): readonly Uint8Array[] {
  if (command.kind === 'snapshot') return command.keys;
  if (command.kind === 'read') return [command.key];
  const transaction = transactionIn(command);
  return transaction === undefined ? NONE : keysReadIn(transaction);
}

export function keysReadIn(transaction: Write | Part): readonly Uint8Array[] {
  const keys: Uint8Array[] = [];
  for (const { kind, key } of transaction.conditions) if (kind !== 'range') keys.push(key);
  for (const { kind, key } of transaction.writes) if (kind === 'add') keys.push(key);
  return 'reads' in transaction ? keys.concat(transaction.reads) : keys;
}

/** Returns the ids whose receipts a step needs. A full disk may refuse a prepare with ids, unless its use is `finish`. */
export function idsOf({ step, loans }: Extract<Command, { kind: 'step' }>): readonly Uint8Array[] {
  if (step.kind === 'abort') return [encodeId(step.attempt)];
  if (step.kind === 'claim') return [claimIdOf(step.id), step.id];
  if (!('part' in step)) return NONE;
  const ids = [encodeId(step.attempt)];
  const id = step.part.call?.id ?? step.part.claimedId;
  if (id !== undefined) ids.push(id);
  for (const { attempt } of loans ?? NONE) ids.push(encodeId(attempt));
  return step.kind === 'intend' && step.loanIds !== undefined ? ids.concat(step.loanIds) : ids;
}

/** Returns the time from which the receipts that a command needs are counted. */
export function firstMsOf(command: Command): number {
  if (command.kind === 'write') return command.firstVersion.ms;
  const step = stepOf(command);
  if (step === undefined || !('part' in step || step.kind === 'abort')) return Infinity;
  return Math.min(step.attempt.ms, partOf(command)?.call?.firstVersion.ms ?? Infinity);
}

/** Returns what a command may need disk space for. */
export function useOf(command: Command): BallotUse | undefined {
  const transaction = transactionIn(command);
  if (transaction !== undefined)
    return transaction.writes.some(({ kind }) => kind !== 'delete') ? 'write' : 'delete';
  if (command.kind !== 'step' || command.step.kind === 'lockTable') return undefined;
  if (command.step.kind !== 'claim') return 'finish';
  return command.step.mayFree ? 'delete' : 'write';
}

/**
 * Whether a transaction only adds to one counter, and so keeps that counter's origin. With a second
 * write it cannot, because its caller gets one version for both.
 */
export function isAddition({ writes }: Transaction): boolean {
  return writes.length === 1 && writes[0]!.kind === 'add';
}
