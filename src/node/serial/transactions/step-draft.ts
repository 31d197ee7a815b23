import { KvError } from '../../../core/errors.js';
import type {
  FinalWrite,
  Intent,
  AttemptOutcome,
  LoanChanges,
} from '../../../core/serial/lock-table.js';
import { isSame } from '../../../core/serial/paxos-rules.js';
import type { Receipt } from '../../../core/serial/serial-messages.js';
import {
  joinReports,
  type Part,
  type Step,
  type StepOf,
  type StepResult,
} from '../../../core/serial/steps.js';
import type { PartitionSnapshot } from '../../../core/snapshot.js';
import type { Version } from '../../../core/version/version.js';
import { byteText } from '../../../stdx/byte-text.js';
import { keysReadIn, type Effect, type Loan } from '../paxos/commands.js';
import type { Draft } from '../paxos/draft.js';
import {
  anchorIn,
  claimIdOf,
  claimReceipt,
  encodeId,
  encodeResult,
  isUserId,
  refusalCodeOf,
} from '../receipts/receipts.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { delayed } from './final-records.js';
import { exclusive, isIdLock, locksOfCommand, onlyTests, rangesIn, type Lock } from './locks.js';
import { evaluate, isStale, receiptOfCall, type Share } from './part-rules.js';

const ABORTED = encodeResult(new KvError('KV_CONTENDED', ''));
const NO_HASH = { hi: 0, lo: 0 };
const DONE = stepped({ kind: 'done' });
const AGAIN: Effect = { kind: 'again' };
const UNLENT: Effect = { kind: 'unlent' };

/** What the proposer knows about a step. */
interface StepSetting {
  readonly loans: readonly Loan[] | undefined;
  /** The blocker of older commands that a new intent must not overtake. */
  readonly behind: Intent | undefined;
}

/** Runs the steps of one batch on a draft. TRANSACTIONS.md has the argument. */
export class StepDraft {
  readonly #draft: Draft;
  /** The drafts of the borrowed partitions that this batch uses. */
  #lent: Map<Loan, Draft> | undefined;

  constructor(draft: Draft) {
    this.#draft = draft;
  }

  run(step: Step, version: Version, { loans, behind }: StepSetting): Effect {
    const { lockTable } = this.#draft;
    switch (step.kind) {
      case 'intend':
        return this.intend(step, version, behind);
      case 'decide':
        return this.decide(step, version, loans);
      case 'abort':
        return this.abort(step.attempt, version);
      case 'resolve':
        return this.resolve(step);
      case 'claim':
        return this.claim(step, version);
      case 'forget':
        lockTable.removeOutcome(step.attempt);
        return DONE;
      case 'lockTable':
        return stepped({ kind: 'lockTable', lockTable: lockTable.encode() });
    }
  }

