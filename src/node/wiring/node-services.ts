import { LIMITS } from '../../core/limits.js';
import type { NodeDetailView } from '../../core/views/node-views.js';
import { AdminService } from '../admin/admin-service.js';
import { HealthMetrics } from '../admin/health-metrics.js';
import { reporter } from '../views/node-report.js';
import { AdmittedReplica } from '../admission/admitted-replica.js';
import { ByteBudget } from '../admission/byte-budget.js';
import { ClientLoadMonitor } from '../admission/client-load-monitor.js';
import type { BackupService } from '../backup/backup-service.js';
import { AdminForwarder } from '../reports/admin-forwarder.js';
import { reportReply } from '../reports/brief-report.js';
import { RouterTable } from '../reports/router-table.js';
import { ScanCoordinator } from '../scan/scan-coordinator.js';
import { ScanReplica } from '../scan/scan-replica.js';
import { wireBackup } from './backup-services.js';
import { wireCluster, type ClusterServices } from './cluster-services.js';
import { wireData, type DataServices } from './data-services.js';
import { Dispatch } from './dispatch.js';
import type { NodeResources } from './node-resources.js';
import { wireRepair, type RepairResources, type RepairServices } from './repair-services.js';
import { wireStorage, type StorageServices } from './storage-services.js';
import { wireTopology, type TopologyServices } from './topology-services.js';

/** All services of one node, wired together. */
export interface NodeServices extends ClusterServices, DataServices {
  readonly budget: ByteBudget;
  readonly clients: ClientLoadMonitor;
  readonly repair: RepairServices;
  readonly scans: ScanCoordinator;
  readonly storage: StorageServices;
  readonly topology: TopologyServices;
  readonly admin: AdminService;
  readonly health: HealthMetrics;
  readonly forwarder: AdminForwarder;
  readonly backups: BackupService | undefined;
  readonly dispatch: Dispatch;
}

/** Creates the node's byte budget for in-flight requests and registers its metric. */
function budgetOf({ env }: NodeResources): ByteBudget {
  const budget = new ByteBudget(LIMITS.nodeQueueBytes);
  env.metrics.gaugeFrom(
    { name: 'kv_node_queue_bytes', help: 'Bytes of admitted requests still in flight.' },
    () => budget.usedBytes,
  );
  return budget;
}

/** Returns what repair needs from the services that handle data. */
function repairingOf({
  hints,
  replica,
  serial,
}: DataServices): Pick<RepairResources, 'marks' | 'handover' | 'hintTraffic'> {
  return {
    marks: () => hints.marks,
    handover: serial.handover,
    hintTraffic: {
      isDraining: (target) => hints.isDraining(target),
      receivedMs: () => replica.hintReceivedMs(),
    },
  };
}

/** Returns what the admin service shows of a node's data. */
function inspectingOf(
  { hints, coordinator, hot }: DataServices,
  store: NodeResources['store'],
): Pick<ConstructorParameters<typeof AdminService>[0], 'hints' | 'hot' | 'inspect' | 'storage'> {
  return {
    hints,
    hot,
    inspect: (key, namespace) =>
      coordinator.inspect(key, { namespace, remainingMs: LIMITS.requestMs }),
    storage: () => propertiesOf(store),
  };
}

/** Creates a node's services without starting them. */
export function wireServices(resources: NodeResources): NodeServices {
  const { env, directory, store, hlc, expiry, readiness } = resources;
  const { nodeId, name, boot } = directory;
  const cluster = wireCluster(resources);
  const budget = budgetOf(resources);
  const { shared, metadata, peerMemory } = cluster;
  const parts = {
    ...env,
    tasks: resources.tasks,
    ownId: nodeId,
    name,
    metadata,
    hlc,
    expiry,
    store,
    readiness,
    ...shared,
  };
  const recovery = (): RepairServices['recovery'] => repair.recovery;
  const data = wireData(resources, { ...parts, recovery, peerMemory: peerMemory.memory }, budget);
  const { replica, coordinator, hints, serial, heal, hot } = data;
  const watch = new ClientLoadMonitor({
    ...env,
    tasks: resources.tasks,
    served: () => replica.served(),
  });
  const common = { ...parts, ...resources, serial, recovery, heal, clients: () => watch.load() };
  const scans = new ScanReplica(common);
  const repair = wireRepair({ ...common, ...repairingOf(data), ...boot, scans });
  const report = reporter({
    ...common,
    hot,
    nodeId,
    boot: boot.boot,
    hints,
    repairs: () => repair.cycle.report(),
    damage: () => keeping.damage(),
    scrub: () => keeping.scrubber.report(),
    pinned: () => keeping.pinned.all(),
    plan: () => topology.report(),
    stats: () => coordinator.stats(),
    queuedBytes: () => budget.usedBytes,
  });
  const keeping = wireStorage({ ...common, repair, hints });
  const topology = wireTopology({
    ...common,
    repairs: repair.groups,
    recover: (request, remainingMs) => metadata.recover(request, remainingMs),
    clear: (namespace, runs, signal) => keeping.clearing.clear(namespace, runs, signal),
    report,
  });
  const reporting = { ...parts, report, routers: new RouterTable(env.clock) };
  const admin = new AdminService({
    ...reporting,
    topology: topology.admin,
    upkeep: keeping.admin,
    repairs: repair.jobs,
    ...inspectingOf(data, store),
  });
  const forwarder = new AdminForwarder(common);
  const dispatch = new Dispatch({
    ...common,
    ...cluster,
    ...data,
    report: (brief) => reportReply(reporting, brief),
    replica: new AdmittedReplica(replica, budget),
    repair: repair.replica,
  });
  return {
    ...cluster,
    ...data,
    budget,
    clients: watch,
    repair,
    scans: new ScanCoordinator({
      ...common,
      stopping: resources.tasks.signal,
      context: coordinator.context,
      local: repair.replica,
    }),
    storage: keeping,
    topology,
    admin,
    health: new HealthMetrics({ ...parts, report }),
    forwarder,
    backups: wireBackup(resources, { ...common, forwarder }),
    dispatch,
  };
}

async function propertiesOf(store: NodeResources['store']): Promise<NodeDetailView['storage']> {
  const properties = await store.properties();
  return Object.entries(properties).map(([name, value]) => ({ name, value }));
}
