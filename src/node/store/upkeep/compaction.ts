import { STORE_LIMITS } from '../../../core/store-limits.js';
import type { Clock } from '../../../env/clock.js';
import { pause } from '../../../env/pause.js';
import type { StorageFigures } from '../../../env/storage.js';
import type { StoreEngine } from '../store.js';
import { planCompaction, type CompactionScope } from './compaction-plan.js';
import type { JobProgress } from './storage-job.js';

export interface CompactionParts {
  readonly engine: StoreEngine;
  readonly clock: Clock;
}

/**
 * Collects the garbage of the log, then compacts the tables of a scope part by part, and rests after each for as long as it took: what was replaced and deleted goes,
 * and space comes back. Stopped between two parts, what was done stays done. @throws KvError KV_STORE_FAILED
 */
export async function compact(
  { engine, clock }: CompactionParts,
  scope: CompactionScope,
  job: JobProgress,
): Promise<void> {
  // What is in memory only would count as growth.
  await engine.flush();
  const parts = await planCompaction(engine, scope);
  job.plan(
    parts.length,
    parts.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
  );
  job.note({ beforeBytes: await storeBytes(engine) });
  // Segments mix all tokens, so a compaction of one range leaves the log alone.
  if (scope.range === undefined) await engine.logUpkeep()?.reclaim(job.signal);
  for (const part of parts) {
    if (job.signal.aborted) break;
    const startMs = clock.monotonicMs();
    await engine.compact(part);
    job.step(part.sizeBytes);
    const restMs = (clock.monotonicMs() - startMs) * STORE_LIMITS.compactRestsPerWork;
    if (part !== parts.at(-1)) await pause(clock, restMs, job.signal);
  }
  job.note({ afterBytes: await storeBytes(engine) });
}

/** Has what is only in memory, and in the log, written to tables. @throws KvError KV_STORE_FAILED */
export async function flush(engine: StoreEngine, job: JobProgress): Promise<void> {
  job.plan(1, 0);
  job.note({ beforeBytes: tableBytes(await engine.figures()) });
  await engine.flush();
  job.step(0);
  job.note({ afterBytes: tableBytes(await engine.figures()) });
}

async function storeBytes(engine: StoreEngine): Promise<number> {
  return tableBytes(await engine.figures()) + (engine.logFigures()?.bytes ?? 0);
}

/** Bytes of all tables. */
function tableBytes({ levels }: StorageFigures): number {
  return levels.reduce((sum, { bytes }) => sum + bytes, 0);
}