  /**
   * Ends the attempts of the loans that the batch has used, and adds that to its effects.
   * @param version the highest of the batch, because later writes of a lender exceed only that of the outcome
   */
  endLoans(effects: readonly Effect[], version: Version): readonly Effect[] {
    if (this.#lent === undefined) return effects;
    const loanEnds = new Map<Loan, StepResult>();
    for (const [loan, draft] of this.#lent) {
      const changes = { records: draft.records(), receipts: draft.receipts.stored };
      const isChanged = changes.records.length + changes.receipts.length > 0;
      const outcome = isChanged ? outcomeOfLoan(loan, version, changes) : undefined;
      const receipt = receiptOf(loan.attempt, version, encodeResult([]));
      this.#draft.receipts.store(receipt);
      if (outcome !== undefined) this.#draft.lockTable.addOutcome(outcome);
      loanEnds.set(loan, { kind: 'ended', receipt, outcome, snapshot: undefined, acks: [] });
    }
    return effects.map((one) => (one.kind === 'stepped' ? { ...one, loanEnds } : one));
  }

  /** Returns the anchor of a user's id. The first call chooses it, and every call renews the claim. */
  claim({ id, anchor: offered }: StepOf<'claim'>, version: Version): Effect {
    const draft = this.#draft;
    const known = draft.receipts.find(claimIdOf(id));
    // The claim must outlive the receipt, which the call may store until it is too old to run.
    const neededMs = draft.latestMs() + SERIAL_LIMITS.userIdMs + 2 * SERIAL_LIMITS.retryMs;
    const unclaimed = draft.receipts.find(id) === undefined ? offered : draft.partition;
    const anchor = known === undefined ? unclaimed : anchorIn(known);
    if (known === undefined || known.untilMs < neededMs) {
      const refusal = draft.refuseUnconfirmed([], [], id);
      if (refusal !== undefined) return refusal;
      draft.receipts.store(
        claimReceipt(id, anchor, { version, untilMs: neededMs + SERIAL_LIMITS.retryMs }),
      );
    }
    return stepped({ kind: 'claimed', anchor });
  }

  intend(step: StepOf<'intend'>, version: Version, behind: Intent | undefined): Effect {
    const draft = this.#draft;
    const { lockTable } = draft;
    const { attempt, age, holdMs, coordinator, decider, part, loanIds } = step;
    const held = ({ version: own, report }: Intent): Effect => {
      const receipts = loanIds && draft.receipts.findAll(loanIds);
      return stepped({
        kind: 'held',
        version: own,
        report,
        snapshot: this.#snapshotOf(part),
        receipts,
      });
    };
    const reads = keysReadIn(part);
    const known = lockTable.intentOf(attempt);
    // A reservation does not delay an expiry, so a duplicate must check the clock again.
    if (known !== undefined) return draft.refuseUnconfirmed(reads) ?? held(known);
    const receipt = receiptOfCall({ draft, part });
    if (receipt !== undefined) {
      lockTable.endTurn(part.turn);
      return stepped({ kind: 'repeated', receipt, acks: [] });
    }
    const locks = locksOfCommand({ kind: 'step', step }, version);
    // Older nodes rely on one holder for each key.
    const wanted = draft.has('sharedLocks') ? locks : exclusive(locks);
    // A value is pending only while an intent writes it, so until then a stale commit can be told.
    const writer = this.#blockerOf(step, part.isOptimistic === true ? onlyTests(locks) : wanted);
    if (writer !== undefined) return { kind: 'blocked', by: writer };
    const refusal =
      (part.call && draft.receipts.refuseTooOld(part.call.firstVersion)) ??
      draft.refuseUnconfirmed(reads, part.writes) ??
      draft.putOff(part.conditions);
    if (refusal !== undefined) return refusal;
    const { report, writes } = evaluate({ draft, part });
    const needsKeys = !isStale(part, report);
    const by = needsKeys
      ? (this.#blockerOf(step, wanted) ?? this.#reservationOf(wanted, part) ?? behind)
      : undefined;
    if (by !== undefined) return { kind: 'blocked', by };
    // Any other refusal holds its keys too, so that it is still true when the decider reports it.
    const keys = reads.concat(part.writes.filter(({ kind }) => kind !== 'append').map(keyOf));
    const ranges = needsKeys ? rangesIn(part) : [];
    const intent: Intent = {
      version,
      id: part.call?.id,
      loanIds,
      isShared: step.isShared,
      reads: needsKeys ? withoutWritten(keys, writes) : [],
      ranges: ranges.length === 0 ? undefined : ranges,
      writes,
      report,
      attempt,
      age,
      holdMs,
      coordinator,
      decider,
    };
    if (!lockTable.hasRoomFor(intent)) return this.#noRoom();
    lockTable.endTurn(part.turn);
    lockTable.addIntent(intent);
    return held(intent);
  }

  decide(step: StepOf<'decide'>, issued: Version, loans: readonly Loan[] | undefined): Effect {
    const draft = this.#draft;
    const { lockTable } = draft;
    const { attempt, part, call, borrowed = [] } = step;
    const ended = draft.receipts.refuseTooOld(attempt) ?? this.#endOf(attempt);
    if (ended !== undefined) return ended;
    const own = { draft, part };
    const locks = locksOfCommand({ kind: 'step', step }, issued);
    // Another copy may have committed, and so made this one stale. Only the id's lock tells that.
    const by = lockTable.blockerOf(isStale(part, step.report) ? locks.filter(isIdLock) : locks);
    if (by !== undefined && receiptOfCall(own) === undefined) return { kind: 'blocked', by };
    const shares: Share[] = [own];
    for (const [at, loan] of loans?.entries() ?? []) {
      const lent = this.draftOf(loan, issued);
      if ('kind' in lent) return lent;
      shares.push({ draft: lent, part: borrowed[at]!.part });
    }
    const repeat = shares.map(receiptOfCall).find((one) => one !== undefined);
    if (repeat !== undefined) {
      lockTable.endTurn(part.turn);
      this.abort(attempt, issued);
      return stepped({ kind: 'repeated', receipt: repeat, acks: [] });
    }
    const { validUntilMs } = joinReports([step.report, ...(loans?.map((one) => one.report) ?? [])]);
    const refusal =
      (call && draft.receipts.refuseTooOld(call.firstVersion)) ??
      shares
        .map((one) => one.draft.refuseUnconfirmed(keysReadIn(one.part), one.part.writes, call?.id))
        .find(Boolean) ??
      (validUntilMs === undefined ? undefined : draft.refuseToJudge()) ??
      draft.putOff(part.conditions);
    if (refusal !== undefined) return refusal;
    if (validUntilMs !== undefined && this.hasLapsed(validUntilMs)) {
      this.abort(attempt, issued);
      return stepped({ kind: 'aborted', passedMs: validUntilMs });
    }
    return this.#end(step, shares, step.isAddition ? draft.versionOfSum(part, issued) : issued);
  }

  /** Returns the draft of a borrowed partition, unless an earlier decision or an abort has ended its loan. */
  draftOf(loan: Loan, version: Version): Draft | Effect {
    const draft = this.#draft;
    const known = this.#lent?.get(loan);
    if (known !== undefined) return known;
    if (this.isOver(loan)) return UNLENT;
    // The outcome must be stored once a call has run. The limits of a batch bound how much it grows.
    if (!draft.lockTable.hasRoomFor(outcomeOfLoan(loan, version))) return overloaded();
    return (this.#lent ??= new Map<Loan, Draft>()).getOrInsert(loan, draft.borrow(loan));
  }

  isOver({ attempt }: Loan): boolean {
    return (this.#draft.receipts.refuseTooOld(attempt) ?? this.#endOf(attempt)) !== undefined;
  }

  /** Whether a value that another partition has read has expired since. */
  hasLapsed(validUntilMs: number): boolean {
    return validUntilMs <= this.#draft.nowMs();
  }

  /** An abort is never too old, because its decision makes a late `decide` too old as well. */
  abort(attempt: Version, version: Version): Effect {
    // This batch ends its loans itself. The abort runs again, and finds that.
    for (const { attempt: own } of this.#lent?.keys() ?? []) if (isSame(own, attempt)) return AGAIN;
    const ended = this.#endOf(attempt);
    if (ended !== undefined) return ended;
    this.#draft.receipts.store(receiptOf(attempt, version, ABORTED));
    return stepped({ kind: 'aborted', passedMs: 0 });
  }

  resolve({ attempt, version, outcome }: StepOf<'resolve'>): Effect {
    const draft = this.#draft;
    const intent = draft.lockTable.intentOf(attempt);
    if (intent === undefined || !isSame(intent.version, version ?? intent.version)) return DONE;
    draft.resolve(intent, outcome);
    return DONE;
  }

  /** Commits or refuses the whole transaction. Without its loans, it can only find that it is stale. */
  #end(step: StepOf<'decide'>, shares: readonly Share[], version: Version): Effect {
    const draft = this.#draft;
    const { lockTable } = draft;
    const { attempt, part, call, intents, hasWrites, borrowed = [] } = step;
    const results = isStale(part, step.report) ? [] : shares.map(evaluate);
    const report = joinReports([step.report, ...results.map((one) => one.report)]);
    const { refusal, sums } = report;
    const isApplied = refusal === undefined;
    const locks = locksOfCommand({ kind: 'step', step }, version);
    const by = isApplied ? this.#reservationOf(locks, part) : undefined;
    if (by !== undefined) return { kind: 'blocked', by };
    const isWhole = shares.length > borrowed.length;
    if (!isWhole && (!isStale(part, report) || this.needsLentId(step))) return UNLENT;
    const result = refusal?.result ?? encodeResult(sums.map(({ sum }) => sum));
    const ofCall =
      call && draft.receipts.neededBy(call, { version, result, hasWrites }, part.fromMs);
    const delayMs = this.#delayOf(part);
    const anchor = shares.find((one) => one.part.call !== undefined)?.draft;
    const forAnchor = anchor === undefined ? ofCall : undefined;
    const outcome: AttemptOutcome | undefined =
      forAnchor !== undefined || (isApplied && hasWrites && intents.length > 0)
        ? { attempt, version, isApplied, delayMs, receipt: forAnchor, intents }
        : undefined;
    if (outcome !== undefined && !lockTable.hasRoomFor(outcome)) return overloaded();
    const receipt = receiptOf(attempt, version, result);
    // Without its receipt, a duplicate of this step could end the attempt in another way.
    if (hasWrites || ofCall !== undefined) draft.receipts.store(receipt);
    if (ofCall !== undefined) anchor?.receipts.store(ofCall);
    if (outcome !== undefined) lockTable.addOutcome(outcome);
    for (const [at, { writes }] of isApplied ? results.entries() : [])
      shares[at]!.draft.apply(
        writes.map((one) => this.#unlessLapsed(delayed(one, delayMs))),
        version,
      );
    lockTable.endTurn(part.turn);
    return stepped({ kind: 'ended', receipt, outcome, snapshot: this.#snapshotOf(part), acks: [] });
  }

  /** A reservation replaces no record, so it may follow a `resolve` in one batch. But that batch judges no new expiry. */
  #blockerOf({ decider, part }: StepOf<'intend'>, locks: readonly Lock[]): Intent | undefined {
    const draft = this.#draft;
    const isLasting = (key: Uint8Array): boolean => draft.recordOf(key)?.expiresAtMs === undefined;
    return decider === undefined && part.reads.every(isLasting)
      ? draft.lockTable.unresolvedBlockerOf(locks)
      : draft.lockTable.blockerOf(locks);
  }

  /**
   * A commit has had its turn on the keys that it tests. If it has lost one, the next holder is waiting for
   * the others, and to drop that holder's reservation would only pass the loss on.
   */
  #reservationOf(locks: readonly Lock[], { turn, conditions }: Part): Intent | undefined {
    const draft = this.#draft;
    if (turn === undefined || !draft.has('sharedLocks'))
      return draft.lockTable.reservationOf(locks, turn);
    const tested = new Set(conditions.map(({ key }) => byteText(key)));
    return draft.lockTable.reservationOf(
      locks.filter(({ from }) => !tested.has(from)),
      turn,
    );
  }

  /** Whether a refusal must find or store the call's receipt in a borrowed partition. */
  needsLentId({ call, borrowed = [] }: StepOf<'decide'>): boolean {
    if (call === undefined || isUserId(call.id)) return true;
    return call.isRetry && borrowed.some(({ part }) => part.call !== undefined);
  }

  /** Returns how long an attempt has taken until its commit, as far as this node's clock can tell. */
  #delayOf({ fromMs }: Part): number {
    const draft = this.#draft;
    const isKnown = fromMs !== undefined && draft.refuseToJudge() === undefined;
    return isKnown && draft.has('commitTtls') ? Math.max(0, draft.latestMs() - fromMs) : 0;
  }

  /** Turns a write that has expired already into a delete, because the rest of this batch checks no expiry. */
  #unlessLapsed(write: FinalWrite): FinalWrite {
    const { expiresAtMs } = write;
    if (expiresAtMs === undefined || this.#draft.nowMs() < expiresAtMs) return write;
    return { ...write, value: undefined, expiresAtMs: undefined };
  }

  /** Returns how an attempt has ended, if it has. An outcome may outlive the attempt's receipt. */
  #endOf(attempt: Version): Effect | undefined {
    const outcome = this.#draft.lockTable.outcomeOf(attempt);
    const receipt = this.#draft.receipts.find(encodeId(attempt));
    if (receipt === undefined) return outcome && endedBy(outcome);
    if (refusalCodeOf(receipt.result) === 'KV_CONTENDED')
      return stepped({ kind: 'aborted', passedMs: 0 });
    return stepped({ kind: 'ended', receipt, outcome, snapshot: undefined, acks: [] });
  }

  #snapshotOf({ reads, keysOnly }: Part): PartitionSnapshot | undefined {
    return reads.length === 0 ? undefined : this.#draft.snapshotOf(reads, keysOnly);
  }

  #noRoom(): Effect {
    const by = this.#draft.lockTable.oldestIntent;
    return by === undefined ? overloaded() : { kind: 'blocked', by };
  }
}

function stepped(result: StepResult): Effect {
  return { kind: 'stepped', result };
}

/** Only a resolver asks after the attempt's receipt has expired, and it needs no result. */
function endedBy(outcome: AttemptOutcome): Effect {
  const receipt = receiptOf(outcome.attempt, outcome.version, ABORTED);
  return stepped({ kind: 'ended', receipt, outcome, snapshot: undefined, acks: [] });
}

function receiptOf(attempt: Version, version: Version, result: Uint8Array): Receipt {
  const untilMs = attempt.ms + SERIAL_LIMITS.retryMs;
  return { id: encodeId(attempt), version, hash: NO_HASH, untilMs, result };
}

/** A loan's own writes only lock their keys, so they never apply. */
function outcomeOfLoan(loan: Loan, version: Version, changes?: LoanChanges): AttemptOutcome {
  const intents = [{ partition: loan.partition, version: loan.version, changes }];
  return {
    attempt: loan.attempt,
    version,
    isApplied: false,
    delayMs: 0,
    receipt: undefined,
    intents,
  };
}

function overloaded(): Effect {
  const message = 'overloaded: too many transactions of one partition are unfinished; retry';
  return { kind: 'refused', error: new KvError('KV_OVERLOADED', message) };
}

function keyOf({ key }: { readonly key: Uint8Array }): Uint8Array {
  return key;
}

function withoutWritten(keys: readonly Uint8Array[], writes: readonly FinalWrite[]): Uint8Array[] {
  const left = new Map(keys.map((key) => [byteText(key), key]));
  for (const { key, isAppend } of writes) if (!isAppend) left.delete(byteText(key));
  return [...left.values()];
}
