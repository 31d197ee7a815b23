import { KvError } from '../../core/errors.js';
import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Frame } from '../store/log/frame.js';
import { SegmentReader } from '../store/log/segment-reader.js';
import { SEGMENT_HEADER, type SegmentId } from '../store/log/segment.js';

/** A sealed log segment in a backup. */
export interface BackupSegment extends SegmentId {
  readonly bytes: number;
  /** Names the file in messages. */
  readonly path: string;
  /** Reads exactly `length` bytes. @throws KvError */
  readonly read: (position: number, length: number) => Promise<Uint8Array>;
}

/** One node's part of a backup. */
export interface BackupLog {
  readonly nodeId: NodeId;
  readonly name: string;
  /** In ascending order. */
  readonly segments: readonly BackupSegment[];
}

/** What a restore needs to know about a backup, however it is stored. */
export interface BackupLogs {
  readonly id: string;
  /** Every write that was acknowledged before this time is in the logs. */
  readonly upToMs: number;
  readonly metadata: ClusterMetadata;
  readonly logs: readonly BackupLog[];
}

/** Builds the error for a file that makes a node's whole part unusable: it may hide removals. */
export function damagedPart(node: string, problem: string): KvError {
  return new KvError(
    'KV_BACKUP_DAMAGED',
    `${problem}: replace the file, or restore from the other replicas with --without ${node}`,
  );
}

/** Yields a segment's frames, with a reader for their values. @throws KvError KV_BACKUP_DAMAGED */
export async function* framesOf(
  node: string,
  segment: BackupSegment,
): AsyncGenerator<{ readonly frame: Frame; readonly reader: SegmentReader }, void, undefined> {
  const { bytes, path, read } = segment;
  const reader = new SegmentReader({ read: (_name, at, length) => read(at, length) }, segment, {
    bytes,
    skipsBadBlocks: false,
  });
  for (let position = SEGMENT_HEADER; position < bytes;) {
    const frame = await reader.frameAt(position);
    if (frame === undefined || frame.end > bytes)
      throw damagedPart(node, `${path} is damaged at byte ${position}`);
    yield { frame, reader };
    position = frame.end;
  }
}
