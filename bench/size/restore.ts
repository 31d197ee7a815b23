import { setImmediate } from 'node:timers/promises';
import type { Wait } from '../../src/core/backup/snapshot.js';
import { clusterViewOf } from '../../src/core/metadata/cluster-view.js';
import { DEFAULT_NAMESPACE } from '../../src/core/metadata/namespaces.js';
import { tokenOf } from '../../src/core/ring/token.js';
import { encodeDataKey } from '../../src/core/version/data-key.js';
import { encodeRecord } from '../../src/core/version/record-codec.js';
import type { BackupLog, BackupLogs } from '../../src/restore/backup-log.js';
import { mergeLogs } from '../../src/restore/merge-logs.js';
import { sortLogs, type ReadParts } from '../../src/restore/sort-logs.js';
import { TaskRunner } from '../../src/restore/task-runner.js';
import { utf8Encode } from '../../src/stdx/bytes.js';
import { countOf } from '../../src/stdx/wording.js';
import { FrameWriter } from '../../src/store/log/frame-writer.js';
import { NOTHING_REPLACED, type FrameOperation } from '../../src/store/log/frame.js';
import { SEGMENT_HEADER } from '../../src/store/log/segment.js';
import { largeCluster } from './large-cluster.js';
import { MemoryWorkFolder } from '../../src/sim/memory-work-folder.js';
import type { SizeRow } from './size-row.js';

const NODES = 12;
const WORKERS = [1, 2, 4, 12];
const PIECES_EACH = 2;
const VALUE = new Uint8Array(10_000);
const SEGMENT_RECORDS = 8;
const SEED = 7;
const FULL = { nodes: 300, segments: 37_000, piecesEach: 64 };

type Costs = SizeRow['costs'];

/** Measures the busiest worker of a restore, up to the values that it would send. */
export async function measureRestore(scale: number): Promise<SizeRow[]> {
  const keys = Math.round(1_000 * scale);
  const backup = backupOf(keys);
  const rows: SizeRow[] = [];
  for (const workers of WORKERS) {
    const files = new Map<string, Uint8Array>();
    const all = await Promise.all(
      Array.from({ length: workers }, (_, at) => work(backup, files, { worker: at + 1, workers })),
    );
    const max = Object.keys(all[0]!).map((unit) => [
      unit,
      Math.max(...all.map((one) => one[unit]!)),
    ]);
    rows.push({
      operation: `restore, each of ${countOf(workers, 'worker')}`,
      size: `${NODES} nodes, ${keys.toLocaleString('en')} keys of 10 KB`,
      costs: Object.fromEntries(max) as Costs,
    });
  }
  return [...rows, await listing(Math.max(NODES, Math.round((FULL.nodes * scale) / 10)))];
}

function partsOf(
  backup: BackupLogs,
  folder: MemoryWorkFolder,
  { wait, ...share }: { worker: number; workers: number; wait: Wait },
): Omit<ReadParts, 'pieces'> {
  const runner = new TaskRunner(folder, { job: 0, jobs: 1, ...share }, wait);
  return { backup, namespaces: [DEFAULT_NAMESPACE], folder, runner, onProgress: () => undefined };
}

async function work(
  backup: BackupLogs,
  files: Map<string, Uint8Array>,
  share: { worker: number; workers: number },
): Promise<Costs> {
  let [readBytes, keys] = [0, 0];
  const logs = backup.logs.map((log): BackupLog => ({
    ...log,
    read: (segment, position, length) => {
      readBytes += length;
      return log.read(segment, position, length);
    },
  }));
  const folder = new MemoryWorkFolder(files);
  const parts = partsOf({ ...backup, logs }, folder, { wait: () => setImmediate(), ...share });
  const snapshot = await mergeLogs({ pieces: PIECES_EACH * share.workers, nowMs: 0, ...parts });
  await snapshot.eachPiece('values', async (piece) => {
    for await (const key of snapshot.namespaces[0]!.read(piece))
      keys += (await key.values()).length;
    return keys;
  });
  return {
    keys,
    'bytes read': readBytes,
    'temporary bytes written': folder.writtenBytes,
    'temporary bytes read': folder.readBytes,
  };
}

/** Counts the manifests that one worker loads, in a backup whose segments have no frames. */
async function listing(nodes: number): Promise<SizeRow> {
  const metadata = largeCluster(nodes, 1);
  const listed = new Set<string>();
  const logs = metadata.members.map((member): BackupLog => {
    const segment = { seed: SEED, bytes: SEGMENT_HEADER };
    return {
      ...logOf(member, []),
      count: FULL.segments,
      bytes: FULL.segments * SEGMENT_HEADER,
      segments: async () => {
        listed.add(member.name);
        return Array.from({ length: FULL.segments }, (_, number) => ({ number, ...segment }));
      },
    };
  });
  const waiting = new Error('the worker has read its part');
  const share = { worker: 3, workers: nodes, wait: () => Promise.reject(waiting) };
  const backup = { id: '', upToMs: 0, metadata, logs };
  const parts = partsOf(backup, new MemoryWorkFolder(new Map()), share);
  await sortLogs({ pieces: FULL.piecesEach * nodes, ...parts }).catch((error: unknown) => {
    if (error !== waiting) throw error;
  });
  return {
    operation: 'restore, one worker for each node',
    size: `${nodes} parts of 37,000 segments`,
    costs: { 'manifests read': listed.size },
  };
}

/** Encodes three replicas of each key into the logs of its owners. */
function backupOf(keys: number): BackupLogs {
  const metadata = largeCluster(NODES);
  const view = clusterViewOf(metadata);
  const puts = new Map(metadata.members.map(({ nodeId }) => [nodeId, [] as FrameOperation[]]));
  const version = { ms: 1, logical: 0, writerHi: 1, writerLo: 1 };
  for (let at = 0; at < keys; at++) {
    const name = utf8Encode(`key:${String(at).padStart(12, '0')}`);
    const token = tokenOf(name);
    const key = encodeDataKey({ namespace: DEFAULT_NAMESPACE.id, token, key: name });
    const value = encodeRecord(key, { version, tombstone: false, value: VALUE });
    for (const nodeId of view.ownersOf(DEFAULT_NAMESPACE, token).write)
      puts.get(nodeId)?.push({ kind: 'put', key, value });
  }
  const logs = metadata.members.map((member) => logOf(member, puts.get(member.nodeId) ?? []));
  return { id: '', upToMs: 2, metadata, logs };
}

function logOf(
  { nodeId, name }: Pick<BackupLog, 'nodeId' | 'name'>,
  puts: readonly FrameOperation[],
): BackupLog {
  const writer = new FrameWriter();
  const files = Array.from({ length: Math.ceil(puts.length / SEGMENT_RECORDS) }, (_, segment) => {
    const target = { segment, seed: SEED, position: SEGMENT_HEADER, number: segment };
    const own = puts.slice(segment * SEGMENT_RECORDS, (segment + 1) * SEGMENT_RECORDS);
    const frame = writer.write(target, own, () => NOTHING_REPLACED);
    return Buffer.concat([new Uint8Array(SEGMENT_HEADER), frame]);
  });
  return {
    nodeId,
    name,
    count: files.length,
    bytes: files.reduce((sum, { length }) => sum + length, 0),
    segments: async () =>
      files.map(({ length }, number) => ({ number, seed: SEED, bytes: length })),
    pathOf: ({ number }) => `${name}/${number}`,
    read: async ({ number }, at, length) => files[number]!.subarray(at, at + length),
    checkSizes: async () => undefined,
  };
}
