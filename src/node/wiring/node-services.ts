import type { ClientLoad } from '../../core/repair/repair-messages.js';
import { clientDelays, ClientLoadMonitor } from '../../pacing/client-load-monitor.js';
import type { AdminService } from '../admin/admin-service.js';
import { HealthMetrics } from '../admin/health-metrics.js';
import { ClusterLatency } from '../latency/cluster-latency.js';
import { Recovery } from '../repair/recovery.js';
import { RepairTimes } from '../repair/repair-times.js';
import { AdmittedReplica } from '../admission/admitted-replica.js';
import type { BackupService } from '../backup/backup-service.js';
import { AdminForwarder } from '../reports/admin-forwarder.js';
import { reportReply } from '../reports/brief-report.js';
import { RouterTable } from '../reports/router-table.js';
import { ScanCoordinator } from '../scan/scan-coordinator.js';
import { ScanReplica } from '../scan/scan-replica.js';
import type { NodeContext } from '../services.js';
import { adminCallHandler, wireAdmin, wireReport } from './admin-services.js';
import { wireBackup } from './backup-services.js';
import { wireCluster, type ClusterServices } from './cluster-services.js';
import { wireData, type DataServices } from './data-services.js';
import { Dispatch } from './dispatch.js';
import { wireFeed, type FeedServices } from './feed-services.js';
import type { NodeOwner } from './introduction.js';
import type { OpenedNode } from './open-node.js';
import { wireRepair, type RepairServices } from './repair-services.js';
import { wireStorage, type StorageServices } from './storage-services.js';
import { wireTopology, type TopologyServices } from './topology-services.js';

/** All services of one node, wired together. */
export interface NodeServices {
  readonly cluster: ClusterServices;
  readonly data: DataServices;
  readonly loadMonitor: ClientLoadMonitor;
  readonly repair: RepairServices;
  readonly scans: ScanCoordinator;
  readonly feed: FeedServices;
  readonly storage: StorageServices;
  readonly topology: TopologyServices;
  readonly admin: AdminService;
  readonly health: HealthMetrics;
  readonly latency: ClusterLatency;
  readonly forwarder: AdminForwarder;
  readonly backups: BackupService | undefined;
  readonly dispatch: Dispatch;
}

function wireLoadMonitor(
  node: NodeContext,
  { replica, coordinator }: DataServices,
): ClientLoadMonitor {
  return new ClientLoadMonitor({
    ...node,
    totals: () => ({
      atMs: node.clock.monotonicMs(),
      served: replica.served(),
      // A replica cannot tell a feed's read from a client's, so count those where they arrive. Each
      // takes about two replicas.
      withoutFeeds: replica.written() + 2 * coordinator.clientReads(),
      busyMs: node.facts.loopBusyMs(),
      workMs: node.background?.usedMs ?? 0,
    }),
    delays: clientDelays(node),
    hasPlan: () => node.metadata.current()?.metadata.plan !== undefined,
    settings: () => node.metadata.current()?.metadata.settings,
  });
}

/** Creates a node's services without starting them. */
export function wireServices(opened: OpenedNode, owner: NodeOwner): NodeServices {
  const { store, hlc, expiry } = opened;
  const cluster = wireCluster(opened, owner);
  const { node, metadata, membership, others } = cluster;
  const times = new RepairTimes({ store, clock: node.clock, log: node.log.child('repair') });
  const recovery = new Recovery({ ...node, store, times });
  const data = wireData(node, opened, { recovery, peerMemory: cluster.peerMemory.memory });
  const { replica, coordinator, serial, heal } = data;
  const loadMonitor = wireLoadMonitor(node, data);
  const clients = (): ClientLoad => loadMonitor.load();
  const pages = new ScanReplica({ ...node, store, expiry, serial, heal, recovery, clients });
  const repair = wireRepair(node, opened, { data, times, recovery, clients, scans: pages });
  const scans = new ScanCoordinator({
    ...node,
    hlc,
    expiry,
    serial,
    context: coordinator.context,
    local: repair.replica,
    stopping: node.tasks.signal,
  });
  const feed = wireFeed(node, opened, { data, recovery, scans, loadMonitor });
  const storage = wireStorage(node, opened, { data, repair });
  const shown = { cluster, data, feed, repair, storage };
  const report = wireReport(opened, shown);
  const topology = wireTopology(node, opened, {
    liveness: membership,
    repairs: repair.repairs,
    metadata,
    clear: (namespace, runs, signal) => storage.clearing.clear(namespace, runs, signal),
    report,
  });
  const handleAdmin = adminCallHandler(opened);
  const forwarder = new AdminForwarder({ ...node, handleAdmin });
  const metadataLog = metadata.appliedLog.bind(metadata);
  const backups = wireBackup(node, opened, { forwarder, metadataLog, recovery, serial });
  const routers = new RouterTable(node.clock);
  const admin = wireAdmin(opened, shown, { topology: topology.admin, report, routers });
  const health = new HealthMetrics({ ...node, liveness: membership, others, report });
  const dispatch = new Dispatch({
    ...node,
    owner,
    cluster,
    data,
    handleAdmin,
    tracker: topology.tracker,
    report: (brief) => reportReply({ metadata, liveness: membership, report, routers }, brief),
    replica: new AdmittedReplica(replica, data.budget),
    repair: repair.replica,
    notes: feed.replica,
  });
  const services = {
    cluster,
    data,
    loadMonitor,
    repair,
    scans,
    feed,
    storage,
    topology,
    admin,
    health,
    latency: new ClusterLatency({ ...node, measure: data.latency.measure, hot: data.hot }),
    forwarder,
    backups,
    dispatch,
  };
  opened.late.bind(services);
  return services;
}
