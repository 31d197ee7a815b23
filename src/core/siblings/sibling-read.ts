import type { ClientResult } from '../operations.js';
import type { StoredRecord } from '../version/record.js';
import { encodeContext } from './context.js';
import { recordOfSet, setOf } from './set-codec.js';
import { reconcileSets, visibleValues, type Sibling } from './sibling-set.js';

/** A set as it appears to a reader at one time. */
export interface SiblingView {
  readonly values: readonly Sibling[];
  readonly context: Uint8Array;
}

/** Merges the sets that replicas returned. At least one record must exist. */
export function unionOf(
  dataKey: Uint8Array,
  records: readonly (StoredRecord | undefined)[],
): StoredRecord {
  return recordOfSet(dataKey, records.map(setOf).reduce(reconcileSets));
}

/** Returns the live values of a key, and the context that replaces them. */
export function siblingViewOf(
  dataKey: Uint8Array,
  record: StoredRecord | undefined,
  { nowMs, formerMs }: { readonly nowMs: number; readonly formerMs: number },
): SiblingView {
  const set = setOf(record);
  return {
    values: visibleValues(set, nowMs, formerMs),
    context: encodeContext(dataKey, set.clock),
  };
}

/**
 * Returns the latest expiry among a set's values that has passed. No later read may judge expiry by
 * an earlier time, or a value that this read saw as expired would return.
 */
export function lastExpiryMs(record: StoredRecord | undefined, nowMs: number): number | undefined {
  if (record?.expiresAtMs === undefined || record.expiresAtMs > nowMs) return undefined;
  const expiries = setOf(record).values.flatMap(({ expiresAtMs }) => expiresAtMs ?? []);
  return Math.max(...expiries.filter((atMs) => atMs <= nowMs));
}

/** Adds the siblings to a read's response. Its single-value fields describe the newest sibling. */
export function withSiblings(
  { found, version, coordinator, tookMs, trace }: Extract<ClientResult, { kind: 'read' }>,
  { values, context }: SiblingView,
  wantsValues: boolean,
): ClientResult {
  const last = values.at(-1);
  return {
    kind: 'read',
    found,
    value: wantsValues ? last?.value : undefined,
    version: last?.dot ?? version,
    expiresAtMs: last?.expiresAtMs,
    siblings: wantsValues
      ? values.map(({ value, dot, expiresAtMs }) => ({ value, version: dot, expiresAtMs }))
      : undefined,
    context,
    coordinator,
    tookMs,
    trace,
  };
}
