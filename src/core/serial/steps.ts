import type { Hash64 } from '../../stdx/hash64.js';
import { snapshotBytes, type PartitionSnapshot } from '../snapshot.js';
import { conditionCount, transactionBytes, type Transaction } from '../transaction.js';
import type { Version } from '../version/version.js';
import type { Attempt, Holder, IntentName, AttemptOutcome, Report } from './lock-table.js';
import type { Receipt } from './receipt.js';

/** The identity that makes the retries of a write safe. */
export interface CallIdentity {
  readonly id: Uint8Array;
  readonly hash: Hash64;
  /** The version with which the call was first sent. Its copies share it; a repeat has another. */
  readonly firstVersion: Version;
  /** Another copy may still be running, so even a refusal must be stored under the id. */
  readonly isRetry: boolean;
  /** The id stands for a function, which runs again if a condition fails. */
  readonly isFunction: boolean;
}

/** What a transaction or snapshot does in one partition. */
export interface Part extends Transaction {
  /** The rank of each condition, and then of each write. */
  readonly ranks: readonly number[];
  /** The keys of a snapshot. */
  readonly reads: readonly Uint8Array[];
  readonly keysOnly: boolean;
  /** Set in the anchor, which keeps the call's receipt. */
  readonly call: CallIdentity | undefined;
  /** The user's id, outside the anchor. A receipt from before its claim may be in any participant. */
  readonly claimedId?: Uint8Array | undefined;
  /** The name of the reservations that the part replaces. */
  readonly turn: Version | undefined;
  /** The caller runs again whichever condition fails, so a failure needs no lock. */
  readonly isOptimistic?: boolean | undefined;
  /** The start of the attempt. Undefined if the coordinator's clock is unconfirmed. */
  readonly fromMs: number | undefined;
  /** A time that the decider's clock had passed in an earlier attempt, or 0. */
  readonly passedMs: number;
}

/** A part that the decider runs on a loan of its partition. */
interface BorrowedPart {
  readonly partition: Uint8Array;
  readonly part: Part;
}

/** One step of a transaction in one partition. Each is safe to run twice. See TRANSACTIONS.md. */
export type Step =
  /** Makes `anchor` the partition that keeps the receipt of a user's id, unless the id has one. */
  | {
      readonly kind: 'claim';
      readonly id: Uint8Array;
      readonly anchor: Uint8Array;
      /** The call may free space, so a full disk admits its claim. */
      readonly mayFree: boolean;
    }
  /**
   * Stores an intent or a reservation. With `mayWound`, it aborts a younger attempt that blocks it.
   * A turn's first reservation holds nothing else, so it can wait instead.
   */
  | ({
      readonly kind: 'intend';
      readonly part: Part;
      readonly mayWound: boolean;
      /** It is declined if it would wait for a loan, or behind several intents in a line. */
      readonly mayDecline?: boolean | undefined;
      /** Set for a reservation that other turns may share. */
      readonly isShared?: boolean | undefined;
      /** Set for a loan, which locks these ids and returns their receipts. */
      readonly loanIds?: readonly Uint8Array[] | undefined;
    } & Holder)
  /** Ends the attempt in its decider, unless it has been aborted. */
  | ({
      readonly kind: 'decide';
      readonly part: Part;
      readonly borrowed?: readonly BorrowedPart[] | undefined;
      /** What the partitions with intents found. */
      readonly report: Report;
      /** The intents that have writes or the id. */
      readonly intents: readonly IntentName[];
      /** The highest version of any intent. */
      readonly above: Version;
      readonly call: CallIdentity | undefined;
      /** These two are about the whole transaction. */
      readonly hasWrites: boolean;
      readonly isAddition: boolean;
    } & Attempt)
  /** Aborts the attempt in its decider, unless it has ended. */
  | { readonly kind: 'abort'; readonly attempt: Version }
  /** Removes the attempt's intent, unless `version` names another. With an outcome, it applies the intent. */
  | {
      readonly kind: 'resolve';
      readonly attempt: Version;
      readonly version: Version | undefined;
      readonly outcome: AttemptOutcome | undefined;
      /** Later writes to the intent's keys get a higher version. */
      readonly above: Version;
    }
  | { readonly kind: 'forget'; readonly attempt: Version }
  /** Reads the decided lock table. */
  | { readonly kind: 'lockTable' };

export type StepOf<K extends Step['kind']> = Extract<Step, { readonly kind: K }>;

interface Amendable {
  /** The step that removes this one's intent or outcome may amend its decision. */
  readonly isAmendable?: boolean | undefined;
}

