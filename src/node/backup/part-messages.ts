import { checkBackupSpec, readBackupSpec, type BackupSpec } from '../../core/backup/backup-spec.js';
import type { PartProgress } from '../../core/backup/backup-views.js';
import { readPartHistory, type PartHistory } from '../../core/backup/history.js';
import { isBackupId, readAbsentNodes, type AbsentNode } from '../../core/backup/manifest.js';
import { badUsage, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import {
  count,
  counts,
  flag,
  JsonReader,
  listOf,
  objectOf,
  oneOf,
  orUndefined,
  text,
} from '../../core/metadata/json-reader.js';
import type { Retention } from '../../env/backup-files.js';
import { utf8Encode } from '../../stdx/bytes.js';
import type { BarrierState, Cut } from '../serial/cut-barrier.js';

/** Steps travel between nodes as admin calls with this method name. */
export const PART_METHOD = 'BackupPart';

/** The node that drives a backup. Each takeover raises the term, and a part follows the highest. */
export interface DriverTerm {
  readonly driver: NodeId;
  readonly term: number;
}

/** Whether `a` has replaced `b`. */
export function isLaterTerm(a: DriverTerm, b: DriverTerm): boolean {
  return a.term === b.term ? a.driver < b.driver : a.term > b.term;
}

/** One step of a node's part in a backup. A `poll` without a `lead` only asks for the state. */
export type PartRequest = { readonly id: string; readonly lead?: DriverTerm | undefined } &
  /** With `isCut`, the node keeps the values that are replaced from now until its seal. */
  (
    | {
        readonly step: 'prepare';
        readonly driver: NodeId;
        readonly order: BackupSpec;
        readonly isCut?: boolean | undefined;
      }
    | ({ readonly step: 'cut' } & Cut)
    /** A higher `round` replaces the earlier seal. */
    | {
        readonly step: 'seal';
        readonly placementEpoch: number;
        readonly round?: number | undefined;
      }
    /** `outline` is an encoded manifest without segments. It has no members if the node has that epoch. */
    | { readonly step: 'store'; readonly outline: string }
    | { readonly step: 'poll' | 'abort' }
    /** `absent` includes the nodes that were left out after the outline was sent. */
    | { readonly step: 'commit'; readonly absent: readonly AbsentNode[] }
    /** `keptFromMs` is the highest that any node replied, for each directory of the order. */
    | {
        readonly step: 'prune';
        readonly retention: Retention;
        readonly keptFromMs?: readonly number[] | undefined;
      }
  );

/** The state of a node's part, which is the reply to every step. */
export interface PartReply extends PartProgress {
  /** Why the node's log cannot be backed up, worded to follow its name. */
  readonly unfit?: string | undefined;
  readonly sealedAtMs: number;
  readonly segments: number;
  readonly bytes: number;
  readonly history?: PartHistory | undefined;
  readonly isStored: boolean;
  /** Set by pruning: for each directory, the time before which backups have expired. */
  readonly keptFromMs?: readonly number[] | undefined;
  /** Absent if the node has no part. */
  readonly state?: PartState | undefined;
}

const STAGES = ['prepared', 'loading', 'storing', 'committed'] as const;

export interface PartState {
  /** A part is `prepared` until it has the outline, and `loading` its manifest after a restart. */
  readonly stage: (typeof STAGES)[number];
  readonly lead: DriverTerm;
  /** Whether the driver is up and has recently sent a step. */
  readonly isLed: boolean;
  /** Whether a step is still running. */
  readonly isWorking: boolean;
  /**
   * Counts the part's reads and writes, so that the driver can tell a slow node from a hung one.
   */
  readonly ticks: number;
  /** The epoch of the metadata that the node had when it sealed. */
  readonly epoch: number;
  /** The nodes that the committed manifest leaves out. */
  readonly absent: readonly AbsentNode[];
  /** The node's hybrid clock at the step `prepare`. */
  readonly clockMs?: number | undefined;
  /** Present from the step `cut` until the part is stored. */
  readonly barrier?: BarrierState | undefined;
}

export const NOTHING_YET: PartReply = {
  sealedAtMs: 0,
  segments: 0,
  bytes: 0,
  linkedBytes: 0,
  copiedBytes: 0,
  reusedBytes: 0,
  isStored: false,
};

const STEPS = ['prepare', 'cut', 'seal', 'store', 'poll', 'commit', 'abort', 'prune'] as const;

export function encodePartMessage(message: PartRequest | PartReply): Uint8Array {
  return utf8Encode(canonicalJson(message));
}

/** @throws KvError KV_FORMAT_UNKNOWN, KV_USAGE */
export function decodePartRequest(bytes: Uint8Array): PartRequest {
  const reader = JsonReader.parse(bytes, 'backup step');
  const id = reader.field('id').text();
  if (!isBackupId(id)) throw badUsage(`${JSON.stringify(id)} is not a backup id`);
  return { lead: reader.field('lead').optional(readDriverTerm), ...readStep(reader, id) };
}

function readStep(reader: JsonReader, id: string): PartRequest {
  const step = reader.field('step').oneOf(STEPS);
  switch (step) {
    case 'prepare': {
      const spec = readBackupSpec(reader.field('order'));
      checkBackupSpec(spec);
      return { id, step, order: spec, ...reader.pick({ driver: text, isCut: orUndefined(flag) }) };
    }
    case 'cut': {
      const namespaces = listOf(objectOf({ id: count, name: text }));
      return { id, step, ...reader.pick({ cutMs: count, namespaces }) };
    }
    case 'seal':
      return { id, step, ...reader.pick({ placementEpoch: count, round: orUndefined(count) }) };
    case 'store':
      return { id, step, outline: reader.field('outline').text(LIMITS.peerReceiveBytes) };
    case 'prune': {
      const retention = objectOf({ keep: count, kept: listOf(text), sinceMs: orUndefined(count) });
      return { id, step, ...reader.pick({ retention, keptFromMs: orUndefined(counts) }) };
    }
    case 'commit':
      return { id, step, absent: readAbsentNodes(reader.field('absent')) };
    case 'poll':
    case 'abort':
      return { id, step };
  }
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function decodePartReply(bytes: Uint8Array): PartReply {
  return readPartReply(JsonReader.parse(bytes, 'backup reply'));
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function readPartReply(reader: JsonReader): PartReply {
  return reader.pick({
    unfit: orUndefined(text),
    sealedAtMs: count,
    segments: count,
    bytes: count,
    linkedBytes: count,
    copiedBytes: count,
    reusedBytes: count,
    history: orUndefined(readPartHistory),
    isStored: flag,
    keptFromMs: orUndefined(counts),
    state: orUndefined(readState),
  });
}

function readState(reader: JsonReader): PartState {
  return reader.pick({
    stage: oneOf(STAGES),
    lead: readDriverTerm,
    isLed: flag,
    isWorking: flag,
    ticks: count,
    epoch: count,
    absent: readAbsentNodes,
    clockMs: orUndefined(count),
    barrier: orUndefined((one) => one.pick({ isPassed: flag, changes: count, obstacle: text })),
  });
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function readDriverTerm(reader: JsonReader): DriverTerm {
  return reader.pick({ driver: text, term: count });
}

/** Whether the step did not reach the node's backup code, or its reply was lost. */
export function isSilence(error: unknown): boolean {
  const codes = [
    'KV_UNREACHABLE',
    'KV_ANSWER_LOST',
    'KV_NOT_READY',
    'KV_READ_TIMEOUT',
    'KV_OVERLOADED',
  ];
  return error instanceof KvError && codes.includes(error.code);
}

/** Whether the node replied that it no longer has its part. */
export function isLoss(error: unknown): boolean {
  return error instanceof KvError && error.code === 'KV_UNAVAILABLE';
}
