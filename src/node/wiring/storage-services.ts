import { STORE_LIMITS } from '../../core/store-limits.js';
import { decodeDataKey } from '../../core/version/data-key.js';
import type { DamageReport } from '../../core/views/damage-views.js';
import {
  PinnedSpaceWatch,
  Scrubber,
  StorageJobs,
  Sweeper,
  type ScrubberParts,
} from '../../store/api/open.js';
import { BacklogWatch } from '../alerts/backlog-watch.js';
import { StorageAdmin } from '../changes/storage-admin.js';
import { CleanupProgress } from '../cleanup/cleanup-progress.js';
import { DroppedCleaner } from '../cleanup/dropped-cleaner.js';
import { UnownedRangeCleaner } from '../cleanup/unowned-range-cleaner.js';
import { localUsage, usageMetrics } from '../reports/usage-view.js';
import type { NodeContext } from '../services.js';
import { CleanupJobs } from '../views/cleanup-jobs.js';
import { OwnedData } from '../views/owned-data.js';
import type { DataServices } from './data-services.js';
import type { OpenedNode } from './open-node.js';
import type { RepairServices } from './repair-services.js';

interface StorageParts {
  readonly data: DataServices;
  readonly repair: RepairServices;
}

/** Automatic and operator-triggered maintenance of a node's store. */
export interface StorageServices {
  readonly scrubber: Scrubber;
  readonly sweeper: Sweeper;
  readonly dropped: DroppedCleaner;
  /** Deletes local data in unowned ranges. */
  readonly clearing: UnownedRangeCleaner;
  readonly cleanup: CleanupProgress;
  readonly cleanups: CleanupJobs;
  readonly owned: OwnedData;
  readonly backlogs: BacklogWatch;
  readonly pinned: PinnedSpaceWatch;
  readonly admin: StorageAdmin;
  /** Reports the known unreadable data in the store. */
  damage(): DamageReport;
}

/** Creates the storage maintenance services without starting them. */
export function wireStorage(
  node: NodeContext,
  opened: OpenedNode,
  { data, repair }: StorageParts,
): StorageServices {
  const { ownId, name, metadata, events, tasks } = node;
  const { store, hashTree, reserve, options } = opened;
  const { engine, counts } = store;
  const namespaces = (): readonly number[] =>
    metadata.current()?.metadata.namespaces.map(({ id }) => id) ?? [];
  const upkeep = wireUpkeep(node, opened, { data, repair });
  const shown = wireCleanupViews(node, opened, upkeep.cleanup);
  const scrubber = wireScrubber(node, opened, { heal: data.heal, namespaces });
  const jobs = new StorageJobs({
    env: node,
    tasks,
    node: name,
    engine,
    counts,
    hashTree,
    events,
    namespaces,
  });
  const pinned = new PinnedSpaceWatch({
    env: node,
    nodeId: ownId,
    name,
    engine,
    measure: options.measurePinned,
    hintBytes: () => data.hints.bytes,
  });
  reserve.track(pinned);
  const admin = new StorageAdmin({
    ...node,
    node: name,
    store,
    hashTree,
    reserve,
    scrubber,
    jobs,
    pinned,
    cleanups: shown.cleanups,
    owned: shown.owned,
    repairedAtMs: ({ namespace, runs }) => repair.times.oldest(namespace, runs),
    recoveryReport: () => repair.cycle.report().recovery,
  });
  const damage = (): DamageReport => ({
    ...store.corruptRecords.report(),
    // Take the maximum, not the sum, because the scrub also counts a damaged table as unreadable.
    unreadable: Math.max(scrubber.view().unreadable, Number(store.isIndexDamaged)),
  });
  return { scrubber, pinned, admin, damage, ...upkeep, ...shown };
}

function wireCleanupViews(
  node: NodeContext,
  { store }: OpenedNode,
  progress: CleanupProgress,
): Pick<StorageServices, 'cleanups' | 'owned'> {
  const owned = new OwnedData({ ...node, store, progress });
  usageMetrics(node.metrics, () => localUsage(node.metadata.current(), owned));
  const cleanups = new CleanupJobs({
    ...node,
    progress,
    lacksRoom: () => store.engine.logUpkeep().room().isExhausted,
  });
  return { cleanups, owned };
}

function wireUpkeep(
  node: NodeContext,
  { store, hlc, expiry, late }: OpenedNode,
  { data, repair }: StorageParts,
): Pick<StorageServices, 'sweeper' | 'dropped' | 'clearing' | 'cleanup' | 'backlogs'> {
  const { ownId, metadata, tasks } = node;
  const shared = { env: node, tasks, store };
  const cleanup = new CleanupProgress({ store });
  const dropped = new DroppedCleaner({ ...shared, metadata, progress: cleanup });
  const clearing = new UnownedRangeCleaner({
    ...shared,
    env: { ...node, log: node.log.child('clear') },
    ownId,
    metadata,
    progress: cleanup,
    forgetTimes: (namespace, runs) => repair.times.forget(namespace, runs),
  });
  const sweeper = new Sweeper({
    ...shared,
    hlc,
    expiry,
    added: store.added,
    recordLog: store.engine.logUpkeep(),
    isCompared: () => hlc.isCompared(),
    settings: late.settings,
  });
  const writes = node.background?.writes;
  const backlogs = new BacklogWatch(node, {
    expiry: () => ({ slowedAtMs: writes?.slowedAtMs('expiry'), ...sweeper.backlog() }),
    purge: () => ({ size: repair.purgePace.owed, slowedAtMs: writes?.slowedAtMs('purge') }),
    hints: () => ({ size: data.hints.dueCount }),
    cleanup: () => ({ size: cleanup.droppedKeys() }),
    collector: () => ({ size: store.engine.logUpkeep().excessBytes() }),
  });
  return { sweeper, dropped, clearing, cleanup, backlogs };
}

function wireScrubber(
  node: NodeContext,
  { store, options }: OpenedNode,
  { heal, namespaces }: Pick<ScrubberParts, 'heal' | 'namespaces'>,
): Scrubber {
  const { engine, counts } = store;
  const scrubber = new Scrubber({
    env: { ...node, log: node.log.child('scrub') },
    tasks: node.tasks,
    store,
    events: node.events,
    heal,
    namespaces,
    cycleMs: options.scrubCycleMs ?? STORE_LIMITS.scrubCycleMs,
    disk: node.disk,
    onTableDamage: (detail) => store.reportIndexDamage(detail),
    recordLog: engine.logUpkeep(),
    sizeBytes: () => Math.max(store.diskBytes(), engine.logFigures().bytes),
    keysOf: (namespace) => counts.of(namespace)?.keys,
  });
  engine.logUpkeep().onCorruptRecord((dataKey) => scrubber.suspect(decodeDataKey(dataKey)));
  return scrubber;
}
