import { isLockName } from '../../core/metadata/restart-lease.js';
import type { EventSink } from '../../core/views/event-views.js';
import { CLEANUP_KINDS, type CleanupKind, type JobView } from '../../core/views/job-views.js';
import type { CleanupsView } from '../../core/views/storage-views.js';
import type { Clock } from '../../env/clock.js';
import type { TaskGroup } from '../../env/task-group.js';
import { TimeLeft } from '../../stdx/time-left.js';
import type { RemovalPhase } from '../../store/api/access.js';
import {
  cleanupEnd,
  cleanupJob,
  endedCleanup,
  type CleanupOutcome,
} from '../../wording/cleanup-job.js';
import type { CleanupProgress, CleanupWork } from '../cleanup/cleanup-progress.js';
import type { ContextParts } from '../services.js';

interface CleanupJobsParts extends ContextParts<'name'> {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly events: EventSink;
  readonly tasks: Pick<TaskGroup, 'repeat'>;
  readonly progress: Pick<CleanupProgress, 'work' | 'takeEnded'>;
  /** Whether the removals have stopped until other files make room. */
  readonly lacksRoom: () => boolean;
}

/** A job lasts while the node has any work of its kind. */
interface Run {
  /** The work that has ended since the job began. */
  readonly ended: readonly CleanupWork[];
  readonly step: RemovalPhase;
  readonly size: number;
  readonly timeLeft: TimeLeft;
}

const SAMPLE_MS = 2_000;

/** Shows a node's cleanups as two jobs: one for unowned ranges, and one for all dropped namespaces. */
export class CleanupJobs {
  readonly #parts: CleanupJobsParts;
  readonly #runs = new Map<CleanupKind, Run>();
  /** The last job of each kind, until the next begins. */
  readonly #ended = new Map<CleanupKind, JobView>();

  constructor(parts: CleanupJobsParts) {
    this.#parts = parts;
  }

  /** Samples the progress, so that the first look at a job finds its time left. */
  start(): void {
    const turn = (): Promise<CleanupsView> => Promise.resolve(this.view());
    this.#parts.tasks.repeat('cleanup jobs', { firstMs: SAMPLE_MS, restMs: SAMPLE_MS, turn });
  }

  view(): CleanupsView {
    const { progress } = this.#parts;
    const justEnded = progress.takeEnded();
    const all = progress.work();
    const rows: JobView[] = [];
    for (const kind of CLEANUP_KINDS) {
      const isOfKind = ({ group }: CleanupWork): boolean =>
        (group === 'unowned') === (kind === 'cleanup');
      const ended = [...(this.#runs.get(kind)?.ended ?? []), ...justEnded.filter(isOfKind)];
      const work = all.filter(isOfKind);
      if (work.length > 0) rows.push(this.#advance(kind, work, ended));
      else this.#end(kind, ended);
    }
    return { rows, ended: [...this.#ended.values()], garbageBytes: sumOf(all, 'garbageBytes') };
  }

  #advance(kind: CleanupKind, work: readonly CleanupWork[], ended: Run['ended']): JobView {
    const { clock, name, lacksRoom } = this.#parts;
    const all = [...ended, ...work];
    const step = stepOf(work);
    const [done, left] =
      step === 'collecting'
        ? [sumOf(all, 'freedBytes'), sumOf(work, 'leftBytes')]
        : [sumOf(all, 'removedRecords'), sumOf(work, 'leftRecords')];
    const stepShare = done / Math.max(1, done + left);
    // Each step has its own rate, and further work lowers the share.
    const before = this.#runs.get(kind);
    const goesOn = before?.step === step && before.size === all.length;
    const timeLeft = goesOn ? before.timeLeft : new TimeLeft();
    const leftMs = timeLeft.reach(stepShare, clock.monotonicMs());
    this.#runs.set(kind, { ended, step, size: all.length, timeLeft });
    this.#ended.delete(kind);
    return cleanupJob(kind, name, {
      ...outcomeOf(all),
      step,
      stepShare,
      // The rate says nothing after the last record, while the index is compacted.
      leftMs: step === 'waiting' || left === 0 ? undefined : leftMs,
      leftBytes: sumOf(work, 'leftBytes'),
      lacksRoom: step === 'removing' && lacksRoom(),
      namespaces: namesOf(work),
    });
  }

  #end(kind: CleanupKind, ended: Run['ended']): void {
    const { name, events } = this.#parts;
    this.#runs.delete(kind);
    // The lock of a rolling restart is a namespace too.
    if (ended.every(isLock)) return;
    const outcome = outcomeOf(ended);
    this.#ended.set(kind, endedCleanup(kind, name, outcome));
    events.emit({ kind: 'store', severity: 'info', message: cleanupEnd(kind, outcome) });
  }
}

function stepOf(work: readonly CleanupWork[]): RemovalPhase {
  if (work.every(({ phase }) => phase === 'collecting')) return 'collecting';
  return work.some(({ phase }) => phase === 'removing') ? 'removing' : 'waiting';
}

function outcomeOf(work: readonly CleanupWork[]): CleanupOutcome {
  return {
    freedBytes: sumOf(work, 'freedBytes'),
    stayingBytes: sumOf(work, 'stayingBytes'),
    pinnedBytes: sumOf(work, 'pinnedBytes'),
    namespaces: namesOf(work),
  };
}

function namesOf(work: readonly CleanupWork[]): readonly string[] {
  return work.filter((one) => !isLock(one)).map(({ name, group }) => name ?? `#${group}`);
}

function isLock({ name }: CleanupWork): boolean {
  return isLockName(name ?? '');
}

function sumOf(
  work: readonly CleanupWork[],
  field: Exclude<keyof CleanupWork, 'group' | 'name' | 'phase'>,
): number {
  return work.reduce((sum, one) => sum + one[field], 0);
}
