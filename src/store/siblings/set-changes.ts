import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { invalidContext } from '../../core/siblings/context.js';
import { decodeSet, recordOfSet, setOf } from '../../core/siblings/set-codec.js';
import {
  applyWrite,
  covers,
  dotOfRequest,
  reconcileSets,
  visibleValues,
  withoutExpired,
  type SiblingSet,
  type SiblingWrite,
  countWriters,
} from '../../core/siblings/sibling-set.js';
import type { ExpiryTimes } from '../../core/version/expiry.js';
import { unconfirmedClock } from '../../core/version/hlc.js';
import { highestOf } from '../../core/version/hlc.js';
import { isSetRecord } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import { compareVersions, type Version, compareStamps } from '../../core/version/version.js';
import { equalBytes } from '../../stdx/bytes.js';
import { formatSize } from '../../stdx/size.js';
import type { ApplyOutcome, HeldRecord, RecordUpdate } from '../mutation.js';

/** Limits on clients' writes. Merges ignore them, because a refused merge would lose values. */
export const SIBLING_LIMITS = {
  warnValues: 10,
  values: LIMITS.siblings,
  /** Clock entries above which a context may not add more. */
  writers: 512,
} as const;

const WRITTEN: ApplyOutcome = { kind: 'written' };
const CORRUPT: ApplyOutcome = { kind: 'corrupt' };

/** A set from another replica. */
interface IncomingSet {
  readonly record: StoredRecord;
  /** The set comes from a quorum read, so it may replace a corrupt record. */
  readonly repair: boolean;
  readonly nowMs: number;
  /** Returns an error while the disk has no room for new values. */
  readonly refusesValues?: (() => KvError | undefined) | undefined;
}

/** Merges a set into the stored one, in the store's writer. */
export class SetMerge implements RecordUpdate {
  readonly #incoming: IncomingSet;

  constructor(incoming: IncomingSet) {
    this.#incoming = incoming;
  }

  decide({ dataKey, held, watermarkMs }: HeldRecord): StoredRecord | ApplyOutcome {
    const { record, repair, nowMs, refusesValues } = this.#incoming;
    const incoming = decodeSet(record);
    if (incoming === undefined || (typeof held === 'object' && !isSetRecord(held)))
      return failed(new KvError('KV_CORRUPT', 'a received sibling set is malformed or misplaced'));
    if (held === 'corrupt') return repair ? record : CORRUPT;
    if (held !== undefined && equalBytes(held.encoded, record.encoded)) return WRITTEN;
    const obsolete = { kind: 'superseded', version: highestOf(watermarkMs) } as const;
    const isNewer = held === undefined || compareVersions(record.version, held.version) > 0;
    if (isNewer && record.version.ms <= watermarkMs) return repair ? WRITTEN : obsolete;
    const own = setOf(held);
    // A recent set can carry an old value whose tombstone was purged here. Dropping only that value
    // would delete it everywhere if this replica has lost it instead, so range repair decides.
    const isUncertain = withoutExpired(incoming, nowMs).values.some(
      ({ dot }) => dot.ms <= watermarkMs && !covers(own.clock, dot),
    );
    if (isUncertain) return repair ? failed(needsRepair()) : obsolete;
    const addsValue = incoming.values.some(({ dot }) => !covers(own.clock, dot));
    const refusal = addsValue ? refusesValues?.() : undefined;
    if (refusal !== undefined) return failed(refusal);
    if (held === undefined) return record;
    const merged = recordOfSet(dataKey, reconcileSets(own, incoming));
    return equalBytes(merged.encoded, held.encoded) ? WRITTEN : merged;
  }
}

interface AssignmentParts {
  readonly write: SiblingWrite;
  /** The number of owners that may assign dots. Each may fill its share of the largest message. */
  readonly owners: number;
  readonly expiry: ExpiryTimes;
  /** @throws KvError if the clock cannot issue a timestamp */
  readonly nextDot: () => Version;
}

