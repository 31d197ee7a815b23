import type { KvClient, ReadOptions } from '../../client/client.js';
import type { ScanEntry } from '../../client/scan-entry.js';
import { SIBLING_BITS } from '../../core/backup/restore-calls.js';
import type { Piece, SnapshotKey } from '../../core/backup/snapshot.js';
import { RING_SIZE, slotOf, tokenOf } from '../../core/ring/token.js';
import {
  decodeCursor,
  encodeCursor,
  filterChecksum,
  scopeChecksum,
} from '../../core/scan/scan-cursor.js';
import { compareStamps, type Version } from '../../core/version/version.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';
import { compareBytes, utf8Encode } from '../../stdx/bytes.js';
import { hash64 } from '../../stdx/hash64.js';

export type Writer = Pick<Version, 'writerHi' | 'writerLo'>;

const WRITER_HASH_KEY = { hi: 0x72657374, lo: 0x6f726564 };
/** A restore writes in scan order, so its keys are among the first. */
const PROBED_KEYS = 5_000;
/** Generous, because the cluster is busy with the restore. */
const READ_MS = 30_000;

/**
 * Derives the writer id of a restore from what it restores. The keys themselves then show which
 * restore wrote them and when it began, so it can resume from any machine without a state file.
 */
export function writerOf(identity: readonly (string | number)[]): Writer {
  const { hi, lo } = hash64(utf8Encode(JSON.stringify(identity)), WRITER_HASH_KEY);
  return { writerHi: hi >>> 0, writerLo: (lo >>> SIBLING_BITS) * 2 ** SIBLING_BITS };
}

function isBy(writer: Writer, { writerHi, writerLo }: Version): boolean {
  return (
    writerHi === writer.writerHi && writerLo >>> SIBLING_BITS === writer.writerLo >>> SIBLING_BITS
  );
}

/** A namespace in the cluster that is being restored. */
export interface Target {
  readonly client: KvClient;
  readonly namespace: NamespaceView;
  readonly signal: AbortSignal;
}

function readOptions({ namespace: { name, mode }, signal }: Target): ReadOptions {
  return {
    namespace: name,
    level: mode === 'serial' ? 'serial' : 'quorum',
    timeoutMs: READ_MS,
    signal,
  };
}

/** Returns the version that an earlier run of this restore used, or what the namespace holds. */
export async function probe(
  target: Target,
  writer: Writer,
): Promise<Version | 'empty' | 'occupied'> {
  let found: 'empty' | 'occupied' = 'empty';
  for await (const { version } of target.client.scan({
    keysOnly: true,
    limit: PROBED_KEYS,
    ...readOptions(target),
    // A refusal should not keep the operator waiting.
    timeoutMs: undefined,
  })) {
    if (isBy(writer, version)) return { ms: version.ms, logical: version.logical, ...writer };
    found = 'occupied';
  }
  return found;
}

/** How the keys of a backup appear in the cluster, up to the first one that is missing. */
export interface Comparison {
  /** Keys that hold the restored value. */
  verified: number;
  /** Keys that were written, were deleted or expired after the restore began. */
  changed: number;
  /** The position after the last verified key. */
  reached: number;
  missing: Uint8Array | undefined;
}

interface Expectation {
  readonly clusterId: string;
  readonly piece: Piece;
  readonly keys: AsyncIterable<SnapshotKey>;
  readonly version: Version;
  readonly onKey: () => void;
}

/** Walks a piece of the backup and a scan of the cluster side by side. */
export async function compareKeys(
  target: Target,
  { keys, version, onKey, ...range }: Expectation,
): Promise<Comparison> {
  const result: Comparison = { verified: 0, changed: 0, reached: 0, missing: undefined };
  const entries = scanPiece(target, range);
  let next: IteratorResult<ScanEntry> | undefined;
  for await (const expected of keys) {
    next ??= await entries.next();
    while (next.done !== true && compareToExpected(next.value.key, expected) < 0)
      next = await entries.next();
    // A key that has expired or was deleted still has its version.
    const isListed = next.done !== true && compareToExpected(next.value.key, expected) === 0;
    const { version: held } =
      isListed && next.done !== true
        ? next.value
        : await target.client.exists(expected.key, readOptions(target));
    if (held === undefined || (!isListed && compareStamps(held, version) < 0))
      return { ...result, missing: expected.key };
    if (isListed && isBy(version, held)) {
      result.verified += 1;
      result.reached = result.verified + result.changed;
    } else result.changed += 1;
    onKey();
  }
  return result;
}

/** Yields the keys from the piece's first token, and stops with the page that passes its last. */
async function* scanPiece(
  target: Target,
  { clusterId, piece }: Pick<Expectation, 'clusterId' | 'piece'>,
): AsyncGenerator<ScanEntry, void, undefined> {
  const none = new Uint8Array(0);
  const start = encodeCursor({
    scope: scopeChecksum(clusterId, target.namespace.id),
    filter: filterChecksum({ prefix: none, tag: none, from: none, to: none }),
    startedMs: 0,
    spanSlots: slotOf(Math.min(piece.toToken, RING_SIZE - 1)) - slotOf(piece.fromToken) + 1,
    token: piece.fromToken,
    key: none,
  });
  const scan = target.client.scan({ keysOnly: true, cursor: start, ...readOptions(target) });
  for await (const { entries, cursor } of scan.pages()) {
    yield* entries;
    if (cursor !== undefined && decodeCursor(cursor).token >= piece.toToken) return;
  }
}

function compareToExpected(key: Uint8Array, expected: SnapshotKey): number {
  return tokenOf(key) - expected.token || compareBytes(key, expected.key);
}
