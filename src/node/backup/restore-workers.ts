import type { RestoreChange } from '../../core/backup/restore-calls.js';
import { unfinishedRestore, WORKERS_MAX } from '../../core/backup/restore-state.js';
import { badUsage } from '../../core/errors.js';
import type { ReportedWorker } from '../../core/views/job-views.js';
import { restoreId } from '../../wording/job-progress.js';
import type { ContextParts } from '../services.js';

interface Heard {
  readonly version: string;
  readonly row: Omit<ReportedWorker, 'ageMs'>;
  readonly atMs: number;
}

/** Remembers the progress that workers report to this node, until their restore ends. */
export class RestoreWorkers {
  readonly #parts: ContextParts<'clock' | 'metadata'>;
  /** Least recent first. */
  readonly #latest = new Map<string, Heard>();

  constructor(parts: ContextParts<'clock' | 'metadata'>) {
    this.#parts = parts;
  }

  /** @throws KvError KV_USAGE */
  note({
    version,
    worker,
    progress,
  }: Pick<RestoreChange, 'version' | 'worker' | 'progress'>): void {
    if (progress === undefined) return;
    const { step, share, movedBytes, leftMs = 0 } = progress;
    const figures = [share, 1 - share, movedBytes, leftMs];
    if (!/^[a-z]{1,20}$/.test(step) || !figures.every((one) => one >= 0 && Number.isFinite(one)))
      throw badUsage(
        "a worker's progress needs a step, a share from 0 to 1, and no negative figure",
      );
    const key = `${version} ${worker}`;
    const row = { job: restoreId({ version }), worker, ...progress };
    this.#latest.delete(key);
    this.#latest.set(key, { version, row, atMs: this.#parts.clock.monotonicMs() });
    const [oldest = key] = this.#latest.keys();
    if (this.#latest.size > WORKERS_MAX) this.#latest.delete(oldest);
  }

  report(): readonly ReportedWorker[] {
    if (this.#latest.size === 0) return [];
    const { clock, metadata } = this.#parts;
    const namespaces = metadata.current()?.metadata.namespaces ?? [];
    const open = new Set(namespaces.map((one) => unfinishedRestore(one)?.version));
    for (const [key, { version }] of this.#latest) if (!open.has(version)) this.#latest.delete(key);
    const nowMs = clock.monotonicMs();
    return [...this.#latest.values()].map(({ row, atMs }) => ({ ageMs: nowMs - atMs, ...row }));
  }
}
