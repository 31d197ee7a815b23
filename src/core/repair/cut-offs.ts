import { watermarkLimitMs } from '../backup/restore-state.js';
import type { Namespace } from '../metadata/cluster-metadata.js';
import type { RecordHead } from '../version/record.js';
import { graceAgeMs, purgePolicyOf, type AgeSettings } from './purge-policy.js';
import type { SlotRun } from './slot-map.js';

/**
 * The times up to which a slot's tombstones are purged, or 0. The higher one is the slot's purge
 * watermark, up to which all owners are complete. See ADR 0009.
 */
export interface CutOffs {
  /** In version time. */
  readonly deletedMs: number;
  /** Both version time and the wall clocks have passed it. */
  readonly expiredMs: number;
}

export type CutOffRun = SlotRun & CutOffs;

export const NO_CUT_OFFS: CutOffs = { deletedMs: 0, expiredMs: 0 };

/** Returns the time from which an expired value's age counts. */
export function endedMs({
  version,
  expiresAtMs = 0,
}: Pick<RecordHead, 'version' | 'expiresAtMs'>): number {
  return Math.max(version.ms, expiresAtMs);
}

/**
 * Whether a record counts as absent, because an owner may have purged it. That includes an expired
 * value which this replica has not swept yet.
 */
export function isPurgeable(
  record: Pick<RecordHead, 'version' | 'tombstone' | 'expiresAtMs'>,
  { deletedMs, expiredMs }: CutOffs,
): boolean {
  if (record.expiresAtMs === undefined || expiredMs === 0)
    return record.tombstone && record.version.ms <= deletedMs;
  // The delete cut-off is the higher one only after the clocks were set back.
  return endedMs(record) <= (record.tombstone ? Math.max(deletedMs, expiredMs) : expiredMs);
}

type PurgedNamespace = Pick<
  Namespace,
  'mode' | 'graceMs' | 'changesMs' | 'restore' | 'cancelledRestoreMs'
>;

/** Returns a namespace's own grace period, or else the cluster's. */
export function graceOf(
  settings: Pick<AgeSettings, 'graceMs'>,
  namespace: Pick<Namespace, 'graceMs'>,
): number {
  return namespace.graceMs ?? settings.graceMs;
}

/** Whether a namespace has the cluster's grace instead of its shorter one, because `early-purge` is off. */
export function isGraceOverruled(
  settings: AgeSettings,
  namespace: Pick<Namespace, 'graceMs'>,
): boolean {
  return !purgePolicyOf(settings).isEarly && graceOf(settings, namespace) < settings.graceMs;
}

/**
 * Returns the ages at which a namespace's deletes and expired values may be purged. The second is
 * undefined if expired values count as deletes.
 */
export function purgeAges(
  settings: AgeSettings,
  namespace: PurgedNamespace,
): { readonly deletedMs: number; readonly expiredMs: number | undefined } {
  const { forgottenAgeMs, isEarly } = purgePolicyOf(settings);
  // A feed's consumers read a delete's version from its tombstone.
  const { graceMs, changesMs = 0 } = namespace;
  const deletedMs = Math.max(forgottenAgeMs, graceAgeMs(settings, graceMs), changesMs);
  if (namespace.mode === 'siblings') return { deletedMs, expiredMs: undefined };
  // A feed and a mirror read an expiry's version from the tombstone, even after the feed's length.
  const keepsGrace = !isEarly || namespace.changesMs !== undefined;
  return { deletedMs, expiredMs: keepsGrace ? deletedMs : forgottenAgeMs };
}

/** Returns the highest cut-offs that a slot can have, for a reader that knows only its watermark. */
export function cutOffsBelow(
  settings: AgeSettings,
  namespace: Pick<Namespace, 'graceMs'>,
  { watermarkMs, nowMs }: { readonly watermarkMs: number; readonly nowMs: number },
): CutOffs {
  const deletedMs = Math.min(watermarkMs, nowMs - graceOf(settings, namespace));
  return { deletedMs, expiredMs: watermarkMs };
}

/** Returns the highest cut-offs that a namespace allows when a node's clocks show these times. */
export function highestCutOffs(
  settings: AgeSettings,
  namespace: PurgedNamespace,
  { versionMs, wallMs }: { readonly versionMs: number; readonly wallMs: number },
): CutOffs {
  const ages = purgeAges(settings, namespace);
  const limitMs = watermarkLimitMs(namespace);
  const capped = (ms: number): number => Math.max(0, Math.floor(Math.min(ms, limitMs)));
  const deletedMs = capped(versionMs - ages.deletedMs);
  if (ages.expiredMs === undefined) return { deletedMs, expiredMs: 0 };
  const nowMs = Math.min(versionMs, wallMs);
  // A cancelled restore can be resumed within the grace period.
  const { cancelledRestoreMs = Infinity } = namespace;
  const heldMs = cancelledRestoreMs > nowMs - ages.deletedMs ? cancelledRestoreMs - 1 : Infinity;
  return { deletedMs, expiredMs: capped(Math.min(nowMs - ages.expiredMs, heldMs)) };
}
