import { canonicalJson } from '../../core/metadata/canonical-json.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { hex32, utf8Encode } from '../../stdx/bytes.js';
import { hash64 } from '../../stdx/hash64.js';
import { GROUPS_AT_ONCE, type RepairGroup } from './repair-groups.js';

/**
 * A repair job's position in its plan. It does not depend on clocks: after a restart, the job
 * repeats any group not recorded as repaired.
 */
export interface RepairCursor {
  /** Hash of the plan's ranges and owners. */
  readonly plan: string;
  /** Index of the first group not yet attempted. */
  readonly next: number;
  /** Indexes of the failed or unfinished groups before `next`, in ascending order. */
  readonly again: readonly number[];
}

/** Maximum number of failed groups to persist. With more, a resumed job starts over. */
const MAX_FAILED_GROUPS = 4096;
const PLAN_KEY = { hi: 0x6b76_7265, lo: 0x7061_6972 };
/** In this order, they give the text of `canonicalJson`, which is slow for the runs of many namespaces. */
const PLAN_FIELDS = ['from', 'indexes', 'isMoving', 'namespace', 'owners', 'ranges', 'runs', 'to'];

/** Returns the cursor for a new job. */
export function cursorAt(groups: readonly RepairGroup[]): RepairCursor {
  return { plan: planName(groups), next: 0, again: [] };
}

/** Returns the cursor after a group was attempted, successfully or not. */
export function cursorAfter(
  { plan, next, again }: RepairCursor,
  index: number,
  isRepaired: boolean,
): RepairCursor {
  // The list is already too long to persist, and each update would take longer than the last.
  if (again.length > MAX_FAILED_GROUPS) return { plan, next: Math.max(next, index + 1), again };
  const others = again.filter((one) => one !== index);
  const left = isRepaired ? others : [...others, index].sort((a, b) => a - b);
  return { plan, next: Math.max(next, index + 1), again: left };
}

/**
 * Returns the cursor to resume from: the earlier one if the plan is unchanged, otherwise a new one.
 */
export function cursorFor(groups: readonly RepairGroup[], earlier: RepairCursor): RepairCursor {
  const fresh = cursorAt(groups);
  const isSame = earlier.plan === fresh.plan && earlier.next <= groups.length;
  return isSame && earlier.again.length <= MAX_FAILED_GROUPS ? earlier : fresh;
}

/** Returns the cursor to persist, reset to the start if too many groups failed. */
export function keptCursor(cursor: RepairCursor): RepairCursor {
  return cursor.again.length <= MAX_FAILED_GROUPS ? cursor : { ...cursor, next: 0, again: [] };
}

/** Returns the indexes of the groups still to repair, in order. */
export function groupsLeft(
  { next, again }: RepairCursor,
  groups: readonly RepairGroup[],
): readonly number[] {
  const failed = new Set(again);
  return groups.flatMap((_, index) => (index >= next || failed.has(index) ? [index] : []));
}

/**
 * Hashes a plan. A stored job resumes only if its plan has the same hash, so that of a short plan
 * must not change.
 */
function planName(groups: readonly RepairGroup[]): string {
  const isShort = groups.length <= GROUPS_AT_ONCE;
  const text = isShort ? JSON.stringify(groups, PLAN_FIELDS) : canonicalJson(sumsOf(groups));
  const { hi, lo } = hash64(utf8Encode(text), PLAN_KEY);
  return hex32(hi) + hex32(lo);
}

/** Reduces a long plan to its owners and two checksums. Its JSON would take seconds to build. */
function sumsOf(groups: readonly RepairGroup[]): object {
  const numbers = new Map<NodeId, number>();
  let first = 0;
  let second = 0;
  const add = (value: number): void => {
    first = Math.imul(first ^ value, 0x9e37_79b1) ^ (first >>> 15);
    second = (Math.imul(second, 0x0100_0193) + value) | 0;
  };
  for (const { namespace, owners, runs, isMoving } of groups) {
    add(isMoving === true ? -namespace : namespace);
    for (const nodeId of owners) {
      const number = numbers.getOrInsert(nodeId, numbers.size);
      add(number);
    }
    for (const { from, to } of runs) {
      add(from);
      add(to);
    }
  }
  return { owners: [...numbers.keys()], groups: groups.length, first, second };
}
