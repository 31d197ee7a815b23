import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { settingRefused } from '../../core/metadata/setting-changes.js';
import { purgeAges } from '../../core/repair/cut-offs.js';
import type { ClusterSettings } from '../../core/settings.js';
import { namesText } from '../../stdx/wording.js';

/** Whether a namespace keeps any tombstones for longer under other settings or options. */
export function keepsLonger(
  before: readonly [ClusterSettings, Namespace],
  after: readonly [ClusterSettings, Namespace],
): boolean {
  const from = purgeAges(...before);
  const to = purgeAges(...after);
  return (
    to.deletedMs > from.deletedMs ||
    (to.expiredMs ?? to.deletedMs) > (from.expiredMs ?? from.deletedMs)
  );
}

/**
 * Refuses to keep the tombstones of these namespaces for longer while the nodes in `away` could purge
 * them without knowing that. Only all owners of a range together can purge.
 * @throws KvError KV_SETTING_REFUSED
 */
export function refuseUnseenPurges(
  view: ClusterView,
  away: readonly string[],
  namespaces: readonly Namespace[],
): void {
  const exposed = namespaces.find((one) => view.ownersOf(one, 0).read.length <= away.length);
  if (exposed !== undefined)
    refuseAway(away, `could go on purging namespace ${exposed.name} as before`);
}

/** @throws KvError KV_SETTING_REFUSED if any node is away */
export function refuseShorterGrace(away: readonly string[]): void {
  refuseAway(away, 'may hold hints that would revive deleted keys under a shorter tombstone-grace');
}

/** @throws KvError KV_SETTING_REFUSED if any node is away */
export function refuseAway(away: readonly string[], risk: string): void {
  if (away.length === 0) return;
  throw settingRefused(
    `${namesText(away)} did not confirm the current settings, and ${risk}: start or remove ${away.length === 1 ? 'it' : 'them'} first`,
    'kv status',
  );
}
