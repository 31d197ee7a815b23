import type { OnProgress, Piece, Share, Snapshot } from '../../core/backup/snapshot.js';
import { KvError } from '../../core/errors.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import { RING_SIZE } from '../../core/ring/token.js';
import { formatVersion, type Version } from '../../core/version/version.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';
import { hex32, utf8Encode } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import type { RestoreWriter } from './restore-writer.js';
import { compareKeys, type Comparison } from './restored-keys.js';

/** Where and how the processes of one worker write. */
export interface WritePlan {
  readonly clusterId: string;
  /** The target of each namespace of the snapshot. */
  readonly targets: readonly NamespaceView[];
  readonly version: Version;
  /** The epoch at which the cluster recorded the restore. */
  readonly epoch: number;
  readonly isResumed: boolean;
  /** A complete restore is written again only if the cluster has lost a key. */
  readonly isComplete: boolean;
  /** Distinguishes this run's results from those of earlier runs. */
  readonly runId: string;
}

interface ShareTask extends WritePlan {
  readonly writer: RestoreWriter;
  readonly snapshot: Snapshot;
  readonly onProgress: OnProgress;
  /** With this, progress includes an estimate for the worker's other processes. */
  readonly share?: Share;
}

export type CheckedCounts = Pick<Comparison, 'verified' | 'changed'>;

/**
 * Writes this process's pieces, and finds each of their keys again with a scan. Resolves when the
 * worker's other processes have done so too.
 * @returns the keys that this run sent, and the counts of each namespace
 * @throws KvError
 */
export async function writeShare(
  task: ShareTask,
): Promise<{ readonly written: number; readonly checked: readonly CheckedCounts[] }> {
  const { snapshot, targets, version, runId } = task;
  if (task.isComplete) {
    const found = await snapshot.eachPiece(`repeat-${runId}`, (piece) =>
      comparePiece(task, piece, 'verifying'),
    );
    if (found.flat().every(({ missing }) => missing === undefined))
      return { written: 0, checked: sumOfPieces(targets, found) };
  }
  // A namespace that was dropped and created again has none of the earlier results.
  const ids = hex32(crc32c(utf8Encode(targets.map(({ id }) => id).join())));
  const stage = `write-${formatVersion(version)}-${ids}`;
  const writes = await snapshot.eachPiece(stage, async (piece) => ({
    runId,
    keys: await writePiece(task, piece),
  }));
  await snapshot.streamed?.meet(stage);
  const checks = await snapshot.eachPiece(`check-${stage}`, async (piece) => {
    const found = await comparePiece(task, piece, 'verifying');
    const at = found.findIndex(({ missing }) => missing !== undefined);
    const missing = found[at]?.missing;
    if (missing === undefined) return found.map(({ verified, changed }) => ({ verified, changed }));
    await snapshot.forget(stage, piece);
    throw new KvError(
      'KV_STORE_FAILED',
      `key ${quoteBytes(missing)} was written to ${targets[at]!.name}, but the cluster no longer has it`,
      { hints: ['kv status'] },
    );
  });
  return {
    written: writes.reduce((total, one) => total + (one.runId === runId ? one.keys : 0), 0),
    checked: sumOfPieces(targets, checks),
  };
}

function sumOfPieces(
  targets: WritePlan['targets'],
  pieces: readonly (readonly CheckedCounts[])[],
): readonly CheckedCounts[] {
  const sum = (at: number, count: keyof CheckedCounts): number =>
    pieces.reduce((total, piece) => total + piece[at]![count], 0);
  return targets.map((_, at) => ({ verified: sum(at, 'verified'), changed: sum(at, 'changed') }));
}

async function writePiece(task: ShareTask, piece: Piece): Promise<number> {
  const { writer, snapshot, clusterId, targets, version, epoch, isResumed, onProgress } = task;
  const found = isResumed && !snapshot.streamed ? await comparePiece(task, piece, 'resuming') : [];
  const totalBytes = ownBytes(snapshot);
  let done = piece.keysBefore;
  let doneBytes = piece.bytesBefore;
  let written = 0;
  const abreast = piecesAbreast(piece, task.share);
  const onKeys = (count: number, sizeBytes: number): void => {
    written += count;
    // A streamed piece has only about as many keys as its range, which may be empty.
    done = Math.min(done + count * abreast, ownKeys(snapshot));
    doneBytes += sizeBytes * abreast;
    // Keys differ in size, so the total is projected from their bytes.
    if (count > 0 && done > 0)
      onProgress('writing', done, done / Math.min(1, doneBytes / totalBytes));
  };
  const sources = snapshot.streamed ? [snapshot.streamed] : snapshot.namespaces;
  const namespaceIds = new Map(
    snapshot.namespaces.map(({ namespace }, at) => [namespace.id, targets[at]!.id]),
  );
  for (const [at, { read }] of sources.entries()) {
    // The last keys of the earlier run may lack replicas or siblings.
    const skip = Math.max(0, (found[at]?.reached ?? 0) - writer.windowKeys);
    done += skip * abreast;
    await writer.write({
      clusterId,
      namespaceIds,
      version,
      epoch,
      keys: read(piece),
      skip,
      onKeys,
    });
  }
  for (const [at, { ids }] of snapshot.namespaces.entries())
    await writer.writeIds({ clusterId, namespaceId: targets[at]!.id, version, epoch }, ids(piece));
  return written;
}

/** Counts the pieces that a worker's processes work on together with this one, at about its pace. */
function piecesAbreast({ fromToken, toToken }: Piece, share: Share | undefined): number {
  if (share === undefined || share.jobs === 1) return 1;
  const endToken = (RING_SIZE * share.worker) / share.workers;
  return Math.min(share.jobs, Math.round((endToken - fromToken) / (toToken - fromToken)));
}

function comparePiece(
  { writer, snapshot, clusterId, targets, version, onProgress, share }: ShareTask,
  piece: Piece,
  step: 'resuming' | 'verifying',
): Promise<readonly Comparison[]> {
  const total = ownKeys(snapshot);
  const abreast = piecesAbreast(piece, share);
  return writer.retrying(async (client, signal) => {
    let done = piece.keysBefore;
    const onKey = (): void => onProgress(step, Math.min(total, (done += abreast)), total);
    const found: Comparison[] = [];
    for (const [at, { read }] of snapshot.namespaces.entries()) {
      const target = { client, namespace: targets[at]!, signal };
      found.push(
        await compareKeys(target, { clusterId, piece, keys: read(piece), version, onKey }),
      );
    }
    return found;
  });
}

/** Returns the number of keys in this worker's share. */
export function ownKeys({ namespaces }: Snapshot): number {
  return namespaces.reduce((sum, { own }) => sum + own.keys, 0);
}

export function ownBytes({ namespaces }: Snapshot): number {
  return namespaces.reduce((sum, { own }) => sum + own.sizeBytes, 0);
}
