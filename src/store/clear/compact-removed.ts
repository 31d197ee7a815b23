import { RING_SIZE, SLOT_SIZE } from '../../core/ring/token.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import type { Clock } from '../../env/clock.js';
import type { Pacer } from '../../pacing/pacer.js';
import type { StoreEngine } from '../store.js';
import { partsOfTables } from '../upkeep/compaction.js';

/** Fewer deleted entries are not worth a compaction. */
const MIN_RECORDS = 20_000;
/** Runs are compacted with the records between them, if they take this share of that stretch. */
const MIN_SHARE = 0.1;

interface Removed {
  readonly namespace: number;
  readonly runs: readonly SlotRun[];
  readonly records: number;
}

/**
 * Drops the deleted entries of a large removal from the index. That frees their space, which is half
 * of all for small values, and later scans need not step over them.
 * @throws KvError KV_STORE_FAILED
 */
export async function compactRemoved(
  {
    engine,
    clock,
    pace,
  }: { readonly engine: StoreEngine; readonly clock: Clock; readonly pace: Pacer },
  { namespace, runs, records }: Removed,
  signal: AbortSignal,
): Promise<void> {
  if (records < MIN_RECORDS) return;
  const from = Math.min(...runs.map((run) => run.from));
  const to = Math.max(...runs.map((run) => run.to));
  const slots = runs.reduce((sum, run) => sum + run.to - run.from, 0);
  if (slots < (to - from) * MIN_SHARE) return;
  const range = { start: from * SLOT_SIZE, end: (to * SLOT_SIZE) % RING_SIZE };
  for (const part of await partsOfTables(engine, { namespaces: [namespace], range })) {
    if (signal.aborted) return;
    const start = pace.begin();
    await engine.compact(part);
    // A part can take longer than a class may owe.
    const minMs = pace.isYielding ? clock.monotonicMs() - start.atMs : 0;
    await pace.rest({ sizeBytes: 0, start, usesDisk: true, minMs }, signal);
  }
}
