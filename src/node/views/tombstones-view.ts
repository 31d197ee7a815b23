import { leavesIn } from '../../core/hash-tree/leaf-runs.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { PACE } from '../../core/pace-limits.js';
import { graceOf, isGraceOverruled, purgeAges } from '../../core/repair/cut-offs.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type {
  HeldRange,
  NamespaceTombstones,
  TombstonesView,
} from '../../core/views/storage-views.js';
import type { TombstoneUsage } from '../../core/views/usage-views.js';
import { Pacer } from '../../pacing/pacer.js';
import { countTombstones, type Store, type TombstoneCount } from '../../store/api/access.js';
import type { TombstoneKind } from '../../store/api/format.js';
import { repairGroups, type RepairGroup } from '../repair/repair-groups.js';
import { tombstoneUsage } from '../reports/usage-view.js';
import type { ContextParts } from '../services.js';

export interface TombstonesViewParts extends ContextParts<
  'ownId' | 'clock' | 'background' | 'liveness'
> {
  readonly node: string;
  readonly store: Pick<Store, 'scan' | 'watermarks' | 'tombstones'>;
  readonly nameOf: (nodeId: NodeId) => string;
  /**
   * Unix time in ms at which a range's slots last matched on all owners, or were first tracked.
   * Returns 0 if unknown.
   */
  readonly repairedAtMs: (group: RepairGroup) => number;
}

/** Number of ranges to report, lowest purge watermark first. */
const WORST = 20;

/**
 * Returns this node's tombstone counts, its purge watermarks, and what holds the watermarks back.
 * @throws KvError KV_STORE_FAILED
 */
export async function tombstonesView(
  parts: TombstonesViewParts,
  view: ClusterView,
): Promise<TombstonesView> {
  const { clock, node } = parts;
  const { namespaces, settings } = view.metadata;
  return {
    node,
    atMs: clock.wallMs(),
    graceMs: settings.graceMs,
    namespaces: await Promise.all(
      userNamespaces(namespaces).map((one) => ofNamespace(parts, view, one)),
    ),
  };
}

async function ofNamespace(
  parts: TombstonesViewParts,
  view: ClusterView,
  namespace: Namespace,
): Promise<NamespaceTombstones> {
  const groups = repairGroups(view, namespace, { owner: parts.ownId });
  const [deletes, expired] = await Promise.all([
    search(parts, namespace.id, 'deleted'),
    search(parts, namespace.id, 'expired'),
  ]);
  const { settings } = view.metadata;
  const ages = purgeAges(settings, namespace);
  const graceMs = graceOf(settings, isGraceOverruled(settings, namespace) ? {} : namespace);
  const nowMs = parts.clock.wallMs() - settings.clockSkewMaxMs;
  const isOlder = ({ oldest }: TombstoneCount, ageMs: number): boolean =>
    oldest !== undefined && nowMs - oldest.ms > ageMs;
  const isDue =
    isOlder(deletes, ages.deletedMs) || isOlder(expired, ages.expiredMs ?? ages.deletedMs);
  const ranges = groups.map((group) => heldRange(parts, group, isDue));
  ranges.sort((a, b) => a.floorMs - b.floorMs);
  const runs = groups.flatMap((group) => group.runs);
  const held = runs.flatMap((run) => parts.store.watermarks.within(namespace.id, run));
  const atZero = held.filter(({ value }) => value === 0);
  return {
    namespace: namespace.name,
    ...totalsOf([deletes, expired], parts.store.tombstones.of(namespace.id)),
    graceMs: Math.max(graceMs, namespace.changesMs ?? 0),
    expiredAgeMs: ages.expiredMs,
    slots: leavesIn(runs),
    slotsAtZero: leavesIn(atZero),
    floorMs: ranges[0]?.floorMs ?? 0,
    ranges: ranges.slice(0, WORST),
  };
}

/** Reads a part of the tombstone index for a short time. */
async function search(
  { clock, background, store }: TombstonesViewParts,
  namespace: number,
  kind: TombstoneKind,
): Promise<TombstoneCount> {
  const abort = new AbortController();
  const timer = clock.after(STORE_LIMITS.tombstoneCountMs, () => {
    abort.abort();
  });
  const scope = { namespace, kind, range: { start: 0, end: 0 } };
  const counted = await countTombstones(
    { store, pace: new Pacer({ clock, background }, PACE.tombstoneCount) },
    scope,
    abort.signal,
  );
  timer.cancel();
  return counted;
}

/** The counters give the numbers. The index gives the oldest, and the count until they are ready. */
function totalsOf(
  found: readonly TombstoneCount[],
  tally: ReturnType<Store['tombstones']['of']>,
): Pick<NamespaceTombstones, 'tombstones' | 'isCounted' | 'oldestMs' | keyof TombstoneUsage> {
  const oldest = found.flatMap((one) => one.oldest?.ms ?? []);
  return {
    tombstones: tally?.keys ?? found.reduce((sum, { count }) => sum + count, 0),
    ...(tally && tombstoneUsage(tally)),
    isCounted: tally !== undefined || found.every(({ isWhole }) => isWhole),
    oldestMs: oldest.length === 0 ? undefined : Math.min(...oldest),
  };
}

/** @param isDue whether some tombstone is old enough to be purged, so that only a repair is missing */
function heldRange(parts: TombstonesViewParts, group: RepairGroup, isDue: boolean): HeldRange {
  const { store, ownId, liveness, nameOf } = parts;
  const { namespace, owners, runs } = group;
  const first = runs[0];
  const last = runs.at(-1);
  const values = runs.flatMap((run) => store.watermarks.cutOffsWithin(namespace, run));
  const watermarkMs = Math.min(...values.map((one) => Math.max(one.deletedMs, one.expiredMs)));
  const away = owners.filter((id) => id !== ownId && liveness.stateOf(id) !== 'up');
  const repairedAtMs = parts.repairedAtMs(group);
  return {
    start: (first?.from ?? 0) * SLOT_SIZE,
    end: ((last?.to ?? 0) * SLOT_SIZE) % 2 ** 32,
    ranges: group.ranges,
    owners: owners.map(nameOf).sort(),
    floorMs: watermarkMs,
    heldBy: away.length > 0 ? 'owner-away' : watermarkMs === 0 || isDue ? 'not-repaired' : 'grace',
    away: away.map(nameOf).sort(),
    full: owners
      .filter((id) => liveness.isFull?.(id) === true)
      .map(nameOf)
      .sort(),
    repairedAtMs: repairedAtMs === 0 ? undefined : repairedAtMs,
  };
}