/**
 * Gives a client's write its dot and applies it, in the store's writer. The dots of a key are
 * therefore stored in the order in which they are issued.
 */
export class DotAssignment implements RecordUpdate {
  readonly #parts: AssignmentParts;
  #result: StoredRecord | undefined;

  constructor(parts: AssignmentParts) {
    this.#parts = parts;
  }

  /** The set that includes the write, once the outcome is `written`. */
  get result(): StoredRecord | undefined {
    return this.#result;
  }

  decide({ dataKey, held, wasCorrupt }: HeldRecord): StoredRecord | ApplyOutcome {
    // The new dot would cover values that this replica no longer has. Healing changes the writer id,
    // but only from the next batch.
    if (held === 'corrupt' || wasCorrupt) return CORRUPT;
    const before = setOf(held);
    this.#result = held;
    if (dotOfRequest(before, this.#parts.write.request) !== undefined) return WRITTEN;
    try {
      this.#result = this.#apply(dataKey, before);
      return this.#result;
    } catch (error) {
      return failed(expected(error));
    }
  }

  /** @throws KvError if the write is refused */
  #apply(dataKey: Uint8Array, before: SiblingSet): StoredRecord {
    const { write, owners, expiry, nextDot } = this.#parts;
    const dot = nextDot();
    if (covers(write.context, dot)) throw invalidContext('names a write that has not happened');
    // Other replicas would take a value under such a dot for one that was already replaced.
    if (covers(before.clock, dot))
      throw new KvError('KV_NOT_READY', "this node's clock is behind the key's; retry");
    if (expiry.isUnconfirmed?.() === true) {
      if (write.ttlMs !== undefined) throw unconfirmedClock('cannot set an expiry');
      if (withoutExpired(before, expiry.latestMs()).values.length < before.values.length)
        throw unconfirmedClock('cannot tell whether a value has expired');
    }
    const nowMs = expiry.earliestMs();
    const timed = { fromMs: expiry.latestMs(), ...write };
    const after = applyWrite(withoutExpired(before, nowMs), timed, dot);
    if (after.clock.length > Math.max(SIBLING_LIMITS.writers, countWriters([...before.clock, dot])))
      throw invalidContext('names too many writers');
    // Such an entry would cover writes yet to come, and push every replica's clock forward.
    if (write.context.some((seen) => compareStamps(seen, dot) > 0 && !covers(before.clock, seen)))
      throw new KvError('KV_CLOCK_SKEW', "the context is ahead of this replica's clock; retry");
    const record = recordOfSet(dataKey, after);
    if (write.value === undefined) return record;
    const count = visibleValues(after, nowMs).length;
    if (count > SIBLING_LIMITS.values)
      throw limitError(
        `the key would have ${count} siblings, the limit is ${SIBLING_LIMITS.values}`,
      );
    const maxBytes = Math.floor(LIMITS.valueBytesHard / owners);
    if (record.encodedBytes <= maxBytes) return record;
    const sizes = `${formatSize(record.encodedBytes)}, the limit is ${formatSize(maxBytes)} (${formatSize(LIMITS.valueBytesHard)} divided by the number of replicas)`;
    if (count > 1) throw limitError(`the key's ${count} siblings would take ${sizes}`);
    throw new KvError('KV_VALUE_TOO_LARGE', `the value would take ${sizes}; store a smaller value`);
  }
}

/** What to do about a key with many siblings. */
export const MERGE_ADVICE = 'read the key, merge its values and write the result with the context';

function limitError(problem: string): KvError {
  return new KvError('KV_TOO_MANY_SIBLINGS', `${problem}; ${MERGE_ADVICE}`);
}

function needsRepair(): KvError {
  return new KvError(
    'KV_NOT_READY',
    'this replica lacks a sibling that is older than its purge watermark; repair the key',
  );
}

function failed(error: KvError): ApplyOutcome {
  return { kind: 'failed', error };
}