export type StepResult =
  | { readonly kind: 'claimed'; readonly anchor: Uint8Array }
  | ({
      readonly kind: 'held';
      readonly version: Version;
      readonly report: Report;
      readonly snapshot: PartitionSnapshot | undefined;
      /** Set for a loan. */
      readonly receipts?: readonly Receipt[] | undefined;
    } & Amendable)
  /** The attempt has applied or was refused, as its `receipt` says. */
  | ({
      readonly kind: 'ended';
      readonly receipt: Receipt;
      readonly outcome: AttemptOutcome | undefined;
      readonly snapshot: PartitionSnapshot | undefined;
      /** The names of the replicas that voted. */
      readonly acks: readonly string[];
    } & Amendable)
  /** The participant already has a receipt under the call's id. */
  | { readonly kind: 'repeated'; readonly receipt: Receipt; readonly acks: readonly string[] }
  /** `passedMs` is the expiry that ended the attempt, or 0. */
  | { readonly kind: 'aborted'; readonly passedMs: number }
  /** The attempt cannot commit, and the next one needs other roles. `borrower` has a loan of the partition. */
  | { readonly kind: 'declined'; readonly borrower?: Uint8Array | undefined }
  | { readonly kind: 'lockTable'; readonly lockTable: Uint8Array | undefined }
  | { readonly kind: 'done' };

/** Upper bounds on the fixed fields of a step or result, and of each item in one of its lists. */
const FIXED_BYTES = 1024;
const ITEM_BYTES = 64;

/** Joins what several partitions found. */
export function joinReports(reports: readonly Report[]): Report {
  let refusal: Report['refusal'];
  let validUntilMs: number | undefined;
  for (const one of reports) {
    if (one.refusal !== undefined && one.refusal.rank < (refusal?.rank ?? Infinity))
      ({ refusal } = one);
    if (one.validUntilMs !== undefined && one.validUntilMs < (validUntilMs ?? Infinity))
      ({ validUntilMs } = one);
  }
  const sums = reports.flatMap((one) => one.sums).sort((a, b) => a.rank - b.rank);
  return { sums, refusal, validUntilMs };
}

/** Returns an upper bound on the encoded size of a step. */
export function stepBytes(step: Step): number {
  if (step.kind === 'claim') return FIXED_BYTES + step.anchor.length;
  if (step.kind === 'resolve') return FIXED_BYTES + outcomeBytes(step.outcome);
  if (step.kind !== 'intend' && step.kind !== 'decide') return FIXED_BYTES;
  let bytes = partBytes(step.part);
  if (step.kind === 'intend')
    return bytes + (step.decider?.length ?? 0) + sizeOf(step.loanIds ?? []);
  for (const { partition, part } of step.borrowed ?? [])
    bytes += partition.length + partBytes(part);
  return bytes + reportBytes(step.report) + sizeOf(step.intents.map(({ partition }) => partition));
}

/** Returns an upper bound on the encoded size of a result. */
export function stepResultBytes(result: StepResult): number {
  let bytes = FIXED_BYTES;
  if ('anchor' in result) bytes += result.anchor.length;
  if ('borrower' in result) bytes += result.borrower?.length ?? 0;
  if ('report' in result) bytes += reportBytes(result.report);
  if ('receipt' in result) bytes += result.receipt.result.length;
  if ('receipts' in result) bytes += receiptsBytes(result.receipts ?? []);
  if ('lockTable' in result) bytes += result.lockTable?.length ?? 0;
  if ('outcome' in result) bytes += outcomeBytes(result.outcome);
  if ('acks' in result) bytes += FIXED_BYTES * result.acks.length;
  if ('snapshot' in result && result.snapshot !== undefined)
    bytes += snapshotBytes(result.snapshot) + ITEM_BYTES * result.snapshot.entries.length;
  return bytes;
}

/** Estimates the bytes of an outcome without its fixed fields. */
export function outcomeBytes(outcome: AttemptOutcome | undefined): number {
  if (outcome === undefined) return 0;
  let bytes = outcome.receipt?.result.length ?? 0;
  for (const { partition, changes } of outcome.intents) {
    bytes += ITEM_BYTES + partition.length;
    if (changes === undefined) continue;
    bytes += receiptsBytes(changes.receipts);
    for (const { key, value } of changes.records) bytes += ITEM_BYTES + key.length + value.length;
  }
  return bytes;
}

function partBytes(part: Part): number {
  const items = conditionCount(part.conditions) + part.writes.length;
  return FIXED_BYTES + transactionBytes(part) + 2 * ITEM_BYTES * items + 2 * sizeOf(part.reads);
}

function receiptsBytes(receipts: readonly Receipt[]): number {
  return receipts.reduce((sum, { id, result }) => sum + ITEM_BYTES + id.length + result.length, 0);
}

function reportBytes({ sums, refusal }: Report): number {
  return ITEM_BYTES * sums.length + (refusal?.result.length ?? 0);
}

function sizeOf(keys: readonly Uint8Array[]): number {
  return keys.reduce((sum, key) => sum + ITEM_BYTES + key.length, 0);
}
