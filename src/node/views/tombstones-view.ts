import { leavesIn } from '../../core/hash-tree/leaf-runs.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { forgottenAgeMs } from '../../core/repair/forgotten-age.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type {
  HeldRange,
  NamespaceTombstones,
  TombstonesView,
} from '../../core/views/storage-views.js';
import type { TombstoneUsage } from '../../core/views/usage-views.js';
import { PACE } from '../../pacing/pace-limits.js';
import { Pacer } from '../../pacing/pacer.js';
import { countTombstones, type Store } from '../../store/api/access.js';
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
  const counted = await count(parts, namespace.id);
  const { settings } = view.metadata;
  const { oldestMs = Infinity } = counted;
  const isDue =
    parts.clock.wallMs() - oldestMs > forgottenAgeMs(settings) + settings.clockSkewMaxMs;
  const ranges = groups.map((group) => heldRange(parts, group, isDue));
  ranges.sort((a, b) => a.floorMs - b.floorMs);
  const runs = groups.flatMap((group) => group.runs);
  const held = runs.flatMap((run) => parts.store.watermarks.within(namespace.id, run));
  const atZero = held.filter(({ value }) => value === 0);
  return {
    namespace: namespace.name,
    ...counted,
    slots: leavesIn(runs),
    slotsAtZero: leavesIn(atZero),
    floorMs: ranges[0]?.floorMs ?? 0,
    ranges: ranges.slice(0, WORST),
  };
}

/** The counters give the numbers. The index gives the oldest, and the count until they are ready. */
async function count(
  { clock, background, store }: TombstonesViewParts,
  namespace: number,
): Promise<
  Pick<NamespaceTombstones, 'tombstones' | 'isCounted' | 'oldestMs' | keyof TombstoneUsage>
> {
  const abort = new AbortController();
  const timer = clock.after(STORE_LIMITS.tombstoneCountMs, () => {
    abort.abort();
  });
  const scope = { namespace, range: { start: 0, end: 0 } };
  const counted = await countTombstones(
    { store, pace: new Pacer({ clock, background }, PACE.tombstoneCount) },
    scope,
    abort.signal,
  );
  timer.cancel();
  const tally = store.tombstones.of(namespace);
  return {
    tombstones: tally?.keys ?? counted.count,
    ...(tally && tombstoneUsage(tally)),
    isCounted: tally !== undefined || counted.isWhole,
    oldestMs: counted.oldest?.ms,
  };
}

/** @param isDue whether the grace period of some tombstone has passed, so that only a repair is missing */
function heldRange(parts: TombstonesViewParts, group: RepairGroup, isDue: boolean): HeldRange {
  const { store, ownId, liveness, nameOf } = parts;
  const { namespace, owners, runs } = group;
  const first = runs[0];
  const last = runs.at(-1);
  const values = runs.flatMap((run) => store.watermarks.within(namespace, run));
  const watermarkMs = Math.min(...values.map(({ value }) => value));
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
    repairedAtMs: repairedAtMs === 0 ? undefined : repairedAtMs,
  };
}
