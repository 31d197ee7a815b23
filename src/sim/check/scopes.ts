import { dcOf, namesOf } from '../faults/machine-list.js';
import type { Violation } from '../workload/history.js';

/**
 * Selects the strong operations: those that are fresh and monotonic towards each other, because any
 * two of them share a replica.
 */
export type Scope = (operation: { readonly client: string; readonly level: string }) => boolean;

/**
 * With one data centre, every level of a quorum or above is strong. `two` of three replicas would
 * qualify too, but not while the cluster has fewer nodes.
 */
export const ONE_DC: Scope = ({ level }) =>
  isInEveryScope(level) || level === 'quorum' || level === 'local-quorum';

/**
 * With several data centres, `quorum` has one scope, and the `local-quorum` operations of each data
 * centre's clients have another.
 */
export function scopesOf(dcs = 1): readonly Scope[] {
  if (dcs === 1) return [ONE_DC];
  const local = namesOf('dc', dcs).map(
    (dc): Scope =>
      ({ client, level }) =>
        isInEveryScope(level) || (level === 'local-quorum' && dcOf(client, dcs) === dc),
  );
  return [({ level }) => isInEveryScope(level) || level === 'quorum', ...local];
}

/** Drops the repeats of a violation that several scopes found. */
export function distinct(violations: readonly Violation[]): Violation[] {
  return [...new Map(violations.map((one) => [`${one.atMs} ${one.message}`, one])).values()];
}

/** A majority in each data centre is also a majority of all replicas. */
function isInEveryScope(level: string): boolean {
  return level === 'all' || level === 'each-quorum';
}
