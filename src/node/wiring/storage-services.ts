import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { decodeDataKey } from '../../core/version/data-key.js';
import type { DamageReport } from '../../core/views/damage-views.js';
import type { EventSink } from '../../core/views/event-views.js';
import type { NodeEnv } from '../../env/env.js';
import type { TaskGroup } from '../../env/task-group.js';
import type { DiskReserve, HashTree, Store } from '../../store/api/access.js';
import {
  PinnedSpaceWatch,
  Scrubber,
  StorageJobs,
  type PinnedSpaceParts,
  type ScrubberParts,
} from '../../store/api/open.js';
import { StorageAdmin } from '../changes/storage-admin.js';
import { UnownedRangeCleaner } from '../cleanup/unowned-range-cleaner.js';
import { localUsage, usageMetrics } from '../reports/usage-view.js';
import type { LivenessService, MetadataService, PeerDirectory } from '../services.js';
import type { RepairServices } from './repair-services.js';

export interface StorageServiceParts {
  readonly env: NodeEnv;
  readonly tasks: TaskGroup;
  readonly ownId: NodeId;
  readonly name: string;
  readonly store: Store;
  readonly hashTree: HashTree;
  readonly disk: DiskReserve;
  readonly measurePinned?: PinnedSpaceParts['measure'];
  readonly hints: { readonly bytes: number };
  readonly metadata: MetadataService;
  readonly liveness: LivenessService;
  readonly peers: PeerDirectory;
  readonly events: EventSink;
  readonly heal: ScrubberParts['heal'];
  readonly repair: Pick<RepairServices, 'times' | 'cycle'>;
  /** The period in which every record is scrubbed once. */
  readonly scrubCycleMs?: number | undefined;
}

/** Automatic and operator-triggered maintenance of a node's store. */
export interface StorageServices {
  readonly scrubber: Scrubber;
  readonly jobs: StorageJobs;
  /** Deletes local data in unowned ranges. */
  readonly clearing: UnownedRangeCleaner;
  readonly pinned: PinnedSpaceWatch;
  readonly admin: StorageAdmin;
  /** Reports the known unreadable data in the store. */
  damage(): DamageReport;
}

/** Creates the storage maintenance services without starting them. */
export function wireStorage(parts: StorageServiceParts): StorageServices {
  const { env, name: node, store, metadata, repair } = parts;
  const namespaces = (): readonly number[] =>
    metadata.current()?.metadata.namespaces.map(({ id }) => id) ?? [];
  usageMetrics(env.metrics, () => localUsage(metadata.current(), store.counts));
  const scrubber = new Scrubber({
    ...parts,
    env: { ...env, log: env.log.child('scrub') },
    namespaces,
    cycleMs: parts.scrubCycleMs ?? STORE_LIMITS.scrubCycleMs,
    disk: env.disk,
    onTableDamage: (detail) => store.reportIndexDamage(detail),
    log: store.engine.logUpkeep(),
    sizeBytes: () => Math.max(store.diskBytes(), store.engine.logFigures().bytes),
    keysOf: (namespace) => store.counts.of(namespace)?.keys,
  });
  store.engine.logUpkeep().onCorruptRecord((dataKey) => {
    scrubber.suspect(decodeDataKey(dataKey));
  });
  const jobs = new StorageJobs({
    ...parts,
    node,
    engine: store.engine,
    counts: store.counts,
    namespaces,
  });
  const clearing = new UnownedRangeCleaner({
    ...parts,
    env: { ...env, log: env.log.child('clear') },
    forgetTimes: (namespace, runs) => repair.times.forget(namespace, runs),
  });
  const pinned = watchPinned(parts);
  const admin = new StorageAdmin({
    ...parts,
    node,
    clock: env.clock,
    scrubber,
    jobs,
    pinned,
    repairedAtMs: ({ namespace, runs }) => repair.times.oldest(namespace, runs),
    recovery: () => repair.cycle.report().recovery,
  });
  const damage = (): DamageReport => ({
    ...store.corruptRecords.report(),
    // Take the maximum, not the sum, because the scrub also counts a damaged table as unreadable.
    unreadable: Math.max(scrubber.view().unreadable, Number(store.isIndexDamaged)),
  });
  return { scrubber, jobs, clearing, pinned, admin, damage };
}

function watchPinned(parts: StorageServiceParts): PinnedSpaceWatch {
  const { env, ownId: nodeId, name, store, disk, hints, measurePinned: measure } = parts;
  const hintBytes = (): number => hints.bytes;
  const pinned = new PinnedSpaceWatch({
    env,
    nodeId,
    name,
    engine: store.engine,
    measure,
    hintBytes,
  });
  disk.track(pinned);
  return pinned;
}
