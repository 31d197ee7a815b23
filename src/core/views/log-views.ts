import { formatSize } from '../../stdx/size.js';
import { midSentence } from '../../stdx/wording.js';

const NOTABLE_SERIAL_SHARE = 0.1;

/** Record log statistics. Counters start when the log is opened. */
export interface LogFigures {
  readonly segments: number;
  readonly bytes: number;
  /** Live bytes; the rest is garbage. */
  readonly neededBytes: number;
  /** How much more the live records would take uncompressed. Absent until compression is used. */
  readonly savedBytes?: number | undefined;
  /**
   * The space of the receipts and other Paxos state of serial namespaces, in the log and the index.
   * Absent if there is none.
   */
  readonly serialBytes?: number | undefined;
  /** The size of the index's tables. Absent if the node does not report it. */
  readonly tableBytes?: number | undefined;
  /** Bytes written, including moved records. */
  readonly writtenBytes: number;
  /** Key and value bytes written to the index for those records. */
  readonly indexedBytes: number;
  /** Bytes rewritten so that their segments could be deleted. */
  readonly movedBytes: number;
  readonly freedSegments: number;
  readonly freedBytes: number;
  /**
   * Segments that cannot be deleted, because they hold unreadable records or the index disagrees
   * with the counts.
   */
  readonly stuckSegments: number;
  readonly stuckBytes: number;
  /** Undefined once all values are in the log, so that the index can be rebuilt from it. */
  readonly migration?: MigrationFigures | undefined;
  /** Why the index was rebuilt from the log on open. A rebuild loses no data. */
  readonly rebuilt?: string | undefined;
}

/** Progress of migrating an older store's values into the record log. */
export interface MigrationFigures {
  /** Approximate table bytes left to scan. */
  readonly leftBytes: number;
  /** What blocks the migration, worded to follow "waiting for". Empty while it runs. */
  readonly waitsFor: string;
}

/** Returns `serialBytes` if they help to explain a full disk. `LOAD` omits them, and deletes do not free them. */
export function notableSerialBytes({
  serialBytes = 0,
  neededBytes,
}: LogFigures): number | undefined {
  return serialBytes > NOTABLE_SERIAL_SHARE * neededBytes ? serialBytes : undefined;
}

/** Names the space of `serialBytes`, and says when it comes back. */
export function receiptsText(serialBytes: number): string {
  return `about ${formatSize(serialBytes)} of receipts of serial writes, which stay for a day if a write has an id`;
}

/** Describes stuck segments and what to do. The text follows a node name. */
export function stuckText({
  stuckSegments,
  stuckBytes,
}: Pick<LogFigures, 'stuckSegments' | 'stuckBytes'>): string {
  const segments = stuckSegments === 1 ? '1 segment' : `${stuckSegments} segments`;
  return `cannot free ${segments} of its log (${formatSize(stuckBytes)}) because of damage: check its disk, and replace it if this recurs`;
}

/** Describes migration progress. The text follows a node name. */
export function migrationText({ leftBytes, waitsFor }: MigrationFigures): string {
  const left = `about ${formatSize(leftBytes)} left`;
  const waits = waitsFor === '' ? '' : `; waiting for ${waitsFor}`;
  return `is migrating older values into its record log: ${left}${waits}`;
}

/** Describes an index rebuild. The text follows a node name or "this node". */
export function rebuiltText(why: string): string {
  return `rebuilt its index from the record log: check the disk (${midSentence(why)})`;
}

/** The part of the log that was overwritten, deleted or removed. */
export function garbageShareOf({ bytes, neededBytes }: LogFigures): number {
  return bytes === 0 ? 0 : Math.max(0, bytes - neededBytes) / bytes;
}
