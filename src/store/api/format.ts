/** The store's folders, keys, frames and segments. It loads neither the writer nor LevelDB. */

export {
  checkFormat,
  COMPRESSED_FORMAT_NUMBER,
  DATA_FORMAT_NUMBER,
  LOG_FOLDER,
  SHARD_FOLDER,
} from '../format.js';
export { slotIdOf } from '../hash-tree/tree-keys.js';
export {
  expiryKey,
  readTombstoneKey,
  stampValue,
  TOMBSTONE_ENTRIES,
  tombstoneKey,
} from '../indexes/index-keys.js';
export { isExpiredValue, valueExpiresAtMs } from '../indexes/record-indexes.js';
export { decodeLeadMark, LEAD_MARK_MS, type LeadMark } from '../lead-mark.js';
export { plainValue } from '../log/compression.js';
export {
  decodeFrame,
  DirectoryCursor,
  FRAME_HEADER,
  frameEntries,
  isShared,
  readFrameHeader,
  type Frame,
  type FrameOperation,
  type Origin,
} from '../log/frame.js';
export {
  decodeIndexEntry,
  encodeIndexEntry,
  HEAD_BYTES,
  headOf,
  type Place,
} from '../log/index-entry.js';
export { LOG_LIMITS, type LogLimits } from '../log/log-limits.js';
export { decodeSegments, isOwnKey, SEGMENTS_KEY, WHOLE_KEY } from '../log/own-keys.js';
export { Progress, type ProgressEnv } from '../log/rebuild/progress.js';
export { isDataKey, isRecordKey, isWholeValue } from '../log/record-keys.js';
export { SegmentReader } from '../log/segment-reader.js';
export type { SegmentTable } from '../log/segment-table.js';
export {
  decodeSegmentHeader,
  keyFileName,
  SEGMENT_HEADER,
  segmentName,
  type SegmentId,
} from '../log/segment.js';
export { sealRuns, unsealRuns } from '../sealed-runs.js';
export { STORE_OPTIONS } from '../store-options.js';
export {
  CEILING_KEY,
  clearedSlotsKey,
  LEAD_KEY,
  LOSS_KEY,
  namespaceOfKey,
  readWatermarkKey,
  numberOfRepairJob,
  PLAN_PROGRESS_KEY,
  REPAIR_JOBS,
  REPAIR_TIMES,
  repairJobKey,
  repairTimesKey,
  seal,
  sealU48,
  unseal,
  unsealU48,
  watermarkKey,
  WATERMARKS,
} from '../system-keys.js';
export type { TombstoneKind } from '../tombstone-kinds.js';
