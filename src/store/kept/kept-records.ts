import { namespaceOfData, tokenOfData } from '../../core/version/data-key.js';
import type { RecordHead, StoredRecord } from '../../core/version/record.js';
import { compareVersions } from '../../core/version/version.js';
import type { BatchOperation } from '../../env/storage.js';

/** Holds the replaced records that one snapshot may need. */
export interface Keeper {
  readonly namespace: number;
  /** Undefined for all keys of the namespace. */
  readonly tokens: ReadonlySet<number> | undefined;
  /** The last version time that the snapshot shows. Infinite until it is chosen. */
  readonly cutMs: number;
  /** Returns what the batch that replaces the record must write too. */
  keep(dataKey: Uint8Array, record: StoredRecord | 'corrupt'): BatchOperation | undefined;
}

/** Passes the records that the writer drops to the open snapshots. See node/serial/SNAPSHOTS.md. */
export class KeptRecords {
  readonly keepers = new Set<Keeper>();
  /** The highest version time that has reached the writer. The node's clock merges it only later. */
  highestMs = 0;

  note({ version }: RecordHead): void {
    if (version.ms > this.highestMs) this.highestMs = version.ms;
  }

  /** Whether a change of the key must read the whole stored record, of which `head` may be known. */
  needsValue(dataKey: Uint8Array, head: RecordHead | undefined): boolean {
    for (const keeper of this.keepers)
      if (covers(keeper, dataKey) && (head?.version.ms ?? 0) <= keeper.cutMs) return true;
    return false;
  }

  /** Offers a record that has lost to `winner`, or was removed. Returns the operations to write. */
  offer(
    dataKey: Uint8Array,
    loser: StoredRecord | 'corrupt',
    winner: RecordHead | undefined,
  ): readonly BatchOperation[] {
    const operations: BatchOperation[] = [];
    for (const keeper of this.keepers) {
      if (!covers(keeper, dataKey) || !isNeeded(keeper, loser, winner)) continue;
      const operation = keeper.keep(dataKey, loser);
      if (operation !== undefined) operations.push(operation);
    }
    return operations;
  }
}

function covers({ namespace, tokens }: Keeper, dataKey: Uint8Array): boolean {
  return namespace === namespaceOfData(dataKey) && tokens?.has(tokenOfData(dataKey)) !== false;
}

/** A sweep's tombstone has the version of its value, which may be live at the snapshot's time. */
function isNeeded(
  { cutMs }: Keeper,
  loser: RecordHead | 'corrupt',
  winner: RecordHead | undefined,
): boolean {
  if (loser === 'corrupt' || cutMs === Infinity) return true;
  if (loser.version.ms > cutMs) return false;
  if (winner === undefined || winner.version.ms > cutMs) return true;
  return compareVersions(winner.version, loser.version) === 0;
}
