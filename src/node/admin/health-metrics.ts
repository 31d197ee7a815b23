import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import type { JobView } from '../../core/views/job-views.js';
import type { NodeReport, NodeView } from '../../core/views/node-views.js';
import type { AlertView, Health } from '../../core/views/status-views.js';
import type { Metrics, Series } from '../../env/metrics.js';
import { inBackground } from '../../pacing/incremental.js';
import { planJob, recordedJobs } from '../../wording/job-progress.js';
import type { OtherClusters } from '../identity/other-clusters.js';
import { plannedViews } from '../rebalance/planned-views.js';
import { linksOf } from '../reports/brief-report.js';
import { viewContext, type ViewContext } from '../reports/view-context.js';
import type { ContextParts, LivenessService } from '../services.js';
import { rangesView } from '../views/ranges-view.js';
import { healthView, type HealthView } from './status-view.js';

export interface HealthMetricsParts extends ContextParts<
  'ownId' | 'clock' | 'background' | 'metrics' | 'facts' | 'metadata'
> {
  readonly liveness: LivenessService & { isFull(nodeId: NodeId): boolean };
  readonly others: Pick<OtherClusters, 'all'>;
  readonly report: (listed?: readonly NodeId[]) => NodeReport;
}

/** The subjects that one kind of alert names. Every node reports each node that is down. */
const MAX_SUBJECTS = 16;
/** No node can have this name. */
const OTHER_SUBJECTS = '(others)';
const HEALTH_VALUES: Readonly<Record<Health, number>> = {
  HEALTHY: 0,
  DEGRADED: 1,
  CRITICAL: 2,
  UNKNOWN: NaN,
};
const NODE_STATES = ['up', 'suspect', 'down', 'maintenance'];
/** Each takes a walk over the ring, and no metric depends on them. */
const NO_DETAILS = {
  shares: { primary: new Map<NodeId, number>(), holds: new Map<NodeId, number>() },
  levels: [],
};

/**
 * Exports what `kv status` computes, from this node's own report and from gossip. A scrape sends no
 * request, and counts the ranges only after a change of the epoch or of a node's availability.
 */
export class HealthMetrics {
  readonly #parts: HealthMetricsParts;
  #status: HealthView | undefined;
  #jobs: readonly JobView[] = [];
  #refreshing: Promise<void> | undefined;

  constructor(parts: HealthMetricsParts) {
    this.#parts = parts;
    registerStatus(parts.metrics, () => this.#status);
    registerJobs(parts.metrics, () => this.#jobs);
    registerIdentity(parts);
  }

  /** Computes the status in batches. Concurrent scrapes share one computation. */
  refresh(): Promise<void> {
    return (this.#refreshing ??= this.#compute().finally(() => {
      this.#refreshing = undefined;
    }));
  }

  async #compute(): Promise<void> {
    const { clock, metadata } = this.#parts;
    const view = metadata.current();
    if (view === undefined) return;
    const context = this.#buildContext(view);
    const ranges = rangesView(context);
    await ranges.prepare(clock);
    this.#status = await inBackground(this.#parts, healthView(context, ranges.get(), NO_DETAILS));
    this.#jobs = knownJobs(context, this.#status.nodes);
  }

  #buildContext(view: ClusterView): ViewContext {
    const { clock, ownId, liveness, others, report } = this.#parts;
    const brokenLinks = linksOf(this.#parts, view.metadata.members);
    const results = new Map([[ownId, { report: report([]), error: undefined, brokenLinks }]]);
    const parts = { view, ownId, results, otherClusters: others.all(), atMs: clock.wallMs() };
    return { disks: liveness, ...viewContext(parts, liveness) };
  }
}

/** The metrics are absent until the node is in a cluster, because 0 would read as healthy. */
function registerStatus(metrics: Metrics, current: () => HealthView | undefined): void {
  const from = (read: (status: HealthView) => readonly Series[]) => (): readonly Series[] => {
    const status = current();
    return status === undefined ? [] : read(status);
  };
  const gauge = (name: string, help: string, read: (status: HealthView) => number): void => {
    const series = from((status) => [{ labels: [], value: read(status) }]);
    metrics.seriesFrom({ name, help, labelNames: [] }, series);
  };
  gauge(
    'kv_cluster_health',
    'Health as this node sees it: 0 healthy, 1 degraded, 2 critical.',
    ({ health }) => HEALTH_VALUES[health],
  );
  gauge('kv_cluster_ranges', 'Ranges of the ring.', ({ ranges }) => ranges.total);
  gauge(
    'kv_cluster_ranges_degraded',
    'Ranges that lack a replica but have a quorum.',
    ({ ranges }) => ranges.degraded,
  );
  gauge(
    'kv_cluster_ranges_without_quorum',
    'Ranges that have no quorum in some namespace.',
    ({ ranges }) => ranges.noQuorum,
  );
  gauge(
    'kv_cluster_ranges_read_only',
    'Ranges that have a quorum for reads but not for writes, because disks are full.',
    ({ ranges }) => ranges.readOnly,
  );
  gauge('kv_cluster_voters', 'Voters, alive or not.', ({ voters }) => voters.total);
  gauge('kv_cluster_voters_alive', 'Voters that are not down.', ({ voters }) => voters.alive);
  metrics.seriesFrom(
    {
      name: 'kv_cluster_nodes',
      help: 'Members that are up, suspect, down or in maintenance.',
      labelNames: ['state'],
    },
    from(({ nodes }) => nodeSeries(nodes)),
  );
  metrics.seriesFrom(
    {
      name: 'kv_alerts',
      help: 'Active alerts, by the node, host, rack, data centre or link that they are about.',
      labelNames: ['code', 'severity', 'scope', 'subject'],
    },
    from(({ alerts }) => alertSeries(alerts)),
  );
}

