import { isLockName } from '../../core/metadata/restart-lease.js';
import { CLEANUP } from '../../core/rebalance/move-estimate.js';
import type { JobView } from '../../core/views/job-views.js';
import type { CleanupsView } from '../../core/views/storage-views.js';
import type { Clock } from '../../env/clock.js';
import type { TaskGroup } from '../../env/task-group.js';
import type { WorkScheduler } from '../../pacing/work-scheduler.js';
import { TimeLeft } from '../../stdx/time-left.js';
import { cleanupJob, type CleanupFigures } from '../../wording/cleanup-job.js';
import type { CleanupProgress, CleanupWork } from '../cleanup/cleanup-progress.js';
import type { ContextParts, MetadataService } from '../services.js';

interface CleanupJobsParts extends ContextParts<'name'> {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly metadata: Pick<MetadataService, 'current'>;
  readonly tasks: Pick<TaskGroup, 'repeat'>;
  readonly progress: Pick<CleanupProgress, 'work'>;
  readonly background?: Pick<WorkScheduler, 'isYielding'> | undefined;
  /** Returns the live bytes of the segments that hold the garbage of some work. */
  readonly liveBytesBeside: (work: CleanupWork) => number;
}

/** A job lasts while the node has any work of its kind. */
interface Run {
  readonly work: readonly CleanupWork[];
  /** What the work that has ended since the job began has done. */
  readonly ended: Pick<CleanupWork, 'removedRecords' | 'freedBytes'>;
  readonly step: CleanupFigures['step'];
  readonly timeLeft: TimeLeft;
  readonly leftMs: number | undefined;
}

/** The parts of a job, counted in removals of one record on an idle node. */
interface Costs {
  readonly done: number;
  readonly toRemove: number;
  readonly toCollect: number;
}

const SAMPLE_MS = 2_000;
const JOB_KIND = { unowned: 'cleanup', dropped: 'drop' } as const;
/**
 * What collecting costs, counted in removals of one record: for each removed record and its bytes,
 * and for each record and byte that the segments keep. `npm run bench -- life` checks them.
 */
const COLLECTING = {
  perRemoved: 0.1,
  perFreedByte: 1 / 30_000,
  perKept: 2.1,
  perKeptByte: 1 / 1_800,
};
/** Clients slow a removal this many times as much as the collector, because its steps shrink more. */
const REMOVAL_SLOWDOWN = 2;
/** A removal counts as ended when less than this share is left, because that number is an estimate. */
const REMOVED_BELOW = 0.001;

/** Shows a node's cleanups as two jobs: one for unowned ranges, and one for all dropped namespaces. */
export class CleanupJobs {
  readonly #parts: CleanupJobsParts;
  readonly #runs = new Map<CleanupWork['kind'], Run>();

  constructor(parts: CleanupJobsParts) {
    this.#parts = parts;
  }

  /** Samples the progress, so that the first look at a job finds its time left. */
  start(): void {
    const turn = (): Promise<CleanupsView> => Promise.resolve(this.view());
    this.#parts.tasks.repeat('cleanup jobs', { firstMs: SAMPLE_MS, restMs: SAMPLE_MS, turn });
  }

