import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { backupRows } from '../../src/cli/backup/backup-list.js';
import {
  encodeManifestInSteps,
  type BackupSegment,
  type BackupSummary,
  type Manifest,
} from '../../src/core/backup/manifest.js';
import { canonicalJson } from '../../src/core/metadata/canonical-json.js';
import type { ClusterMetadata } from '../../src/core/metadata/cluster-metadata.js';
import { clusterViewOf } from '../../src/core/metadata/cluster-view.js';
import type { Transfer } from '../../src/env/backup-files.js';
import { manifestPath, nodeFolder, segmentPath } from '../../src/host/backup/layout.js';
import { readBackups } from '../../src/host/backup/read-backups.js';
import { SystemClock } from '../../src/host/system-clock.js';
import { eachTurn } from '../../src/host/turn.js';
import { BackupJob, type JobEnv } from '../../src/node/backup/backup-job.js';
import { DiskBackupFiles } from '../../src/node/backup/io/disk-backup-files.js';
import {
  encodePartMessage,
  NOTHING_YET,
  type PartState,
} from '../../src/node/backup/part-messages.js';
import { LogRecorder } from '../../src/sim/recorders.js';
import { Scheduler } from '../../src/sim/scheduler.js';
import { SeededRandom } from '../../src/sim/seeded-random.js';
import { SimProcess } from '../../src/sim/sim-process.js';
import { assert } from '../../src/stdx/assert.js';
import { crc32c } from '../../src/stdx/crc32c.js';
import { allSteps } from '../../src/stdx/steps.js';
import { LOG_FOLDER } from '../../src/store/format.js';
import { segmentName } from '../../src/store/log/segment.js';
import { largeCluster } from './large-cluster.js';
import type { SizeRow } from './size-row.js';

const SEGMENT_BYTES = 256 * 1024 ** 2;
const BACKUPS = 7;
/** The share of a log that is replaced between two backups. */
const CHANGED = 0.01;
const COPY_MS_PER_MEMBER = 100;

type Costs = SizeRow['costs'];

/** Measures listing, one node's incremental backup, and the driver's messages. */
export async function measureBackup(scale: number): Promise<SizeRow[]> {
  const [members, segments] = [Math.round(30 * scale), Math.round(3700 * scale)];
  const count = (number: number): string => number.toLocaleString('en');
  return [
    {
      operation: 'backup list',
      size: `${count(members)} nodes, ${BACKUPS} backups, ${count(segments)} segments`,
      costs: await measureListing(members, segments),
    },
    {
      operation: 'incremental backup and prune, on one node',
      size: `${count(members)} nodes, ${count(segments)} segments`,
      costs: await measureIncremental(members, segments),
    },
    {
      operation: 'backup messages',
      size: `${count(4 * members)} members`,
      costs: await measureMessages(4 * members),
    },
  ];
}

/** Lists sparse manifests. Only the first node's have more than their first line. */
export function measureListing(members: number, segments: number): Promise<Costs> {
  const metadata = largeCluster(members);
  return inTemporaryDir(async (dir) => {
    for (let day = 1; day <= BACKUPS; day++)
      writeBareBackup(dir, manifestOf(metadata, segments, day));
    return await costsOf(async () => {
      const backups = await readBackups(dir);
      const rows = await backupRows(backups);
      assert(
        rows.filter(({ state }) => state === 'complete').length === BACKUPS,
        'all are complete',
      );
    });
  });
}

