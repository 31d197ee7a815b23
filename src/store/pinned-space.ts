import type { NodeId } from '../core/metadata/cluster-metadata.js';
import { PINNED_KINDS, pinnedBytes, type PinnedSpace } from '../core/views/pinned-views.js';
import type { NodeEnv } from '../env/env.js';
import type { MeasurePinnedFiles } from '../env/pinned-files.js';
import type { RecordStorage } from '../env/storage.js';

/** The average rate of measuring, however many files the backups have. */
const FILES_PER_SECOND = 100;
const AFTER_ERROR_MS = 600_000;
/** Smaller backup directories than this many share one entry, which bounds a node's report. */
const DIRS_NAMED = 4;

interface PinnedSpaceParts {
  readonly env: Pick<NodeEnv, 'clock' | 'log' | 'metrics'>;
  readonly nodeId: NodeId;
  readonly name: string;
  readonly engine: Pick<RecordStorage, 'logUpkeep'>;
  readonly measure: MeasurePinnedFiles | undefined;
  readonly hintBytes: () => number;
}

/** Keeps the figures of the space that a node holds besides its records. */
export class PinnedSpaceWatch {
  readonly #parts: PinnedSpaceParts;
  #files: readonly PinnedSpace[] = [];
  #dueMs = -Infinity;

  constructor(parts: PinnedSpaceParts) {
    const { metrics } = parts.env;
    this.#parts = parts;
    metrics.gaugesFrom(
      {
        name: 'kv_disk_pinned_bytes',
        help: 'Bytes on the data disk that the node holds besides its records.',
        label: 'kind',
      },
      () => new Map(Object.keys(PINNED_KINDS).map((kind) => [kind, pinnedBytes(this.all(), kind)])),
    );
    metrics.gaugeFrom(
      {
        name: 'kv_disk_backup_shared_bytes',
        help: 'Bytes of the record log that backups have linked, so deleting keys cannot free them.',
      },
      () => this.#files.reduce((sum, { sharedBytes }) => sum + sharedBytes, 0),
    );
  }

  /** Everything that holds space, largest first. */
  all(): readonly PinnedSpace[] {
    const { engine, hintBytes } = this.#parts;
    const heldBytes = engine.logUpkeep().heldBytes();
    return [
      ...this.#files,
      { kind: 'running-backup', path: '', bytes: heldBytes, sharedBytes: 0 },
      { kind: 'history', path: '', bytes: engine.logUpkeep().history().bytes, sharedBytes: 0 },
      { kind: 'hints', path: '', bytes: hintBytes(), sharedBytes: 0 },
    ]
      .filter((one) => sizeOf(one) > 0)
      .sort(largestFirst);
  }

  /** The bytes that backups keep from being freed, now or when keys are deleted. */
  backupBytes(): number {
    return this.#files.reduce((sum, one) => sum + (one.kind === 'backup' ? sizeOf(one) : 0), 0);
  }

  /** Measures the files if that is due. Never rejects. */
  async refresh(): Promise<void> {
    const { env, measure, nodeId, name } = this.#parts;
    const startMs = env.clock.monotonicMs();
    if (measure === undefined || startMs < this.#dueMs) return;
    this.#dueMs = Infinity;
    try {
      const { spaces, files } = await measure({ nodeId, name });
      this.#files = withFewDirs(spaces);
      this.#dueMs = startMs + (1000 * files) / FILES_PER_SECOND;
    } catch (error) {
      env.log.warn('could not measure the files on the data disk', { error });
      this.#dueMs = startMs + AFTER_ERROR_MS;
    }
  }
}

function withFewDirs(files: readonly PinnedSpace[]): readonly PinnedSpace[] {
  const backups = files.filter(({ kind }) => kind === 'backup').sort(largestFirst);
  const rest = backups.splice(DIRS_NAMED);
  const sharedBytes = rest.reduce((sum, one) => sum + one.sharedBytes, 0);
  return [
    ...backups,
    { kind: 'backup', path: '', bytes: pinnedBytes(rest), sharedBytes },
    ...files.filter(({ kind }) => kind !== 'backup'),
  ];
}

function sizeOf({ bytes, sharedBytes }: PinnedSpace): number {
  return bytes + sharedBytes;
}

function largestFirst(a: PinnedSpace, b: PinnedSpace): number {
  return sizeOf(b) - sizeOf(a);
}
