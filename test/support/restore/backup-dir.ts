import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import {
  encodeManifest,
  type BackupSegment,
  type Manifest,
} from '../../../src/core/backup/manifest.js';
import type {
  NamespaceSnapshot,
  Piece,
  SnapshotReadOptions,
  RestoreSource,
  Share,
  Snapshot,
  SnapshotKey,
} from '../../../src/core/backup/snapshot.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import { defaultLevelOf } from '../../../src/core/mode-rules.js';
import { RING_SIZE } from '../../../src/core/ring/token.js';
import type { LogUpkeep } from '../../../src/env/storage.js';
import {
  manifestPath,
  nodeFolder,
  segmentPath,
  segmentsFolder,
} from '../../../src/host/backup/layout.js';
import { eachTurn } from '../../../src/host/turn.js';
import { withBackup, type BackupRequest } from '../../../src/restore/io/open-backup.js';
import type { NodeRun } from '../../../src/sim/node-run.js';
import { watchedRecords } from '../../../src/sim/run/replacing.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import type { ClusterObserver } from '../../../src/sim/sim-cluster.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { LOG_FOLDER } from '../../../src/store/format.js';
import { decodeSegmentHeader, SEGMENT_HEADER } from '../../../src/store/log/segment.js';
import type { BootedCluster } from '../cluster/booted-cluster.js';
import { ChangingCluster } from '../cluster/changing-cluster.js';

const ALONE: Share = { worker: 1, workers: 1, job: 0, jobs: 1 };
const RING: Piece = { index: 0, fromToken: 0, toToken: RING_SIZE, keysBefore: 0, bytesBefore: 0 };
export const READ: SnapshotReadOptions = {
  nowMs: 0,
  onProgress: () => undefined,
  wait: async () => undefined,
};

const upkeeps = new WeakMap<NodeRun, LogUpkeep>();

export const LOG_FINDER: ClusterObserver = {
  launched: (run, env) => ({
    ...env,
    records: watchedRecords(env.records, (storage) => {
      upkeeps.set(run, storage.logUpkeep());
      return storage;
    }),
  }),
  up: () => undefined,
  failed: () => undefined,
};

export function upkeepOf(run: NodeRun): LogUpkeep {
  const upkeep = upkeeps.get(run);
  assert(upkeep !== undefined, 'the cluster comes from loggedCluster');
  return upkeep;
}

/** Boots an empty cluster, at `atMs` if that is given. With `graceMs`, it purges tombstones that soon. */
export async function loggedCluster(
  size: number,
  { seed = 1, graceMs = 0, dc = 'dc1', atMs = 0 } = {},
): Promise<ChangingCluster> {
  const cluster = new ChangingCluster(new Scheduler(eachTurn), seed);
  cluster.observer = LOG_FINDER;
  cluster.startOptions = { vnodes: 2, repairCycleMs: graceMs || 3_600_000 };
  cluster.locationOf = (host) => ({ host, rack: 'rack1', dc });
  if (graceMs > 0) cluster.settings = { ...cluster.settings, graceMs, hintWindowMs: graceMs };
  if (atMs > 0) await cluster.scheduler.advance(atMs - nowOf(cluster));
  await cluster.boot(size);
  await cluster.until(() => size < 3 || cluster.view('n1').metadata.voters.length >= 3);
  return cluster;
}

export async function addNamespace(
  cluster: BootedCluster,
  name: string,
  { mode = 'lww', ...spec }: Partial<NamespaceSpec> = {},
): Promise<void> {
  const defaults = {
    replication: undefined,
    defaultTtlMs: undefined,
    defaultLevel: defaultLevelOf(mode),
  };
  const namespace = { name, mode, ...defaults, ...spec };
  await cluster.run(
    cluster.at('n1').node.admin.namespaces.change({ action: 'create', namespace }, 5_000),
  );
}

export function nowOf(cluster: BootedCluster): number {
  return cluster.machine('n1').clock.wallMs();
}

/** Values by `namespace/key`, without their padding. Siblings are joined by commas. */
export type Content = Record<string, string>;

/** A real backup directory, filled from the disks of an in-memory cluster. */
export class BackupDir {
  readonly dir = mkdtempSync(join(tmpdir(), 'kv-restore-test-'));
  readonly #cluster: BootedCluster;
  readonly #early = new Map<string, readonly BackupSegment[]>();
  #latest = new Map<string, readonly string[]>();
  #count = 0;

  constructor(cluster: BootedCluster) {
    this.#cluster = cluster;
    onTestFinished(() => rmSync(this.dir, { recursive: true }));
  }

  /** Makes the next backup hold these nodes' logs as they are now. */
  sealEarly(...names: readonly string[]): void {
    for (const name of names) this.#early.set(name, this.#copyLog(name));
  }

  /** Like `take`, but the nodes seal their logs, so later backups can continue this one. */
  async sealAndTake(): Promise<string> {
    for (const run of this.#cluster.running()) {
      const sealed = await this.#cluster.run(upkeepOf(run).seal());
      this.#copyLog(run.machine.name);
      this.#early.set(run.machine.name, sealed.segments);
      await this.#cluster.run(sealed.release());
    }
    return this.take();
  }

