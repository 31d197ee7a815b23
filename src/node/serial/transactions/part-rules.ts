import { KvError } from '../../../core/errors.js';
import type { FinalWrite, Report } from '../../../core/serial/lock-table.js';
import type { Receipt } from '../../../core/serial/serial-messages.js';
import type { Part } from '../../../core/serial/steps.js';
import type { RecordHead } from '../../../core/version/record.js';
import { keysReadIn } from '../paxos/commands.js';
import type { Draft } from '../paxos/draft.js';
import { encodeResult, refusalCodeOf } from '../receipts/receipts.js';

/** A part of a call, and the draft of its partition. */
export interface Share {
  readonly draft: Draft;
  readonly part: Part;
}

/** Judges a part without changing anything. A refused part has no writes. */
export function evaluate({ draft, part }: Share): {
  readonly report: Report;
  readonly writes: readonly FinalWrite[];
} {
  const { conditions, ranks } = part;
  let validUntilMs: number | undefined;
  const read: (Pick<RecordHead, 'expiresAtMs'> | undefined)[] = keysReadIn(part).map((key) =>
    draft.liveOf(key),
  );
  for (const one of conditions) if (one.kind === 'range') read.push(...draft.ranges.liveIn(one));
  for (const record of read) {
    const expiresAtMs = record?.expiresAtMs;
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

/** A receipt from before metadata format 13 has no claim, so it may be outside the anchor. */
export function receiptOfCall({ draft, part: { call, claimedId } }: Share): Receipt | undefined {
  const id = call?.id ?? claimedId;
  return id && draft.receipts.find(id, call);
}

/** Whether a condition has failed, and the caller will run again whichever it is. */
export function isStale({ isOptimistic }: Part, { refusal }: Report): boolean {
  return (
    isOptimistic === true &&
    refusal !== undefined &&
    refusalCodeOf(refusal.result) === 'KV_CONDITION_FAILED'
  );
}
