import { RING_SIZE } from '../../core/ring/token.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { LogFigures } from '../../core/views/log-views.js';
import type { TokenSpan } from '../../core/views/storage-views.js';
import type { KeyRange, Storage, StorageFigures } from '../../env/storage.js';
import { Pacer, type PacerEnv } from '../../pacing/pacer.js';
import { compareBytes, fromHex } from '../../stdx/bytes.js';
import { dataBound } from '../data-range.js';
import { isRecordKey, RECORD_RANGES } from '../log/record-keys.js';
import type { StoreEngine } from '../store.js';
import { tombstoneRanges } from '../tombstones/tombstone-ranges.js';
import type { JobProgress } from './storage-job.js';

export interface CompactionParts extends PacerEnv {
  readonly engine: StoreEngine;
}

/**
 * Reclaims the space of replaced and deleted records. It garbage-collects the log, then compacts
 * the scope's tables in parts. Stopping between parts keeps the work done so far.
 * @throws KvError KV_STORE_FAILED
 */
export async function compact(
  { engine, clock, background }: CompactionParts,
  scope: CompactionScope,
  job: JobProgress,
): Promise<void> {
  // Flush first, or data still in memory would count as growth.
  await engine.flush();
  const parts = await partsOfTables(engine, scope);
  // Segments mix all tokens, so a compaction of one range leaves the log alone.
  const log = scope.range === undefined ? engine.logFigures() : undefined;
  job.plan(
    parts.length,
    parts.reduce((sum, { sizeBytes }) => sum + sizeBytes, workOf(log)),
  );
  job.note({ beforeBytes: await storeBytes(engine) });
  if (log !== undefined) await reclaim({ engine, clock }, log, job);
  const pace = new Pacer({ clock, background }, { work: 'compaction' });
  for (const part of parts) {
    if (job.signal.aborted) break;
    const start = pace.begin();
    await engine.compact(part);
    job.step(part.sizeBytes);
    // A part cannot be cut short, and can take longer than a class may owe.
    const restShare = part === parts.at(-1) ? 0 : 1 - (background?.shareOf('compaction') ?? 1);
    const minMs = (clock.monotonicMs() - start.atMs) * restShare;
    await pace.rest({ sizeBytes: 0, start, usesDisk: true, minMs }, job.signal);
  }
  job.note({ afterBytes: await storeBytes(engine) });
}

/** The engine's size of a range of records includes their values, which a part does not rewrite. */
export async function partsOfTables(
  engine: StoreEngine,
  scope: CompactionScope,
): Promise<readonly CompactionPart[]> {
  const tables = tableBytes(await engine.figures());
  const withValues = tables + engine.logFigures().neededBytes;
  const { freeBytes } = engine.logUpkeep().room();
  const recordWeight = Math.max(1, withValues / Math.max(1, tables));
  const parts = await planCompaction(engine, { freeBytes, ...scope }, recordWeight);
  const planned = parts.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const scale = tables / Math.max(1, planned, withValues);
  return parts.map((part) => ({ ...part, sizeBytes: Math.floor(part.sizeBytes * scale) }));
}

const RECLAIM_POLL_MS = 200;

/** Garbage-collects the log and converts its values, and reports the progress in bytes. */
async function reclaim(
  { engine, clock }: CompactionParts,
  before: LogFigures,
  job: JobProgress,
): Promise<void> {
  let doneBytes = 0;
  const reach = (bytes: number): void => {
    const more = Math.max(0, Math.min(bytes, workOf(before)) - doneBytes);
    doneBytes += more;
    job.advance(more);
  };
  const poll = (): void => {
    const { freedBytes, movedBytes } = engine.logFigures();
    reach(freedBytes - before.freedBytes - (movedBytes - before.movedBytes));
    timer = clock.after(RECLAIM_POLL_MS, poll);
  };
  let timer = clock.after(RECLAIM_POLL_MS, poll);
  try {
    await engine.logUpkeep().reclaim(job.signal);
  } finally {
    timer.cancel();
  }
  if (job.signal.aborted) return;
  const fromBytes = doneBytes;
  await engine.logUpkeep().convert(job.signal, (share) => {
    reach(fromBytes + Math.round(share * (workOf(before) - fromBytes)));
  });
}

/** The garbage, and the live bytes too if they may need converting. */
function workOf(log: LogFigures | undefined): number {
  if (log?.savedBytes !== undefined) return log.bytes;
  return log === undefined ? 0 : Math.max(0, log.bytes - log.neededBytes);
}

/** Writes data that is only in memory and in the log to tables. @throws KvError KV_STORE_FAILED */
export async function flush(engine: StoreEngine, job: JobProgress): Promise<void> {
  job.plan(1, 0);
  job.note({ beforeBytes: tableBytes(await engine.figures()) });
  await engine.flush();
  job.step(0);
  job.note({ afterBytes: tableBytes(await engine.figures()) });
}

async function storeBytes(engine: StoreEngine): Promise<number> {
  return tableBytes(await engine.figures()) + engine.logFigures().bytes;
}

