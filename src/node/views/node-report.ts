import type { KvError } from '../../core/errors.js';
import type { PlanReport } from '../../core/rebalance/plan-views.js';
import type { RepairReport } from '../../core/repair/repair-views.js';
import type { DamageReport } from '../../core/views/damage-views.js';
import type { HintReport } from '../../core/views/hint-views.js';
import type {
  ClientReport,
  NodeReport,
  OperationView,
  ThrottledWork,
} from '../../core/views/node-views.js';
import type { AuditSink } from '../../env/audit.js';
import type { NoteLog, Store, StoreEngine } from '../../store/api/access.js';
import type { NameClaims } from '../metadata/name-claims.js';
import { localUsage } from '../reports/usage-view.js';
import type { ContextParts, MetadataService } from '../services.js';
import type { NodeReadiness } from '../readiness/node-readiness.js';
import type { CleanupJobs } from './cleanup-jobs.js';
import type { OwnedData } from './owned-data.js';

export interface ReportParts extends ContextParts<
  'ownId' | 'clock' | 'meter' | 'background' | 'facts' | 'liveness'
> {
  readonly name: string;
  readonly boot: number;
  readonly metadata: MetadataService & { readonly claims: NameClaims };
  readonly readiness: Pick<NodeReadiness, 'notInUse' | 'isDrained' | 'isStalled' | 'isWarmingUp'>;
  readonly owned: Pick<OwnedData, 'of' | 'tombstonesOf' | 'loadBytes'>;
  readonly cleanups: Pick<CleanupJobs, 'view'>;
  readonly notes?: Pick<NoteLog, 'sizes'>;
  readonly store: Pick<Store, 'diskBytes' | 'sequence' | 'keysWithSiblings'> & {
    readonly engine: Pick<StoreEngine, 'logFigures'>;
  };
  readonly stats: () => { readonly reads: OperationView; readonly writes: OperationView };
  readonly hlc: { leadMs(): number };
  readonly startedRack: string;
  readonly queuedBytes: () => number;
  readonly hints: {
    report(): readonly HintReport[];
    readonly recovered: boolean;
    readonly marks: { readonly count: number };
  };
  /** Progress of automatic repairs. */
  readonly repairReport: () => RepairReport;
  readonly damage: () => DamageReport;
  readonly scrub: () => Pick<NodeReport, 'scrubAgeMs' | 'scrubOverdueMs'>;
  readonly backlogs: () => NodeReport['backlogs'];
  /** This node's progress on the running plan. */
  readonly plan: () => {
    readonly report: PlanReport | undefined;
    readonly waitsFor: string;
    readonly stalledMs: number;
    readonly measuredRate?: NodeReport['measuredRate'];
    readonly healing?: NodeReport['healing'];
  };
  readonly securityReport: () => NodeReport['security'];
  readonly audit?: AuditSink | undefined;
  readonly clientReport: () => ClientReport;
  readonly redis?: (() => NodeReport['redis']) | undefined;
  readonly hot: { report(): NodeReport['hotKey'] };
  readonly slowness: { report(): NodeReport['slowness'] };
  readonly jobs: () => NodeReport['jobs'];
  readonly snapshots?: () => NodeReport['snapshots'];
  readonly lockedKeys?: () => number;
  readonly partialCopies?: () => NodeReport['partialCopies'];
  readonly historyGap?: () => NodeReport['historyGap'];
  readonly pinned: () => NodeReport['pinned'];
  /** The last measured free space, and the error if the disk is too full for writes. */
  readonly reserve: {
    readonly reserveBytes: number;
    freeBytes(): number | undefined;
    fullness(): KvError | undefined;
  };
}

/** Returns a builder of this node's report, with the liveness of the given nodes or of all. */
export function reporter(parts: ReportParts): (listed?: readonly string[]) => NodeReport {
  const { clock, facts, metadata, liveness, readiness, store } = parts;
  const startedMs = clock.monotonicMs();
  return (listed) => {
    const view = metadata.current();
    const notReady = readiness.notInUse();
    const hasSiblings = view?.metadata.namespaces.some(({ mode }) => mode === 'siblings') === true;
    const cleanups = parts.cleanups.view();
    return {
      nodeId: parts.ownId,
      name: parts.name,
      epoch: view?.metadata.epoch ?? 0,
      ringHash: view?.ring.hash ?? '',
      boot: parts.boot,
      uptimeMs: clock.monotonicMs() - startedMs,
      ready: notReady === undefined,
      notReadyReason: notReady?.message ?? '',
      diskStalled: readiness.isStalled() || undefined,
      warmingUp: readiness.isWarmingUp || undefined,
      drained: readiness.isDrained(),
      writesRefused: parts.reserve.fullness()?.message ?? '',
      loadBytes: parts.owned.loadBytes(),
      diskBytes: store.diskBytes(),
      usage: localUsage(view, parts.owned, parts.notes),
      ...parts.stats(),
      sequence: store.sequence(),
      release: facts.release,
      nodeVersion: facts.nodeVersion,
      pid: facts.pid,
      rssBytes: facts.rssBytes(),
      heapBytes: facts.heapBytes(),
      eventLoopDelayP99Ms: facts.eventLoopDelayP99Ms(),
      clockOffsetMs: liveness.clockOffsetMs(),
      versionLeadMs: parts.hlc.leadMs() || undefined,
      diskFreeBytes: parts.reserve.freeBytes(),
      diskReserveBytes: parts.reserve.reserveBytes,
      pinned: parts.pinned(),
      ...parts.clientReport(),
      queuedBytes: parts.queuedBytes(),
      gossipRound: liveness.round(),
      sightings: listed?.flatMap((id) => liveness.livenessOf(id) ?? []) ?? liveness.peerLiveness(),
      hints: parts.hints.report(),
      hintsRecovered: parts.hints.recovered,
      repairMarkedSlots: parts.hints.marks.count,
      damage: parts.damage(),
      ...parts.scrub(),
      backlogs: parts.backlogs(),
      throttling: throttlingOf(parts.background?.report()),
      log: store.engine.logFigures(),
      security: parts.securityReport(),
      auditProblem: parts.audit?.problem(),
      lockedKeys: parts.lockedKeys?.() || undefined,
      partialCopies: parts.partialCopies?.(),
      historyGap: parts.historyGap?.(),
      ...planFields(parts.plan()),
      claims: metadata.claims.report(),
      startedRack: parts.startedRack,
      redis: parts.redis?.(),
      jobs: parts.jobs(),
      snapshots: parts.snapshots?.(),
      cleanups: cleanups.rows.length === 0 ? undefined : cleanups,
      hotKey: parts.hot.report(),
      slowness: parts.slowness.report(),
      errors: parts.meter.recentErrors(),
      ...parts.repairReport(),
      ...(hasSiblings ? { keysWithSiblings: store.keysWithSiblings() } : {}),
    };
  };
}

function planFields(
  plan: ReturnType<ReportParts['plan']>,
): Pick<NodeReport, 'planReport' | 'planWaitsFor' | 'planStalledMs' | 'measuredRate' | 'healing'> {
  const { report, waitsFor, stalledMs, measuredRate, healing } = plan;
  return {
    planReport: report,
    planWaitsFor: waitsFor,
    planStalledMs: stalledMs,
    measuredRate,
    healing,
  };
}

function throttlingOf(rows: readonly ThrottledWork[] | undefined): NodeReport['throttling'] {
  return rows && { rows };
}
