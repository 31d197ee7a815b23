import { KvError } from '../../../core/errors.js';
import type {
  FinalWrite,
  Intent,
  AttemptOutcome,
  Report,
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
import { expiryOf } from '../../../core/version/time-to-live.js';
import type { Version } from '../../../core/version/version.js';
import { byteText } from '../../../stdx/byte-text.js';
import { keysReadIn, type Effect } from '../paxos/commands.js';
import type { Draft } from '../paxos/draft.js';
import {
  anchorIn,
  claimIdOf,
  claimReceipt,
  encodeId,
  encodeResult,
  refusalCodeOf,
} from '../receipts/receipts.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

const ABORTED = encodeResult(new KvError('KV_CONTENDED', ''));
const NO_HASH = { hi: 0, lo: 0 };
const DONE = stepped({ kind: 'done' });

/** Runs the steps of transactions across partitions on a draft. TRANSACTIONS.md has the argument. */
export class StepDraft {
  readonly #draft: Draft;

  constructor(draft: Draft) {
    this.#draft = draft;
  }

  /** @param ahead returns the blocker of an earlier command that a new intent must not overtake */
  run(step: Step, version: Version, ahead: () => Intent | undefined): Effect {
    const { lockTable } = this.#draft;
    switch (step.kind) {
      case 'intend':
        return this.intend(step, version, ahead);
      case 'decide':
        return this.decide(step, version);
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

  /** Returns the anchor of a user's id. The first call chooses it, and every call renews the claim. */
  claim({ id, anchor: offered }: StepOf<'claim'>, version: Version): Effect {
    const draft = this.#draft;
    const known = draft.receiptOf(claimIdOf(id));
    // The claim must outlive the receipt, which the call may store until it is too old to run.
    const neededMs = draft.latestMs() + SERIAL_LIMITS.userIdMs + 2 * SERIAL_LIMITS.retryMs;
    const unclaimed = draft.receiptOf(id) === undefined ? offered : draft.partition;
    const anchor = known === undefined ? unclaimed : anchorIn(known);
    if (known === undefined || known.untilMs < neededMs) {
      const refusal = draft.refuseUnconfirmed([], [], id);
      if (refusal !== undefined) return refusal;
      draft.store(claimReceipt(id, anchor, { version, untilMs: neededMs + SERIAL_LIMITS.retryMs }));
    }
    return stepped({ kind: 'claimed', anchor });
  }

  intend(step: StepOf<'intend'>, version: Version, ahead: () => Intent | undefined): Effect {
    const draft = this.#draft;
    const { lockTable } = draft;
    const { attempt, age, holdMs, coordinator, decider, part } = step;
    const held = ({ version: own, report }: Intent): Effect =>
      stepped({ kind: 'held', version: own, report, snapshot: this.#snapshotOf(part) });
    const known = lockTable.intentOf(attempt);
    // A reservation does not delay an expiry, so a duplicate must check the clock again.
    if (known !== undefined) return draft.refuseUnconfirmed(keysReadIn(part)) ?? held(known);
    const receipt = this.#receiptOfCall(part);
    if (receipt !== undefined) {
      lockTable.endTurn(part.turn);
      return stepped({ kind: 'repeated', receipt, acks: [] });
    }
    const reads = keysReadIn(part);
    const keys = reads.concat(part.writes.map(({ key }) => key));
    const id = part.call?.id;
    const by =
      lockTable.holderOf(keys, part.turn) ??
      lockTable.blockerOf({ reads: [], writes: [], id }) ??
      ahead();
    if (by !== undefined) return { kind: 'blocked', by };
    const refusal =
      (part.call && draft.refuseTooOld(part.call.firstVersion)) ??
      draft.refuseUnconfirmed(reads, part.writes);
    if (refusal !== undefined) return refusal;
    const { report, writes } = this.#evaluate(part);
    // A refusal holds its keys too, so that it is still true when the decider reports it.
    const locked = withoutWritten(keys, writes);
    const holder = { attempt, age, holdMs, coordinator, decider };
    const intent = { version, id, reads: locked, writes, report, ...holder };
    if (!lockTable.hasRoomFor(intent)) return this.#noRoom();
    lockTable.endTurn(part.turn);
    lockTable.addIntent(intent);
    return held(intent);
  }

  decide(step: StepOf<'decide'>, issued: Version): Effect {
    const draft = this.#draft;
    const { lockTable } = draft;
    const { attempt, part, call } = step;
    const ended = draft.refuseTooOld(attempt) ?? this.#endOf(attempt);
    if (ended !== undefined) return ended;
    const repeat = this.#receiptOfCall(part);
    if (repeat !== undefined) {
      lockTable.endTurn(part.turn);
      this.abort(attempt, issued);
      return stepped({ kind: 'repeated', receipt: repeat, acks: [] });
    }
    const reads = keysReadIn(part);
    const by = lockTable.blockerOf({ reads, writes: part.writes, id: part.call?.id });
    if (by !== undefined) return { kind: 'blocked', by };
    const { validUntilMs } = step.report;
    const refusal =
      (part.call && draft.refuseTooOld(part.call.firstVersion)) ??
      draft.refuseUnconfirmed(reads, part.writes, call?.id) ??
      (validUntilMs === undefined ? undefined : draft.refuseToJudge());
    if (refusal !== undefined) return refusal;
    if (validUntilMs !== undefined && this.hasLapsed(validUntilMs)) {
      this.abort(attempt, issued);
      return stepped({ kind: 'aborted', passedMs: validUntilMs });
    }
    return this.#end(step, step.isAddition ? draft.versionOfSum(part, issued) : issued);
  }

  /** Whether a value that another partition has read has expired since. */
  hasLapsed(validUntilMs: number): boolean {
    return validUntilMs <= this.#draft.nowMs();
  }

  /** An abort is never too old, because its decision makes a late `decide` too old as well. */
  abort(attempt: Version, version: Version): Effect {
    const ended = this.#endOf(attempt);
    if (ended !== undefined) return ended;
    this.#draft.store(receiptOf(attempt, version, ABORTED));
    return stepped({ kind: 'aborted', passedMs: 0 });
  }

  resolve({ attempt, version, outcome }: StepOf<'resolve'>): Effect {
    const draft = this.#draft;
    const intent = draft.lockTable.intentOf(attempt);
    if (intent === undefined || !isSame(intent.version, version ?? intent.version)) return DONE;
    draft.lockTable.removeIntent(intent);
    if (intent.id !== undefined && outcome?.receipt !== undefined) draft.store(outcome.receipt);
    if (outcome?.isApplied === true)
      draft.apply(
        intent.writes.map((one) => delayed(one, outcome.delayMs)),
        outcome.version,
      );
    return DONE;
  }

  /** Commits or refuses the whole transaction. */
  #end(step: StepOf<'decide'>, version: Version): Effect {
    const draft = this.#draft;
    const { lockTable } = draft;
    const { attempt, part, call, intents, hasWrites } = step;
    const { report, writes } = this.#evaluate(part);
    const { refusal, sums } = joinReports([step.report, report]);
    const isApplied = refusal === undefined;
    const by = isApplied ? lockTable.holderOf(writes.map(keyOf), part.turn) : undefined;
    if (by !== undefined) return { kind: 'blocked', by };
    const result = refusal?.result ?? encodeResult(sums.map(({ sum }) => sum));
    const ofCall = call && draft.receiptFor(call, { version, result, hasWrites }, part.fromMs);
    const delayMs = this.#delayOf(part);
    const forAnchor = part.call === undefined ? ofCall : undefined;
    const outcome: AttemptOutcome | undefined =
      forAnchor !== undefined || (isApplied && hasWrites && intents.length > 0)
        ? { attempt, version, isApplied, delayMs, receipt: forAnchor, intents }
        : undefined;
    if (outcome !== undefined && !lockTable.hasRoomFor(outcome)) return overloaded();
    const receipt = receiptOf(attempt, version, result);
    // Without its receipt, a duplicate of this step could end the attempt in another way.
    if (hasWrites || ofCall !== undefined) draft.store(receipt);
    if (ofCall !== undefined && forAnchor === undefined) draft.store(ofCall);
    if (outcome !== undefined) lockTable.addOutcome(outcome);
    if (isApplied)
      draft.apply(
        writes.map((one) => this.#unlessLapsed(delayed(one, delayMs))),
        version,
      );
    lockTable.endTurn(part.turn);
    return stepped({ kind: 'ended', receipt, outcome, snapshot: this.#snapshotOf(part), acks: [] });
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

  /** A receipt from before metadata format 13 has no claim, so it may be outside the anchor. */
  #receiptOfCall({ call, claimedId }: Part): Receipt | undefined {
    const id = call?.id ?? claimedId;
    return id && this.#draft.receiptOf(id, call);
  }

  /** Returns how an attempt has ended, if it has. An outcome may outlive the attempt's receipt. */
  #endOf(attempt: Version): Effect | undefined {
    const outcome = this.#draft.lockTable.outcomeOf(attempt);
    const receipt = this.#draft.receiptOf(encodeId(attempt));
    if (receipt === undefined) return outcome && endedBy(outcome);
    if (refusalCodeOf(receipt.result) === 'KV_CONTENDED')
      return stepped({ kind: 'aborted', passedMs: 0 });
    return stepped({ kind: 'ended', receipt, outcome, snapshot: undefined, acks: [] });
  }

  /** Judges a part without changing anything. A refused part has no writes. */
  #evaluate(part: Part): { readonly report: Report; readonly writes: readonly FinalWrite[] } {
    const draft = this.#draft;
    const { conditions, ranks } = part;
    let validUntilMs: number | undefined;
    for (const key of keysReadIn(part)) {
      const expiresAtMs = draft.liveOf(key)?.expiresAtMs;
      if (expiresAtMs !== undefined) validUntilMs = Math.min(expiresAtMs, validUntilMs ?? Infinity);
    }
    const refused = (error: KvError, rank: number): { report: Report; writes: [] } => {
      const condition = error.condition && { ...error.condition, index: rank };
      const result = encodeResult(new KvError(error.code, error.message, { condition }));
      return { report: { sums: [], refusal: { rank, result }, validUntilMs }, writes: [] };
    };
    for (const [at, condition] of conditions.entries()) {
      const error = draft.refusalBy([condition]);
      if (error !== undefined) return refused(error, ranks[at]!);
    }
    const writes: FinalWrite[] = [];
    const sums: Report['sums'][number][] = [];
    for (const [at, write] of part.writes.entries()) {
      const rank = ranks[conditions.length + at]!;
      const final = draft.finalOf(write, part.fromMs);
      if (final instanceof KvError) return refused(final, rank);
      if (final.sum !== undefined) sums.push({ rank, sum: final.sum });
      writes.push(final);
    }
    return { report: { sums, refusal: undefined, validUntilMs }, writes };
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

function overloaded(): Effect {
  const message = 'overloaded: too many transactions of one partition are unfinished; retry';
  return { kind: 'refused', error: new KvError('KV_OVERLOADED', message) };
}

/** Makes a write's time to live count from the commit of its attempt. */
function delayed(write: FinalWrite, delayMs: number): FinalWrite {
  const { hasTtl, expiresAtMs } = write;
  if (!hasTtl || expiresAtMs === undefined) return write;
  return { ...write, expiresAtMs: expiryOf(delayMs, expiresAtMs) };
}

function keyOf({ key }: FinalWrite): Uint8Array {
  return key;
}

function withoutWritten(keys: readonly Uint8Array[], writes: readonly FinalWrite[]): Uint8Array[] {
  const left = new Map(keys.map((key) => [byteText(key), key]));
  for (const { key } of writes) left.delete(byteText(key));
  return [...left.values()];
}