/** A rolling restart is left out, because its progress needs the reports of all nodes. */
function knownJobs(context: ViewContext, nodes: readonly NodeView[]): readonly JobView[] {
  const { view, results, ownId, stateOf, atMs } = context;
  const report = results.get(ownId)?.report;
  const progress = report?.planReport?.progress;
  const { plan } = plannedViews(view.metadata, { stateOf, progress, reportOf: () => undefined });
  const { namespaces, members } = view.metadata;
  const recorded = recordedJobs({ namespaces, members, nodes, atMs });
  return [
    ...(plan === undefined ? [] : [planJob(plan, undefined)]),
    ...recorded.filter(({ state }) => state === 'unfinished'),
    ...(report?.jobs?.rows ?? []),
    ...(report?.cleanups?.rows ?? []),
  ];
}

function registerJobs(metrics: Metrics, jobs: () => readonly JobView[]): void {
  const gauge = (name: string, help: string, read: (job: JobView) => number | undefined): void => {
    metrics.seriesFrom({ name, help, labelNames: ['kind', 'id'] }, () =>
      jobs().flatMap((job) => {
        const value = read(job);
        return value === undefined ? [] : [{ labels: [job.kind, job.job], value }];
      }),
    );
  };
  gauge(
    'kv_job_progress_ratio',
    'Progress of each unfinished job as far as this node knows, 0 to 1; take the maximum over nodes.',
    ({ share }) => share,
  );
  gauge(
    'kv_job_bytes_per_second',
    'Rate of each job that moves or frees data, on the nodes that measure it.',
    ({ bytesPerSecond }) => bytesPerSecond,
  );
  gauge(
    'kv_job_remaining_bytes',
    'Bytes still to do of each job that counts bytes; for a cleanup, the space still to come back.',
    ({ unit, done, total }) => (unit === 'byte' ? total - done : undefined),
  );
  gauge(
    'kv_job_remaining_seconds',
    'Estimated time left of each job, on the nodes that measure it.',
    ({ leftMs }) => leftMs && leftMs / 1000,
  );
}

function registerIdentity({ metrics, facts, metadata, ownId }: HealthMetricsParts): void {
  metrics.seriesFrom(
    {
      name: 'kv_build_info',
      help: 'Always 1. The labels are the versions of kv and Node.js.',
      labelNames: ['version', 'nodejs'],
    },
    () => [{ labels: [facts.release, facts.nodeVersion], value: 1 }],
  );
  metrics.seriesFrom(
    {
      name: 'kv_node_info',
      help: 'Always 1. The labels are the identity and location of this node.',
      labelNames: ['cluster', 'cluster_id', 'node', 'dc', 'rack', 'host'],
    },
    () => {
      const state = metadata.current()?.metadata;
      const own = state?.members.find(({ nodeId }) => nodeId === ownId);
      if (state === undefined || own === undefined) return [];
      const { name, dc, rack, host } = own;
      return [{ labels: [state.clusterName, state.clusterId, name, dc, rack, host], value: 1 }];
    },
  );
}

function nodeSeries(nodes: readonly NodeView[]): readonly Series[] {
  const states = nodes.map(({ maintenance, liveness }) => (maintenance ? 'maintenance' : liveness));
  return NODE_STATES.map((state) => ({
    labels: [state],
    value: states.filter((one) => one === state).length,
  }));
}

/** Alerts are in the order of their nodes' names, so nodes with one view name the same subjects. */
function alertSeries(alerts: readonly AlertView[]): readonly Series[] {
  const kinds = new Map<string, Map<string, Series>>();
  for (const alert of alerts) {
    const [scope, names] = subjectsOf(alert);
    const kind = [alert.code, alert.severity, scope];
    const known = kinds.getOrInsertComputed(kind.join(), () => new Map<string, Series>());
    for (const name of names) {
      const subject = known.has(name) || known.size < MAX_SUBJECTS ? name : OTHER_SUBJECTS;
      const value = (known.get(subject)?.value ?? 0) + 1;
      known.set(subject, { labels: [...kind, subject], value });
    }
  }
  return [...kinds.values()].flatMap((known) => [...known.values()]);
}

function subjectsOf(alert: AlertView): readonly [scope: string, names: readonly string[]] {
  if (alert.links !== undefined) return ['link', alert.links.to];
  for (const scope of ['dc', 'rack', 'host'] as const) {
    const place = alert[scope];
    if (place !== undefined) return [scope, [place.name]];
  }
  return alert.node === undefined ? ['cluster', ['']] : ['node', [alert.node]];
}
