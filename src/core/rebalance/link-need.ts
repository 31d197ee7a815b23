import { compareNames } from '../../stdx/compare-names.js';
import { countOf } from '../../stdx/wording.js';
import type { Namespace } from '../metadata/cluster-metadata.js';
import { countIn } from '../metadata/replication.js';
import { majority } from '../metadata/voters.js';

/** Replicas per data centre. */
export type ReplicaCounts = Readonly<Record<string, number>>;

/** A namespace's default level and the replicas that it counts. */
export interface PlacedLevel extends Pick<Namespace, 'defaultLevel' | 'home'> {
  readonly copies: ReplicaCounts;
}

/**
 * When a level needs the link between data centres, from the least to the most dependent.
 * `after-failure` is a quorum that the local replicas can form, but that takes more than their own
 * majority.
 */
const LINK_NEEDS = ['never', 'after-failure', 'always'] as const;
type LinkNeed = (typeof LINK_NEEDS)[number];

/** Returns the data centres that have replicas, sorted. */
export function dcsIn(copies: ReplicaCounts): readonly string[] {
  return Object.keys(copies)
    .filter((dc) => countIn(copies, dc) > 0)
    .sort(compareNames);
}

/** Returns the replicas in all data centres. */
export function totalOf(copies: ReplicaCounts): number {
  return Object.values(copies).reduce((sum, count) => sum + count, 0);
}

/** Returns the data centres that have replicas, but depend on others for the default level. */
export function dcsNeedingLink(placed: PlacedLevel): readonly string[] {
  return dcsIn(placed.copies).filter((dc) => linkNeedOf(placed, dc) !== 'never');
}

/**
 * Returns the data centres that keep replicas and depend more on the link than before. Moving a
 * serial home does not count, because choosing who needs the link is its purpose.
 */
export function dcsBeginningToNeedLink(before: PlacedLevel, after: PlacedLevel): readonly string[] {
  if (before.home !== after.home) return [];
  const rankOf = (placed: PlacedLevel, dc: string): number =>
    LINK_NEEDS.indexOf(linkNeedOf(placed, dc));
  return dcsNeedingLink(after).filter(
    (dc) => countIn(before.copies, dc) > 0 && rankOf(after, dc) > rankOf(before, dc),
  );
}

/** Explains what happens to a data centre that needs the link when it is cut off, and why. */
export function linkReason({ defaultLevel, home, copies }: PlacedLevel, dc: string): string {
  const fails = `cut off from the others, ${dc} fails requests`;
  if (home !== undefined) return `${fails}, because it forwards them to ${home}`;
  if (defaultLevel === 'each-quorum')
    return `${fails}, because each-quorum needs every data centre`;
  const total = totalOf(copies);
  const local = countIn(copies, dc);
  const needed = replicasNeeded(defaultLevel, total);
  const when = needed > local ? '' : ` once it also loses ${countOf(local - needed + 1, 'node')}`;
  return `${fails}${when}, because ${defaultLevel} needs ${needed} of ${total} replicas, and ${dc} has ${local}`;
}

/**
 * Returns a warning if a namespace's default level needs replicas across the link. A serial
 * namespace with a home gets none, because the operator chose that dependency.
 */
export function linkWarning(placed: PlacedLevel & Pick<Namespace, 'name'>): string | undefined {
  const [dc] = dcsNeedingLink(placed);
  if (dc === undefined || placed.home !== undefined) return undefined;
  return `namespace ${placed.name} depends on the link between data centres: ${linkReason(placed, dc)}`;
}

/** Returns how many of `total` replicas a level needs, if it counts them across data centres. */
export function replicasNeeded(level: string, total: number): number {
  if (level === 'quorum' || level === 'serial') return majority(total);
  if (level === 'all') return total;
  return level === 'three' ? 3 : level === 'two' ? 2 : 1;
}

function linkNeedOf({ defaultLevel, home, copies }: PlacedLevel, dc: string): LinkNeed {
  const local = countIn(copies, dc);
  const total = totalOf(copies);
  if (home !== undefined) return home === dc ? 'never' : 'always';
  if (local === total) return 'never';
  if (defaultLevel === 'each-quorum') return 'always';
  const needed = replicasNeeded(defaultLevel, total);
  if (needed > local) return 'always';
  const isQuorum = defaultLevel === 'quorum' || defaultLevel === 'serial';
  return isQuorum && needed > majority(local) ? 'after-failure' : 'never';
}
