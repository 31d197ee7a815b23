import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { isActive, isRequested } from '../../core/views/job-views.js';
import { backupJob, repairJob, storageJob } from '../../wording/job-progress.js';
import { AdminService, type AdminServiceParts } from '../admin/admin-service.js';
import { PART_METHOD } from '../backup/part-messages.js';
import type { HandleAdminCall } from '../services.js';
import { reporter } from '../views/node-report.js';
import { requireBackups } from './backup-services.js';
import type { ClusterServices } from './cluster-services.js';
import type { DataServices } from './data-services.js';
import type { FeedServices } from './feed-services.js';
import type { OpenedNode } from './open-node.js';
import type { RepairServices } from './repair-services.js';
import type { StorageServices } from './storage-services.js';

/** The services whose state operators see. */
interface ShownServices {
  readonly cluster: ClusterServices;
  readonly data: DataServices;
  readonly feed: FeedServices;
  readonly repair: RepairServices;
  readonly storage: StorageServices;
}

/** Returns the function that builds this node's report. */
export function wireReport(
  { options, directory, store, notes, hlc, reserve, readiness, late }: OpenedNode,
  { cluster, data, feed, repair, storage }: ShownServices,
): AdminServiceParts['report'] {
  return reporter({
    ...cluster.node,
    metadata: cluster.metadata,
    readiness,
    store,
    notes,
    hlc,
    reserve,
    boot: directory.boot.boot,
    startedRack: options.location.rack,
    hot: data.hot,
    slowness: data.latency.slowness,
    hints: data.hints,
    redis: options.redis,
    clientReport: () => options.clientReport?.() ?? { clientStreams: 0 },
    securityReport: () => cluster.peerSecurity.report(),
    repairReport: () => repair.cycle.report(),
    damage: () => storage.damage(),
    scrub: () => storage.scrubber.report(),
    backlogs: () => storage.backlogs.report(),
    owned: storage.owned,
    cleanups: storage.cleanups,
    pinned: () => storage.pinned.all(),
    lockedKeys: data.serial.lockedKeys,
    partialCopies: () => feed.partialCopies.report(),
    historyGap: () => late.services.backups?.history.gap(),
    snapshots: () => {
      const rows = data.serial.snapshots.views();
      return rows.length === 0 ? undefined : { rows };
    },
    jobs: () => {
      const rows = [
        ...(late.services.backups?.running() ?? []).map(backupJob),
        ...repair.jobs.running().map(repairJob),
        ...storage.admin.jobs().map(storageJob).filter(isActive),
      ].filter(isRequested);
      const workers = data.restore.workers.report();
      return rows.length + workers.length === 0 ? undefined : { rows, workers };
    },
    plan: () => late.services.topology.report(),
    stats: () => data.coordinator.stats(),
    queuedBytes: () => data.budget.usedBytes,
  });
}

/** Creates the service behind the admin API. */
export function wireAdmin(
  { store, events, readiness, hlc }: OpenedNode,
  { cluster, data, repair, storage }: ShownServices,
  { topology, report, routers }: Pick<AdminServiceParts, 'topology' | 'report' | 'routers'>,
): AdminService {
  return new AdminService({
    ...cluster.node,
    hlc,
    events,
    readiness,
    report,
    routers,
    others: cluster.others,
    hints: data.hints,
    hot: data.hot,
    topology,
    upkeep: storage.admin,
    repairJobs: repair.jobs,
    inspect: (key, namespace) =>
      data.coordinator.inspect(key, { namespace, remainingMs: LIMITS.requestMs }),
    storeProperties: async () =>
      Object.entries(await store.properties()).map(([name, value]) => ({ name, value })),
  });
}

/** Handles a forwarded call: the step of a backup here, and any other through the client port. */
export function adminCallHandler({ options, late }: OpenedNode): HandleAdminCall {
  return async (call, remainingMs) => {
    if (call.method === PART_METHOD)
      return await requireBackups(late.services.backups).handlePart(call.request);
    if (options.handleAdmin === undefined)
      throw new KvError('KV_NOT_READY', 'this node does not accept forwarded calls');
    return await options.handleAdmin(call, remainingMs);
  };
}
