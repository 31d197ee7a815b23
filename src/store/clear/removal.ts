import type { LogRemovals, RemovalGroup, RemovedRanges } from '../../env/storage.js';
import { dataOfSlots } from '../data-range.js';
import { compactRemoved } from './compact-removed.js';
import {
  discardRecords,
  removeOrphanedEntries,
  removePaxosState,
  removeRecords,
  type GroupRequest,
  type RemovalParts,
  type RemovalRequest,
} from './remove-data.js';

/**
 * The phases in which a dropped namespace, or the ranges that a node gave away, leave its disk.
 * `m` `x` and `m` `y` are keys of the store's own state (docs/internals/storage-format.md).
 *
 * **`waiting`**: the node knows of the records, but an earlier removal or a plan goes first.
 * - On disk: all records, and the garbage of an interrupted removal.
 *
 * **`removing`**: a scan of the index removes the records in key order, a page in each batch.
 * - On disk: each record is whole, or has left the index with its hash, counts and index entries. Its
 *   value is still in the log, followed by an entry that removes it. `m` `x` has the total of that garbage.
 * - Who waits: on a nearly full disk, the scan waits for the collector's turn (`isCollectorsTurn`). The
 *   collector waits only for the store's writer, which holds back no write for it. It **discards** the
 *   remaining records of a segment instead of copying them, so in a shortage it removes in log order.
 *
 * **`collecting`**: the collector rewrites each segment of which the removal has freed a tenth.
 * - On disk: no record, and for a dropped namespace its mark, `m` `y`. What is left is garbage.
 * - Who waits: nobody, unless the disk is nearly full. Writers then wait for the collector.
 *
 * **A crash** loses only the phase, and the collector's list of ranges to discard. After the start:
 * 1. The node deletes its ballast if the disk is full, and replays the log.
 * 2. The collector starts. On a full disk it frees the existing garbage, as far as no backup pins it.
 * 3. Once the node is back in the cluster, the cleaners in `src/node/cleanup/` find the remaining records or
 *    `m` `x`, and begin a new removal: for a dropped namespace at once, and for unowned ranges after 10 s.
 *    With no record left, it goes straight to `collecting`.
 */
export type RemovalPhase = 'waiting' | 'removing' | 'collecting';

export interface RemovalEvents {
  readonly onPhase?: (phase: RemovalPhase) => void;
  /** Called when a request has no record left. */
  readonly onCleared?: (request: RemovalRequest) => void;
}

/** Moves one removal through its phases (docs/internals/adr/0047-ranges-are-removed-in-bulk.md). */
export class Removal {
  readonly #parts: RemovalParts & RemovalEvents;
  readonly #log: LogRemovals;
  readonly #group: RemovalGroup;
  readonly #requests: readonly GroupRequest[];
  /** Each ends the announcement of one request. */
  #announced: readonly (() => void)[] | undefined;

  constructor(
    parts: RemovalParts & RemovalEvents,
    group: RemovalGroup,
    requests: readonly RemovalRequest[],
  ) {
    this.#parts = parts;
    this.#log = parts.store.engine.logUpkeep().removals();
    this.#group = group;
    this.#requests = requests.map((request) => ({ group, ...request }));
  }

  /** Lets the collector discard the records, so call it only when they may go. `run` does so too. */
  announce(): void {
    this.#announced ??= this.#requests.map((request) =>
      this.#log.announce(rangesOf(request), (keys) => discardRecords(this.#parts, request, keys)),
    );
  }

  /**
   * Removes the records and hands their garbage to the collector. Returns how many the scan has
   * removed. After an error the removal is `waiting`, and can run again.
   * @throws KvError KV_NOT_READY when the signal is aborted, KV_STORE_FAILED, or the error from a
   * request's `refuses`
   */
  async run(signal: AbortSignal): Promise<number> {
    const records = await this.runWithoutCollecting(signal);
    this.#parts.onPhase?.('collecting');
    this.#log.collect(this.#group);
    return records;
  }

  /** Like `run`, but the garbage stays `waiting`. A plan clears many ranges, and one collection serves them all. */
  async runWithoutCollecting(signal: AbortSignal): Promise<number> {
    const { onPhase, onCleared } = this.#parts;
    this.announce();
    onPhase?.('removing');
    let records = 0;
    try {
      for (const request of this.#requests) {
        records += await this.#remove(request, signal);
        onCleared?.(request);
      }
    } finally {
      for (const end of this.#announced ?? []) end();
      this.#announced = undefined;
      onPhase?.('waiting');
    }
    return records;
  }

  /**
   * It scans until it finds nothing, so it also removes writes that were in flight. The expiry index
   * entry of an unreadable record stays, because its key is unknown. The sweeper removes it when it is due.
   */
  async #remove(request: GroupRequest, signal: AbortSignal): Promise<number> {
    const parts = this.#parts;
    if (request.isSerial === true) await removePaxosState(parts, request, signal);
    let records = await removeRecords(parts, request, signal);
    await compactRemoved({ engine: parts.store.engine, ...parts }, { records, ...request }, signal);
    for (let found = records; found > 0; records += found)
      found = await removeRecords(parts, request, signal);
    await removeOrphanedEntries(parts, request, signal);
    await this.#log.finish(rangesOf(request));
    return records;
  }
}

function rangesOf({ group, namespace, runs }: GroupRequest): RemovedRanges {
  return { group, namespace, ranges: runs.map((run) => dataOfSlots(namespace, run)) };
}
