import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { settingRefused } from '../../core/metadata/setting-changes.js';
import { purgeAges } from '../../core/repair/cut-offs.js';
import { HINT_RESPITE_MS } from '../../core/repair/forgotten-age.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import type { ClusterSettings } from '../../core/settings.js';
import { namesText } from '../../stdx/wording.js';

const SHORTER_GRACE_RISK =
  'may hold hints that would revive deleted keys under a shorter tombstone-grace';

/** Says what an absent node would endanger, if this change needs all nodes to be present. */
export function riskOfAbsence(before: ClusterSettings, after: ClusterSettings): string | undefined {
  if (after.hintWindowMs < before.hintWindowMs)
    return 'a shorter hint-window could drop the only copy of a write';
  if (after.finishedFormat !== before.finishedFormat) return 'may still run an earlier release';
  if (purgePolicyOf(after).isEarly && !purgePolicyOf(before).isEarly)
    return 'may hold hints that would revive expired keys';
  return after.graceMs < before.graceMs ? SHORTER_GRACE_RISK : undefined;
}

/** Returns the age of the oldest hint that is sure to survive this change, if the change can drop hints. */
export function oldestSafeHintMs(
  before: ClusterSettings,
  after: ClusterSettings,
): number | undefined {
  const { isEarly, forgottenAgeMs } = purgePolicyOf(before);
  // Without the early purge, a hint's version may be far older than the hint.
  if (!isEarly && purgePolicyOf(after).forgottenAgeMs < forgottenAgeMs)
    return Math.min(HINT_RESPITE_MS, after.hintWindowMs) / 2;
  // A hint keeps at least half of the new window for its delivery.
  return after.hintWindowMs < before.hintWindowMs ? after.hintWindowMs / 2 : undefined;
}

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
  refuseAway(away, SHORTER_GRACE_RISK);
}

/** @throws KvError KV_SETTING_REFUSED if any node is away */
export function refuseAway(away: readonly string[], risk: string): void {
  if (away.length === 0) return;
  throw settingRefused(
    `${namesText(away)} did not confirm the current settings, and ${risk}: start or remove ${away.length === 1 ? 'it' : 'them'} first`,
    'kv status',
  );
}