/** Links the new segments of a log of sparse files, commits, and deletes the backup before it. */
export function measureIncremental(members: number, segments: number): Promise<Costs> {
  const metadata = largeCluster(members);
  const [older, newer] = [manifestOf(metadata, segments, 1), manifestOf(metadata, segments, 2)];
  return inTemporaryDir(async (dataDir) => {
    const place = { dir: join(dataDir, 'backups'), ...metadata.members[0]! };
    const env = { clock: new SystemClock(), random: new SeededRandom(1) };
    const files = new DiskBackupFiles({ dataDir, diskReserveBytes: 0, ...env });
    const transfer: Transfer = {
      mayLink: true,
      signal: new AbortController().signal,
      paced: (_bytes, step) => step(),
      count: () => undefined,
    };
    fs.mkdirSync(join(dataDir, LOG_FOLDER));
    await files.prepare(place, { mayLink: true });
    for (const segment of older.segments)
      writeSparse(segmentPath(nodeFolder(place.dir, place), segment), '', segment.bytes);
    for (const { number, bytes } of newer.segments.slice(-Math.ceil(segments * CHANGED)))
      writeSparse(join(dataDir, LOG_FOLDER, segmentName(number)), '', bytes);
    await files.store(place, older, transfer);
    await files.commit(place, older);
    return await costsOf(async () => {
      await files.store(place, newer, transfer);
      assert((await files.link(place, newer.segments, transfer)).length === 0, 'all are linked');
      await files.commit(place, newer);
      const scope = { namespaces: [], departed: [], keptFromMs: 0 };
      await files.prune(place, { keep: 1, kept: [] }, scope);
    });
  });
}

/** Drives a backup whose members reply at once, and copy for about ten rounds of polls. */
export async function measureMessages(members: number): Promise<Costs> {
  const view = clusterViewOf(largeCluster(members));
  const { nodeId: ownId, name } = view.metadata.members[0]!;
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess(name, scheduler);
  const copyMs = members * COPY_MS_PER_MEMBER;
  const driverTerm = { driver: ownId, term: 1 };
  const stages = new Map<string, PartState['stage']>();
  const costs = { 'largest request bytes': 0, 'largest reply bytes': 0, polls: 0 };
  const env: JobEnv = {
    ownId,
    name,
    clock,
    log: new LogRecorder().logger('backup'),
    files: {},
    events: { emit: () => undefined },
    liveness: { stateOf: () => 'up' },
    metadata: { current: () => view },
    forgetStart: () => Promise.resolve(),
    call: ({ nodeId }, request) => {
      if (request.step === 'store') stages.set(nodeId, 'storing');
      if (request.step === 'commit') stages.set(nodeId, 'committed');
      if (request.step === 'poll') costs.polls += 1;
      const stage = stages.get(nodeId) ?? 'prepared';
      const { epoch } = view.metadata;
      const state = {
        stage,
        lead: driverTerm,
        isLed: true,
        isWorking: false,
        ticks: 1,
        epoch,
        absent: [],
      };
      const sizes = { sealedAtMs: clock.wallMs(), segments: 37_000, bytes: 1e13 };
      const reply = { ...NOTHING_YET, ...sizes, isStored: scheduler.nowMs() > copyMs, state };
      for (const [cost, message] of [
        ['largest request bytes', request],
        ['largest reply bytes', reply],
      ] as const)
        costs[cost] = Math.max(costs[cost], encodePartMessage(message).length);
      return Promise.resolve(reply);
    },
  };
  const spec = { dir: '/backups', namespaces: [], bytesPerSecond: SEGMENT_BYTES };
  const job = new BackupJob(env, {
    id: idOf(1),
    spec,
    driverTerm,
    from: { isScheduled: false, view },
  });
  await scheduler.advance(2 * copyMs);
  const { state, tookMs } = job.view();
  assert(state === 'done', 'the backup is made');
  const { polls, ...sizes } = costs;
  return { ...sizes, 'polls a second': Math.round((polls / tookMs) * 1000) };
}

function idOf(day: number): string {
  return `2026010${day}-020000-abcd`;
}

function manifestOf(metadata: ClusterMetadata, count: number, day: number): Manifest {
  const segments = Array.from({ length: count }, (_, at): BackupSegment => {
    const number = 100_000 + Math.ceil(count * CHANGED) * day + at;
    return { number, seed: Math.imul(number, 0x9e3779b1) >>> 0, bytes: SEGMENT_BYTES };
  });
  const upToMs = Date.UTC(2026, 0, day);
  const sizes = { sealedAtMs: upToMs, segments: count, bytes: count * SEGMENT_BYTES };
  const summary: BackupSummary = {
    id: idOf(day),
    upToMs,
    isScheduled: true,
    namespaces: metadata.namespaces.map(({ name }) => name),
    parts: metadata.members.map(({ nodeId, name }) => ({ nodeId, name, ...sizes })),
    absent: [],
    metadata,
  };
  return { summary, nodeId: metadata.members[0]!.nodeId, segments };
}

