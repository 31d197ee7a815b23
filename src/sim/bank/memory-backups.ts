import type { BackupSpec } from '../../core/backup/backup-spec.js';
import type { BackupSegment, BackupSummary, Manifest } from '../../core/backup/manifest.js';
import { KvError } from '../../core/errors.js';
import type { BackupFiles, BackupPlace, Pruned } from '../../env/backup-files.js';
import type { BackupLog, BackupLogs } from '../../restore/backup-log.js';
import { assert } from '../../stdx/assert.js';
import { hex32 } from '../../stdx/bytes.js';
import { LOG_FOLDER, segmentName } from '../../store/api/format.js';
import type { SimCluster } from '../sim-cluster.js';

export interface FinishedBackup extends BackupLogs {
  readonly summary: BackupSummary;
}

/** A backup directory in memory, which all machines share and no fault reaches. */
export class MemoryBackups implements BackupFiles {
  readonly #cluster: SimCluster;
  /** By the backup's id and the node's. */
  readonly #pending = new Map<string, Manifest>();
  readonly #finished = new Map<string, Manifest>();
  readonly #segments = new Map<string, Uint8Array>();
  #ids = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Returns a backup, if all its nodes have committed their parts. */
  read(id: string): FinishedBackup | undefined {
    const manifests = [...this.#finished.values()].filter(({ summary }) => summary.id === id);
    const [latest] = manifests.sort((a, b) => a.summary.parts.length - b.summary.parts.length);
    if (latest === undefined) return undefined;
    const { summary } = latest;
    const { parts, upToMs, cutMs, metadata } = summary;
    const logs = parts.flatMap(({ nodeId, name, bytes }): BackupLog[] => {
      const segments = this.#finished.get(`${id} ${nodeId}`)?.segments;
      if (segments === undefined) return [];
      const read: BackupLog['read'] = async (segment, position, length) => {
        const content = this.#segments.get(pathOf(name, segment));
        assert(content !== undefined, 'a committed part has all its segments');
        return content.slice(position, position + length);
      };
      const files = { read, segments: async () => segments, checkSizes: async () => undefined };
      const count = segments.length;
      return [{ nodeId, name, count, bytes, pathOf: (one) => pathOf(name, one), ...files }];
    });
    return logs.length === parts.length
      ? { id, upToMs, cutMs, metadata, logs, summary }
      : undefined;
  }

  newId(): string {
    return `20260101-000000-${hex32(this.#ids++).slice(-4)}`;
  }

  async resolve(spec: BackupSpec): Promise<BackupSpec> {
    return spec;
  }

  prepare(): Promise<void> {
    return Promise.resolve();
  }

  async store({ nodeId }: BackupPlace, manifest: Manifest): Promise<void> {
    this.#pending.set(`${manifest.summary.id} ${nodeId}`, manifest);
  }

  async load({ nodeId }: BackupPlace, id: string): Promise<Manifest> {
    const manifest = this.#pending.get(`${id} ${nodeId}`);
    if (manifest === undefined) throw new KvError('KV_IO_FAILED', 'the manifest is gone');
    return manifest;
  }

  async link(
    { name }: BackupPlace,
    segments: readonly BackupSegment[],
  ): Promise<readonly BackupSegment[]> {
    return segments.filter((segment) => !this.#segments.has(pathOf(name, segment)));
  }

  async copy({ name }: BackupPlace, segment: BackupSegment): Promise<void> {
    const files = this.#cluster.machine(name).disk.logFiles(LOG_FOLDER);
    const { number, bytes: length } = segment;
    const content = files.read({ name: segmentName(number), position: 0, length });
    if (!(content instanceof Uint8Array)) throw new KvError('KV_IO_FAILED', content.message);
    this.#segments.set(pathOf(name, segment), new Uint8Array(content));
  }

  async commit({ nodeId }: BackupPlace, manifest: Manifest): Promise<void> {
    this.#finished.set(`${manifest.summary.id} ${nodeId}`, manifest);
  }

  async discard({ nodeId }: BackupPlace, id: string): Promise<void> {
    this.#pending.delete(`${id} ${nodeId}`);
    this.#finished.delete(`${id} ${nodeId}`);
  }

  async prune(): Promise<Pruned> {
    return { ids: [], keptFromMs: 0 };
  }
}

function pathOf(node: string, { number, seed, bytes }: BackupSegment): string {
  return `${node}/${number}-${seed}-${bytes}`;
}
