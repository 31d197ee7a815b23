import { KvError } from '../../../core/errors.js';
import { higherOf, isAbove } from '../../../core/serial/paxos-rules.js';
import type { Receipt } from '../../../core/serial/serial-messages.js';
import type { CallIdentity } from '../../../core/serial/steps.js';
import type { ExpiryTimes } from '../../../core/version/expiry.js';
import { highestOf } from '../../../core/version/hlc.js';
import type { Version } from '../../../core/version/version.js';
import { byteText } from '../../../stdx/byte-text.js';
import { formatDuration } from '../../../stdx/duration.js';
import type { Effect } from '../paxos/commands.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import {
  cancellationIn,
  cancellationReceipt,
  isUserId,
  refusalCodeOf,
  withCall,
} from './receipts.js';

interface BallotTimes {
  readonly nowMs: number;
  readonly expiry: ExpiryTimes;
}

interface OwningDraft {
  has(feature: 'namespaceIds'): boolean;
  latestMs(): number;
}

/** How a call has ended. `result` is encoded. */
interface CallEnd {
  readonly version: Version;
  readonly result: Uint8Array;
  readonly hasWrites: boolean;
}

/** The receipts of a draft: those that its ballot has read, and those that its commands add. */
export class ReceiptDraft {
  /** The receipts to propose. */
  readonly stored: Receipt[] = [];
  readonly #known = new Map<string, Receipt>();
  readonly #basis: BallotTimes;
  readonly #draft: OwningDraft;

  constructor(basis: BallotTimes, draft: OwningDraft) {
    this.#basis = basis;
    this.#draft = draft;
  }

  learn(receipts: readonly Receipt[]): void {
    for (const receipt of receipts) {
      const name = byteText(receipt.id);
      if (isAbove(receipt.version, this.#known.get(name)?.version)) this.#known.set(name, receipt);
    }
  }

  /** The receipt of so old a request may be gone, so running it could apply it twice. */
  refuseTooOld({ ms }: Version): Effect | undefined {
    const { nowMs } = this.#basis;
    if (nowMs < ms + SERIAL_LIMITS.retryMs) return undefined;
    return { kind: 'refused', error: tooOld(ms, nowMs) };
  }

  /** Returns the receipts of some ids, including every cancellation. */
  findAll(ids: readonly Uint8Array[]): readonly Receipt[] {
    return ids.flatMap((id) => this.#known.get(byteText(id)) ?? []);
  }

  /** Returns the receipt of an id. A cancellation counts only for a `caller` that it rules out. */
  find(id: Uint8Array, caller?: CallIdentity): Receipt | undefined {
    const known = this.#known.get(byteText(id));
    if (known === undefined || !isUserId(id)) return known;
    if (known.untilMs <= this.#basis.expiry.earliestMs()) return undefined;
    const upTo = cancellationIn(known)?.upTo;
    if (upTo === undefined) return known;
    return caller?.isFunction === true && !isAbove(caller.firstVersion, upTo) ? known : undefined;
  }

  /**
   * Returns the receipt that a call needs, if any. A user's id always gets one. It is only a cancellation
   * if the id's function wrote nothing, or will run again. A generated id needs one if the write applied,
   * or if another copy may still run and must get the same refusal.
   */
  neededBy(
    caller: CallIdentity,
    { version, result, hasWrites }: CallEnd,
    fromMs?: number,
  ): Receipt | undefined {
    const { id, hash, firstVersion, isRetry, isFunction } = caller;
    if (!isUserId(id)) {
      const isNeeded = hasWrites && (isRetry || refusalCodeOf(result) === undefined);
      const untilMs = firstVersion.ms + SERIAL_LIMITS.retryMs;
      return isNeeded ? { id, version, hash, untilMs, result } : undefined;
    }
    if (isFunction && (!hasWrites || refusalCodeOf(result) === 'KV_CONDITION_FAILED')) {
      if (!this.#draft.has('namespaceIds')) return undefined;
      // A call that ends here also cancels the earlier calls of clients with faster clocks. After a
      // conflict, that would cancel its own next commit.
      const upTo = hasWrites ? firstVersion : higherOf(firstVersion, version);
      return cancellationReceipt(id, version, { by: firstVersion, upTo });
    }
    const untilMs = (fromMs ?? this.#draft.latestMs()) + SERIAL_LIMITS.userIdMs;
    return { id, version, hash, untilMs, result: withCall(result, firstVersion) };
  }

  store(receipt: Receipt): void {
    this.#known.set(byteText(receipt.id), receipt);
    this.stored.push(receipt);
  }
}

function tooOld(firstAttemptMs: number, nowMs: number): KvError {
  return new KvError(
    'KV_SUPERSEDED',
    `the request was first sent ${formatDuration(nowMs - firstAttemptMs)} ago, but retries are recognised for only ${formatDuration(SERIAL_LIMITS.retryMs)}; check the client's clock, and read the key before you write again`,
    // The cluster's clock can run seconds ahead, and a node rejects ids from the future.
    { supersededBy: highestOf(nowMs - SERIAL_LIMITS.retryMs / 10) },
  );
}
