import { splitRuns, type LeafRun, leavesIn } from '../../core/hash-tree/leaf-runs.js';
import { storedBytes } from '../../core/ring/bytes-of-ring.js';
import { SLOT_COUNT, SLOT_SIZE, slotOf } from '../../core/ring/token.js';
import type { TokenSpan, VerdictView } from '../../core/views/storage-views.js';
import { dataOfSlots } from '../data-range.js';
import type { HashTree } from '../hash-tree/hash-tree.js';
import type { KeyCounts } from '../key-counts.js';
import type { StoreEngine } from '../store.js';
import type { CompactionScope } from './compaction.js';
import type { JobProgress } from './storage-job.js';

/** The hash tree operations that a verification uses. */
export type VerifiedTree = Pick<HashTree, 'verify' | 'recompute'>;

export interface VerificationParts {
  readonly engine: Pick<StoreEngine, 'approximateSize' | 'logUpkeep'>;
  readonly counts?: Pick<KeyCounts, 'of'> | undefined;
  readonly hashTree: VerifiedTree;
  /** Throws if the verification must stop. */
  readonly checkpoint: () => void;
}

/** The range is verified in this many parts, and the job reports its progress after each. */
const PARTS = 128;
/** With fewer keys, a part is smaller than a block of the index. */
const INDEXED_KEYS = 100 * PARTS;
/** Maximum mismatched slots listed in the result. */
const NAMED = 20;

/**
 * Recomputes a scope's hashes from its records and compares them with the hash tree, in parts. A
 * mismatch stops the store for an index rebuild or, if no rebuild is possible, recomputes the
 * affected pages.
 * @throws KvError
 */
export async function verify(
  { engine, counts, hashTree, checkpoint }: VerificationParts,
  { namespaces, range }: CompactionScope,
  job: JobProgress,
): Promise<void> {
  const pieces = await Promise.all(
    namespaces.flatMap((namespace) =>
      splitRuns(runsOf(range), PARTS).map(async (runs) => ({
        namespace,
        runs,
        sizeBytes: await weightOf({ engine, counts }, namespace, runs),
      })),
    ),
  );
  job.plan(
    pieces.length,
    pieces.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
  );
  const isStopped = (): boolean => {
    if (!job.signal.aborted) checkpoint();
    return job.signal.aborted;
  };
  let verdict: VerdictView = { pages: 0, differing: 0, slots: [], unreadable: 0, unknown: 0 };
  for (const { namespace, runs, sizeBytes } of pieces) {
    if (isStopped()) break;
    const found = await hashTree.verify({ namespace, runs, isStopped });
    verdict = {
      pages: verdict.pages + found.pages,
      differing: verdict.differing + found.differingCount,
      slots: [...verdict.slots, ...found.differing.map(({ leaf }) => leaf)].slice(0, NAMED),
      unreadable: verdict.unreadable + found.unreadable,
      unknown: verdict.unknown + found.unknown,
    };
    job.note({ verdict });
    if (!job.signal.aborted) job.step(sizeBytes);
    const upkeep = engine.logUpkeep();
    if (found.differingCount > 0 && upkeep.isRebuildable()) {
      // Recomputing the hash tree from an index that hides records would make their loss permanent.
      upkeep.reportIndexDamage('The index does not match the hash tree');
      return;
    }
    hashTree.recompute(found.differingPages);
  }
}

/** Returns every slot that overlaps the token range. */
function runsOf(range: TokenSpan | undefined): readonly LeafRun[] {
  if (range === undefined) return [{ from: 0, to: SLOT_COUNT }];
  const from = slotOf(range.start);
  const to = Math.ceil(range.end / SLOT_SIZE);
  if (from < to) return [{ from, to }];
  const head = { from, to: SLOT_COUNT };
  return to === 0 ? [head] : [{ from: 0, to }, head];
}

/** The index knows neither the sizes of values nor the newest keys, so it only divides the counts. */
async function weightOf(
  { engine, counts }: Pick<VerificationParts, 'engine' | 'counts'>,
  namespace: number,
  runs: readonly LeafRun[],
): Promise<number> {
  const sizeBytes = await sizeOf(engine, namespace, runs);
  const tally = counts?.of(namespace);
  if (tally === undefined || tally.keys === 0) return sizeBytes;
  const wholeBytes =
    tally.keys < INDEXED_KEYS ? 0 : await sizeOf(engine, namespace, runsOf(undefined));
  const share = wholeBytes === 0 ? leavesIn(runs) / SLOT_COUNT : sizeBytes / wholeBytes;
  return Math.round(share * storedBytes(tally));
}

async function sizeOf(
  engine: Pick<StoreEngine, 'approximateSize'>,
  namespace: number,
  runs: readonly LeafRun[],
): Promise<number> {
  let sizeBytes = 0;
  for (const run of runs) sizeBytes += await engine.approximateSize(dataOfSlots(namespace, run));
  return sizeBytes;
}