  /** Backs up every member's disk, even if its node is down. Returns the backup's id. */
  take(only?: readonly string[], cutMs?: number): string {
    const { metadata } = this.#cluster.view('n1');
    const id = `20260101-${String(++this.#count).padStart(6, '0')}-abcd`;
    const upToMs = nowOf(this.#cluster);
    const logs = metadata.members
      .filter(({ state }) => state !== 'removed')
      .map(({ nodeId, name }) => ({
        nodeId,
        name,
        segments: this.#early.get(name) ?? this.#copyLog(name),
      }));
    const parts = logs.map(({ segments, ...node }) => {
      const bytes = segments.reduce((sum, one) => sum + one.bytes, 0);
      return { ...node, sealedAtMs: upToMs, segments: segments.length, bytes };
    });
    const namespaces = only ?? metadata.namespaces.map(({ name }) => name);
    const summary = {
      id,
      upToMs,
      cutMs,
      isScheduled: false,
      namespaces,
      parts,
      absent: [],
      metadata,
    };
    for (const { nodeId, name, segments } of logs)
      writeFileSync(
        manifestPath(this.folderOf(name), id, 'manifest'),
        encodeManifest({ summary, nodeId, segments }),
      );
    this.#latest = new Map(
      logs.map(({ name, segments }) => [
        name,
        segments.map((one) => segmentPath(this.folderOf(name), one)),
      ]),
    );
    this.#early.clear();
    return id;
  }

  /** Stores a part that a node's backup service has sealed and still holds. */
  store(name: string, manifest: Manifest): void {
    this.#copyLog(name);
    const path = manifestPath(this.folderOf(name), manifest.summary.id, 'manifest');
    writeFileSync(path, encodeManifest(manifest));
  }

  folderOf(name: string): string {
    const member = this.#cluster.view('n1').metadata.members.find((one) => one.name === name);
    assert(member !== undefined, `${name} is a member`);
    return nodeFolder(this.dir, member);
  }

  /** The segment files of a node in the latest backup. */
  filesOf(name: string): readonly string[] {
    return this.#latest.get(name) ?? [];
  }

  /** Flips a bit where the text first occurs in each of a node's segments. */
  damage(name: string, text: string): void {
    for (const path of this.filesOf(name)) {
      const bytes = readFileSync(path);
      if (bytes.includes(text)) bytes[bytes.indexOf(text)]! ^= 1;
      writeFileSync(path, bytes);
    }
  }

  request(request: Partial<BackupRequest> = {}): BackupRequest {
    const { dir } = this;
    const choice = { dir, namespaces: [], without: [], acceptsLoss: false };
    return { ...choice, tempDir: dir, share: ALONE, dryRun: false, ...request };
  }

  /** Reads a backup into memory, because virtual time does not wait for real files. */
  async open(request: Partial<BackupRequest> = {}): Promise<RestoreSource> {
    return await withBackup(this.request({ dryRun: true, ...request }), async (source) => {
      await source.prepare([]);
      const merged = await source.read({ ...READ, nowMs: nowOf(this.#cluster) });
      const pieces = await merged.eachPiece('pieces', async (piece) => piece);
      const namespaces: NamespaceSnapshot[] = [];
      for (const one of merged.namespaces) {
        const kept: Uint8Array[] = [];
        for (const piece of pieces) for await (const id of one.ids(piece)) kept.push(id);
        namespaces.push({
          ...(await inMemory(one, pieces)),
          async *ids() {
            yield* kept;
          },
        });
      }
      const streamed = merged.streamed && (await inMemory(merged.streamed, pieces));
      const snapshot: Snapshot = {
        ...merged,
        namespaces,
        streamed: streamed && { ...streamed, meet: async () => undefined },
        eachPiece: async (_stage, run) => [await run(RING)],
        forget: async () => undefined,
      };
      return {
        ...source,
        prepare: async () => this.dir,
        hold: async () => undefined,
        read: async () => snapshot,
      };
    });
  }

  /** Merges in a few pieces, so that some segments are read without the ones before them. */
  async content(request: Partial<BackupRequest> = {}): Promise<Content> {
    const sizes = [...this.#latest.values()]
      .flat()
      .map((path) => statSync(path, { throwIfNoEntry: false })?.size ?? 0);
    const pieceBytes = sizes.reduce((sum, size) => sum + size, 1) / 4.5;
    const { namespaces } = await (await this.open({ pieceBytes, ...request })).read(READ);
    const content: Content = {};
    for (const { namespace, read } of namespaces)
      for await (const { key, values } of read(RING))
        content[`${namespace.name}/${utf8Decode(key)}`] = (await values())
          .map(({ value }) => utf8Decode(value).trim())
          .join();
    return content;
  }

  #copyLog(node: string): readonly BackupSegment[] {
    const files = this.#cluster.machine(node).disk.logFiles(LOG_FOLDER);
    const folder = this.folderOf(node);
    mkdirSync(segmentsFolder(folder), { recursive: true });
    return files.list().flatMap(({ name, bytes }) => {
      if (!name.endsWith('.seg') || bytes <= SEGMENT_HEADER) return [];
      const content = files.read({ name, position: 0, length: bytes });
      assert(content instanceof Uint8Array, 'the segment is readable');
      const id = decodeSegmentHeader(Number.parseInt(name), content);
      assert(id !== undefined, 'the segment has a header');
      const path = segmentPath(folder, { ...id, bytes });
      if (!existsSync(path)) writeFileSync(path, content);
      return [{ ...id, bytes }];
    });
  }
}

async function inMemory<T extends Pick<NamespaceSnapshot, 'read'>>(
  snapshot: T,
  pieces: readonly Piece[],
): Promise<T> {
  const keys: SnapshotKey[] = [];
  for (const piece of pieces)
    for await (const key of snapshot.read(piece)) {
      const values = await key.values();
      keys.push({ ...key, values: async () => values });
    }
  return {
    ...snapshot,
    async *read() {
      yield* keys;
    },
  };
}
