import { RING_SIZE } from '../../../core/ring/token.js';
import { STORE_LIMITS } from '../../../core/store-limits.js';
import type { TokenSpan } from '../../../core/views/storage-views.js';
import type { Clock } from '../../../env/clock.js';
import { pause } from '../../../env/pause.js';
import type { KeyRange, Storage, StorageFigures } from '../../../env/storage.js';
import { compareBytes } from '../../../stdx/bytes.js';
import { dataBound } from '../data-range.js';
import type { StoreEngine } from '../store.js';
import { tombstoneRanges } from '../tombstones/tombstone-ranges.js';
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

/** A range of keys that is compacted in one go, and its bytes on the disk, roughly. */
interface CompactionPart extends Pick<KeyRange, 'gte' | 'lt'> {
  readonly sizeBytes: number;
}

/** What is to be compacted: the records of some tokens, or all that the store has. */
export interface CompactionScope {
  readonly namespaces: readonly number[];
  readonly range: TokenSpan | undefined;
}

/** Pieces of the ring whose size is asked for; a part is as many of them as are large enough together. */
const CELLS = 256;

/** The keys of a scope, in parts that are long enough to be worth it and short enough to stop between them; in the order of the keys. */
export async function planCompaction(
  engine: Pick<Storage, 'approximateSize'>,
  scope: CompactionScope,
): Promise<readonly CompactionPart[]> {
  const parts: CompactionPart[] = [];
  for (const cells of scope.range === undefined ? [allCells(scope)] : rangeCells(scope)) {
    let open: CompactionPart | undefined;
    for (const { gte, lt } of cells) {
      const sizeBytes = await engine.approximateSize({ gte, lt });
      open = { gte: open?.gte ?? gte, lt, sizeBytes: (open?.sizeBytes ?? 0) + sizeBytes };
      if (open.sizeBytes < STORE_LIMITS.compactPartBytes) continue;
      parts.push(open);
      open = undefined;
    }
    if (open !== undefined) parts.push(open);
  }
  return parts;
}

type Cell = Pick<KeyRange, 'gte' | 'lt'>;

/** All keys, cut where the records of the namespaces are. */
function allCells({ namespaces }: CompactionScope): readonly Cell[] {
  const cuts = namespaces.flatMap((namespace) =>
    Array.from({ length: CELLS }, (_, i) => dataBound(namespace, (i * RING_SIZE) / CELLS)),
  );
  return cellsBetween([FIRST, ...cuts.sort(compareBytes), LAST]);
}

/** The records of the tokens, and their entries in the index of tombstones. */
function rangeCells({ namespaces, range }: CompactionScope): readonly (readonly Cell[])[] {
  if (range === undefined) return [];
  const { start, end } = range;
  const head = { start, end: RING_SIZE };
  const spans = start < end ? [range] : end === 0 ? [head] : [{ start: 0, end }, head];
  return namespaces.flatMap((namespace) => [
    ...spans.map((span) => cellsBetween(cutsOf(namespace, span))),
    tombstoneRanges({ namespace, range }),
  ]);
}

function cutsOf(namespace: number, { start, end }: TokenSpan): readonly Uint8Array[] {
  const cell = RING_SIZE / CELLS;
  const cuts = [dataBound(namespace, start)];
  for (let at = Math.floor(start / cell) * cell + cell; at < end; at += cell)
    cuts.push(dataBound(namespace, at));
  return [...cuts, dataBound(namespace, end)];
}

function cellsBetween(cuts: readonly Uint8Array[]): readonly Cell[] {
  return cuts.slice(1).map((lt, i) => ({ gte: cuts[i] ?? lt, lt }));
}

const FIRST = Uint8Array.of(0);
const LAST = Uint8Array.of(0xff);
