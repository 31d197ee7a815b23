import { KvError } from '../../core/errors.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import {
  count,
  counts,
  JsonReader,
  listOf,
  objectOf,
  oneOf,
  orUndefined,
  text,
  type Read,
} from '../../core/metadata/json-reader.js';
import {
  REPAIR_JOB_STATES,
  type RepairJobState,
  type RepairScope,
} from '../../core/repair/repair-views.js';
import { fromHex, utf8Encode } from '../../stdx/bytes.js';
import type { RangeRepairResult } from './range-result.js';
import { keptCursor, type RepairCursor } from './repair-cursor.js';

/** Ranges processed, and how many of them differed, lacked an owner, or failed. */
interface RepairCounts {
  readonly done: number;
  readonly repaired: number;
  readonly partial: number;
  readonly failed: number;
}

/** A repair job, as persisted by the node that drives it. */
export interface RepairJobRecord {
  readonly id: string;
  readonly scope: RepairScope;
  readonly state: RepairJobState;
  readonly startedAtMs: number;
  /** Total running time across restarts. */
  readonly tookMs: number;
  readonly ranges: number;
  readonly counts: RepairCounts;
  /** Slots that differed, records and bytes transferred, and deleted records removed. */
  readonly moves: RangeRepairResult;
  readonly problem: string;
  /** Names of the owners that were unavailable. */
  readonly away: readonly string[];
  /** Number of times the job resumed after a restart. */
  readonly restarts: number;
  readonly resumedAtMs: number | undefined;
  /** Consecutive restarts with no progress. */
  readonly idleRestarts: number;
  readonly cursor: RepairCursor;
}

const FORMAT = 1;
const MAX_TEXT_LENGTH = 1000;
/** Maximum length of a hex-encoded key. */
const MAX_KEY_TEXT_LENGTH = 128 * 1024;

/** Encodes a repair job as canonical JSON. */
export function encodeRepairJob(job: RepairJobRecord): Uint8Array {
  const { scope, startedAtMs, tookMs, resumedAtMs, problem, cursor } = job;
  const { key } = scope;
  const kept = {
    ...job,
    scope: { ...scope, key: key?.toHex() },
    startedAtMs: Math.floor(startedAtMs),
    tookMs: Math.floor(tookMs),
    resumedAtMs: resumedAtMs === undefined ? undefined : Math.floor(resumedAtMs),
    problem: problem.slice(0, MAX_TEXT_LENGTH),
    cursor: keptCursor(cursor),
  };
  return utf8Encode(canonicalJson({ format: FORMAT, job: kept }));
}

/** Decodes a repair job. @throws KvError KV_FORMAT_UNKNOWN */
export function decodeRepairJob(bytes: Uint8Array): RepairJobRecord {
  const reader = JsonReader.parse(bytes, 'repair');
  const format = reader.field('format').count();
  if (format !== FORMAT)
    throw new KvError(
      'KV_FORMAT_UNKNOWN',
      `the repair job has format ${format}, but this version of kv supports ${FORMAT}`,
    );
  return reader.object({ format: count, job: readJob }).job;
}

const readJob: Read<RepairJobRecord> = objectOf({
  id: text,
  scope: objectOf({
    node: orUndefined(text),
    range: orUndefined(objectOf({ start: count, end: count })),
    key: orUndefined((hex) => fromHex(hex.text(MAX_KEY_TEXT_LENGTH))),
    namespace: orUndefined(text),
  }),
  state: oneOf(REPAIR_JOB_STATES),
  startedAtMs: count,
  tookMs: count,
  ranges: count,
  counts: objectOf({ done: count, repaired: count, partial: count, failed: count }),
  moves: objectOf({ differing: count, sent: count, sentBytes: count, dropped: count }),
  problem: text,
  away: listOf(text),
  restarts: count,
  resumedAtMs: orUndefined(count),
  idleRestarts: count,
  cursor: objectOf({ plan: text, next: count, again: counts }),
});