  view(): CleanupsView {
    const all = this.#parts.progress.work();
    const rows = (['unowned', 'dropped'] as const).flatMap((kind) => {
      const work = all.filter((one) => one.kind === kind);
      if (work.length > 0) return [this.#advance(kind, work)];
      this.#runs.delete(kind);
      return [];
    });
    return { rows, garbageBytes: sumOf(all, 'garbageBytes') };
  }

  #advance(kind: CleanupWork['kind'], work: readonly CleanupWork[]): JobView {
    const before = this.#runs.get(kind);
    const gone = without(before?.work ?? [], work);
    const ended = {
      removedRecords: (before?.ended.removedRecords ?? 0) + sumOf(gone, 'removedRecords'),
      freedBytes: (before?.ended.freedBytes ?? 0) + sumOf(gone, 'freedBytes'),
    };
    const step = this.#stepOf(kind, work);
    const costs = this.#costsOf(work, ended);
    const share = costs.done / Math.max(1, costs.done + costs.toRemove + costs.toCollect);
    // Each step has its own rate, and further work lowers the share.
    const goesOn = before?.step === step && without(work, before.work).length === 0;
    const timeLeft = goesOn ? before.timeLeft : new TimeLeft();
    const measuredMs = timeLeft.reach(share, this.#parts.clock.monotonicMs());
    const expectedMs = step === 'removing' ? this.#whileRemoving(measuredMs, costs) : measuredMs;
    const leftMs = step === 'waiting' ? undefined : (expectedMs ?? before?.leftMs);
    this.#runs.set(kind, { work, ended, step, timeLeft, leftMs });
    return cleanupJob(JOB_KIND[kind], this.#parts.name, {
      step,
      share,
      leftMs,
      freedBytes: ended.freedBytes + sumOf(work, 'freedBytes'),
      leftBytes: sumOf(work, 'leftBytes'),
      namespaces: work.flatMap(({ name, namespace }) =>
        isLockName(name ?? '') ? [] : (name ?? `#${namespace}`),
      ),
    });
  }

  #stepOf(kind: CleanupWork['kind'], work: readonly CleanupWork[]): CleanupFigures['step'] {
    if (work.every(({ stage }) => stage === 'collecting')) return 'collecting';
    if (kind === 'dropped') return 'removing';
    const isHeld = this.#parts.metadata.current()?.metadata.plan !== undefined;
    return isHeld || sumOf(work, 'removedRecords') === 0 ? 'waiting' : 'removing';
  }

  /**
   * Corrects the time left that the removal's rate gives. That rate says nothing after the last
   * record, while the index is compacted.
   */
  #whileRemoving(measuredMs: number | undefined, costs: Costs): number | undefined {
    const { done, toRemove, toCollect } = costs;
    if (measuredMs === undefined || toRemove <= REMOVED_BELOW * done) return undefined;
    const slowdown = this.#parts.background?.isYielding === true ? REMOVAL_SLOWDOWN : 1;
    return Math.round((measuredMs * (toRemove + toCollect / slowdown)) / (toRemove + toCollect));
  }

  /** Weighs the two steps by their cost: the records to remove, and the bytes to copy and delete. */
  #costsOf(work: readonly CleanupWork[], ended: Run['ended']): Costs {
    const costs = { done: ended.removedRecords, toRemove: 0, toCollect: 0 };
    for (const one of work) {
      const { removedRecords, leftRecords, freedBytes, leftBytes, garbageBytes } = one;
      const liveBytes = Math.max(0, this.#parts.liveBytesBeside(one) - (leftBytes - garbageBytes));
      const keptBytes = leftBytes >= CLEANUP.fromShare * (leftBytes + liveBytes) ? liveBytes : 0;
      const recordsPerByte = (removedRecords + leftRecords) / Math.max(1, freedBytes + leftBytes);
      const toCollect =
        leftBytes * (COLLECTING.perFreedByte + COLLECTING.perRemoved * recordsPerByte) +
        keptBytes * (COLLECTING.perKeptByte + COLLECTING.perKept * recordsPerByte);
      costs.done += removedRecords + (toCollect * freedBytes) / Math.max(1, leftBytes);
      costs.toRemove += leftRecords;
      costs.toCollect += toCollect;
    }
    return costs;
  }
}

function without(
  work: readonly CleanupWork[],
  others: readonly CleanupWork[],
): readonly CleanupWork[] {
  const ids = new Set(others.map(({ namespace }) => namespace));
  return work.filter(({ namespace }) => !ids.has(namespace));
}

function sumOf(
  work: readonly CleanupWork[],
  field: 'removedRecords' | 'freedBytes' | 'leftBytes' | 'garbageBytes',
): number {
  return work.reduce((sum, one) => sum + one[field], 0);
}