/** The size of all tables. */
function tableBytes({ levels }: StorageFigures): number {
  return levels.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** A key range compacted in one step, with its approximate size on disk. */
export interface CompactionPart extends Pick<KeyRange, 'gte' | 'lt'> {
  readonly sizeBytes: number;
}

/** Selects the records in a token range, or the whole store if `range` is undefined. */
export interface CompactionScope {
  readonly namespaces: readonly number[];
  readonly range: TokenSpan | undefined;
  /** Limits the parts, because the tables that one replaces stay on disk until it ends. */
  readonly freeBytes?: number | undefined;
}

/**
 * The ring is measured in this many cells. Adjacent cells are merged until they are large enough
 * for a part, and one that is too large is halved.
 */
const CELLS = 256;
/** A part takes at most this share of the free space, but is worth its flush only from `minBytes`. */
const FITTED_PART = { share: 1 / 8, minBytes: 1024 * 1024 };
/** Halving looks this far into the keys, which includes the token in an expiry index entry. */
const HALVED_KEY_BYTES = 16;

/**
 * Splits a scope into parts, in key order. Each is large enough to be worth compacting and small
 * enough for the job to stop promptly. The engine's sizes of records are `recordWeight` times those
 * of their tables.
 */
export async function planCompaction(
  engine: Pick<Storage, 'approximateSize'>,
  scope: CompactionScope,
  recordWeight = 1,
): Promise<readonly CompactionPart[]> {
  const parts: CompactionPart[] = [];
  const fittedBytes = (scope.freeBytes ?? Infinity) * FITTED_PART.share;
  const partBytes = Math.min(
    STORE_LIMITS.compactPartBytes,
    Math.max(FITTED_PART.minBytes, fittedBytes),
  );
  for (const cells of scope.range === undefined ? [allCells(scope)] : rangeCells(scope)) {
    let open: CompactionPart | undefined;
    let rewrittenBytes = 0;
    for await (const { gte, lt, sizeBytes } of measured(engine, cells, {
      partBytes,
      recordWeight,
    })) {
      open = { gte: open?.gte ?? gte, lt, sizeBytes: (open?.sizeBytes ?? 0) + sizeBytes };
      rewrittenBytes += isRecordKey(gte) ? sizeBytes / recordWeight : sizeBytes;
      if (rewrittenBytes < partBytes) continue;
      parts.push(open);
      open = undefined;
      rewrittenBytes = 0;
    }
    if (open !== undefined) parts.push(open);
  }
  return parts;
}

type Cell = Pick<KeyRange, 'gte' | 'lt'>;

/** Yields the cells with their sizes, in key order, and halves those that exceed a part. */
async function* measured(
  engine: Pick<Storage, 'approximateSize'>,
  cells: readonly Cell[],
  { partBytes, recordWeight }: { readonly partBytes: number; readonly recordWeight: number },
): AsyncGenerator<CompactionPart> {
  for (const cell of cells) {
    const maxBytes = partBytes * (isRecordKey(cell.gte) ? recordWeight : 1);
    const left = [{ gte: cell.gte, lt: cell.lt, sizeBytes: await engine.approximateSize(cell) }];
    for (let next = left.pop(); next !== undefined; next = left.pop()) {
      const { gte, lt, sizeBytes } = next;
      const middle = sizeBytes > maxBytes ? middleOf(next) : undefined;
      if (middle === undefined) yield next;
      else {
        const firstBytes = Math.min(sizeBytes, await engine.approximateSize({ gte, lt: middle }));
        left.push({ gte: middle, lt, sizeBytes: sizeBytes - firstBytes });
        left.push({ gte, lt: middle, sizeBytes: firstBytes });
      }
    }
  }
}

/** Returns the key halfway through a cell, unless the cell is too narrow. */
function middleOf({ gte, lt }: Cell): Uint8Array | undefined {
  const digits = 2 * HALVED_KEY_BYTES;
  const numberOf = (key: Uint8Array): bigint =>
    BigInt(`0x${key.toHex().padEnd(digits, '0').slice(0, digits)}`);
  const middle = (numberOf(gte) + numberOf(lt)) / 2n;
  return middle > numberOf(gte) ? fromHex(middle.toString(16).padStart(digits, '0')) : undefined;
}

/** Splits the whole key space at the cell boundaries of each namespace. */
function allCells({ namespaces }: CompactionScope): readonly Cell[] {
  const cuts = namespaces.flatMap((namespace) =>
    Array.from({ length: CELLS }, (_, i) => dataBound(namespace, (i * RING_SIZE) / CELLS)),
  );
  // The engine weighs a cell by its first key, so none may mix records with other keys.
  const edges = RECORD_RANGES.flatMap(({ gte, lt }) => [gte, lt]);
  return cellsBetween([FIRST, ...cuts, ...edges, LAST].sort(compareBytes));
}

/** Returns the cells for a token range's records and tombstone index entries. */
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
