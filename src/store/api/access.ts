/** Reads and writes an open store. */

export {
  checkCopy,
  checkServed,
  keyAfter,
  readCopy,
  swapCopy,
  takeEntries,
  takeHeads,
  writeSystemKeys,
  writeWithRetry,
  type BackgroundStore,
} from '../background-store.js';
export { endWhenCutOff } from '../clear/cut-off.js';
export { Removal, type RemovalEvents, type RemovalPhase } from '../clear/removal.js';
export type { RemovalParts, RemovalRequest, RemovalStore } from '../clear/remove-data.js';
export type { CorruptRecords } from '../corrupt-records.js';
export { dataBound, dataOfSlots } from '../data-range.js';
export { DiskReserve, type SpaceUse } from '../disk-reserve.js';
export { ExpiryClock } from '../expiry-clock.js';
export type { NoteLog, NoteRules } from '../feed/note-log.js';
export type { HashTree } from '../hash-tree/hash-tree.js';
export type { HashedHead } from '../hash-tree/range-scan.js';
export type { SlotState } from '../hash-tree/slot-check.js';
export { DurableHlc } from '../hlc-service.js';
export { keptBefore, keptName } from '../kept/kept-format.js';
export { clearKept, PastRecords } from '../kept/past-records.js';
export type { KeyCounts } from '../key-counts.js';
export type { DroppedFrames } from '../loss/dropped-frames.js';
export type {
  ApplyOutcome,
  CheckedRecord,
  DecidedRecord,
  Mutation,
  ReadOutcome,
  RecordQuery,
  Swap,
  SystemWrite,
  Update,
} from '../mutation.js';
export type { PurgeWatermarks } from '../purge-watermarks.js';
export type { ReadCost, ReadLimit } from '../read-limit.js';
export { decodeHead, type Raw } from '../read-many.js';
export { DotAssignment, MERGE_ADVICE, SIBLING_LIMITS } from '../siblings/set-changes.js';
export type { ShardSiblings } from '../siblings/shard-siblings.js';
export { garbled, newerFormat } from '../store-refusals.js';
export type { Store, StoreEngine } from '../store.js';
export { countTombstones, type TombstoneCount } from '../tombstones/count-tombstones.js';
export { purgeTombstones } from '../tombstones/purge-tombstones.js';