function writeBareBackup(dir: string, manifest: Manifest): void {
  const { id, parts, upToMs } = manifest.summary;
  const added = { [idOf(new Date(upToMs).getUTCDate() - 1)]: parts[0]!.bytes * CHANGED };
  const whole = Buffer.from(allSteps(encodeManifestInSteps(manifest, added)));
  const first = JSON.parse(whole.subarray(0, whole.indexOf('\n')).toString()) as {
    readonly bodyBytes: number;
    readonly checksum: number;
    readonly head: object;
  };
  const { bodyBytes, checksum } = first;
  for (const part of parts) {
    const folder = nodeFolder(dir, part);
    const signed = { bodyBytes, checksum, head: { ...first.head, nodeId: part.nodeId } };
    const headChecksum = crc32c(Buffer.from(canonicalJson(signed)));
    const line = `${canonicalJson({ headChecksum, kvBackup: 1, ...signed })}\n`;
    fs.mkdirSync(folder, { recursive: true });
    const path = manifestPath(folder, id, 'manifest');
    if (part === parts[0]) fs.writeFileSync(path, whole);
    else writeSparse(path, line, line.length + bodyBytes);
  }
}

function writeSparse(path: string, start: string, bytes: number): void {
  fs.writeFileSync(path, start);
  fs.truncateSync(path, bytes);
}

async function inTemporaryDir<T>(use: (dir: string) => Promise<T>): Promise<T> {
  const dir = fs.mkdtempSync(join(tmpdir(), 'kv-size-backup-'));
  try {
    return await use(dir);
  } finally {
    fs.rmSync(dir, { recursive: true });
  }
}

/** A stall counts only as far as the process was running, so other processes do not lengthen it. */
async function costsOf(work: () => Promise<void>): Promise<Costs> {
  const cpuMs = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1000;
  const heapBefore = liveHeapBytes();
  let heapPeak = heapBefore;
  const counts = { opens: 0, 'bytes read': 0 };
  const restore = countReads(counts);
  const start = { cpuMs: cpuMs(), wallMs: performance.now() };
  let [last, stallMs] = [start, 0];
  const timer = setInterval(() => {
    const now = { cpuMs: cpuMs(), wallMs: performance.now() };
    stallMs = Math.max(stallMs, Math.min(now.cpuMs - last.cpuMs, now.wallMs - last.wallMs));
    last = now;
    heapPeak = Math.max(heapPeak, getHeapStatistics().used_heap_size);
  }, 1);
  await work().finally(() => {
    clearInterval(timer);
    restore();
  });
  const times = {
    'longest stall ms': Math.round(stallMs),
    'CPU ms': Math.round(cpuMs() - start.cpuMs),
  };
  return { ...counts, 'peak heap bytes': heapPeak - heapBefore, ...times };
}

function liveHeapBytes(): number {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return getHeapStatistics().used_heap_size;
}

/** Counts the files that `node:fs/promises` opens, and the bytes that it reads from them. */
function countReads(counts: { opens: number; 'bytes read': number }): () => void {
  const { open, readFile } = fs.promises;
  const replace = (functions: object): void => {
    Object.assign(fs.promises, functions);
    syncBuiltinESMExports();
  };
  replace({
    readFile: async (...args: Parameters<typeof readFile>) => {
      const content = await readFile(...args);
      counts.opens += 1;
      counts['bytes read'] += content.length;
      return content;
    },
    open: async (...args: Parameters<typeof open>) => {
      const file = await open(...args);
      const read = file.read.bind(file);
      counts.opens += 1;
      return Object.assign(file, {
        read: async (...where: Parameters<typeof read>) => {
          const result = await read(...where);
          counts['bytes read'] += result.bytesRead;
          return result;
        },
      });
    },
  });
  return () => replace({ open, readFile });
}
