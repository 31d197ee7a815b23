import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { settingRefused } from '../../core/metadata/setting-changes.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import type { ClusterSettings } from '../../core/settings.js';
import { namesText } from '../../stdx/wording.js';

/** A change of the cluster's grace period, or of one namespace's. */
interface GraceChange {
  readonly namespaces: readonly Namespace[];
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * Refuses a change that is unsafe while the nodes in `away` keep the former grace period.
 * @throws KvError KV_SETTING_REFUSED
 */
export function checkGraceChange(
  view: ClusterView,
  away: readonly string[],
  { namespaces, fromMs, toMs }: GraceChange,
): void {
  if (toMs < fromMs)
    refuseAway(
      away,
      'may hold hints that would revive deleted keys under a shorter tombstone-grace',
    );
  if (toMs > fromMs && couldPurge(view, away, namespaces))
    refuseAway(away, 'could go on purging by the former tombstone-grace');
}

/**
 * Refuses to start or end the early purge while that is unsafe because of the nodes in `away`.
 * @throws KvError KV_SETTING_REFUSED
 */
export function checkEarlyPurgeChange(
  view: ClusterView,
  away: readonly string[],
  after: ClusterSettings,
): void {
  if (purgePolicyOf(after).isEarly)
    refuseAway(away, 'may hold hints that would revive expired keys');
  else if (couldPurge(view, away, view.metadata.namespaces))
    refuseAway(away, 'could go on purging early');
}

/**
 * Warns of a longer hint window that the nodes in `away` do not know. A refusal would save no hint,
 * because the former window drops it too.
 */
export function notesOnWindow(
  view: ClusterView,
  away: readonly string[],
  { before, after }: Readonly<Record<'before' | 'after', ClusterSettings>>,
): readonly string[] {
  if (!purgePolicyOf(after).isEarly || after.hintWindowMs <= before.hintWindowMs) return [];
  if (away.length === 0 || !couldPurge(view, away, view.metadata.namespaces)) return [];
  return [
    `${namesText(away)} could go on purging by the former hint-window, and then ignore hints that are older than it. After a disk fault or a move, such a hint could revive an expired key.`,
  ];
}

/** Only all owners of a range together can purge. */
function couldPurge(
  view: ClusterView,
  away: readonly string[],
  namespaces: readonly Namespace[],
): boolean {
  return namespaces.some((one) => view.ownersOf(one, 0).read.length <= away.length);
}

/** @throws KvError KV_SETTING_REFUSED if any node is away */
export function refuseAway(away: readonly string[], risk: string): void {
  if (away.length === 0) return;
  throw settingRefused(
    `${namesText(away)} did not confirm the current settings, and ${risk}: start or remove ${away.length === 1 ? 'it' : 'them'} first`,
    'kv status',
  );
}
