import { KvError } from '../core/errors.js';
import type { ClusterMetadata, NodeId } from '../core/metadata/cluster-metadata.js';
import { SEGMENT_HEADER, SegmentReader, type Frame, type SegmentId } from '../store/api/format.js';

const WINDOW_BYTES = 4 * 1024 * 1024;

/** A sealed log segment in a backup. */
export interface SegmentName extends SegmentId {
  readonly bytes: number;
}

/** One node's part of a backup. */
export interface BackupLog {
  readonly nodeId: NodeId;
  readonly name: string;
  /** The number and the size of its segments. */
  readonly count: number;
  readonly bytes: number;
  /**
   * Lists them in ascending order, on request with those that serve only earlier moments. The lists
   * of all nodes do not fit in memory. @throws KvError
   */
  readonly segments: (withHistory?: boolean) => Promise<readonly SegmentName[]>;
  /** Names the file of any segment of this node, for messages. */
  readonly pathOf: (segment: SegmentName) => string;
  /** Reads exactly `length` bytes of it. @throws KvError */
  readonly read: (segment: SegmentName, position: number, length: number) => Promise<Uint8Array>;
  /** Like `read`, but fills and returns `bytes`. Only plain files have it. */
  readonly readInto?:
    | ((segment: SegmentName, position: number, bytes: Uint8Array) => Promise<Uint8Array>)
    | undefined;
  /** Finds missing and truncated files without reading them. @throws KvError */
  readonly checkSizes: (segments: readonly SegmentName[]) => Promise<void>;
}

/** What a restore needs to know about a backup, however it is stored. */
export interface BackupLogs {
  readonly id: string;
  /** Every write that was acknowledged before this time is in the logs. */
  readonly upToMs: number;
  /** The last version time of the serial namespaces. Without it, each partition's votes decide. */
  readonly cutMs?: number | undefined;
  readonly metadata: ClusterMetadata;
  readonly logs: readonly BackupLog[];
  /** Whether segments are cheap to read only from front to back, one at a time. */
  readonly isStreamed?: boolean;
}

/** Builds the error for a file that makes a node's whole part unusable: it may hide removals. */
export function damagedPart(node: string, problem: string): KvError {
  return new PartDamage(node, problem);
}

export class PartDamage extends KvError {
  /** The message without its advice. */
  readonly problem: string;

  constructor(node: string, problem: string) {
    super(
      'KV_BACKUP_DAMAGED',
      `${problem}: replace the file, or restore from the other replicas with --without ${node}`,
    );
    this.problem = problem;
  }
}

export function isDamage(error: unknown): error is KvError {
  return error instanceof KvError && error.code === 'KV_BACKUP_DAMAGED';
}

/** Yields a segment's frames, with a reader for their values. @throws KvError KV_BACKUP_DAMAGED */
export async function* framesOf(
  log: BackupLog,
  segment: SegmentName,
): AsyncGenerator<{ readonly frame: Frame; readonly reader: SegmentReader }, void, undefined> {
  const { bytes } = segment;
  const reader = new SegmentReader(
    { read: (_name, at, length) => log.read(segment, at, length) },
    segment,
    { bytes, skipsBadBlocks: false, windowBytes: WINDOW_BYTES },
  );
  for (let position = SEGMENT_HEADER; position < bytes;) {
    const frame = await reader.frameAt(position);
    if (frame === undefined || frame.end > bytes)
      throw damagedPart(log.name, `${log.pathOf(segment)} is damaged at byte ${position}`);
    yield { frame, reader };
    position = frame.end;
  }
}
