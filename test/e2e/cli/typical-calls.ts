import type { StatusCluster } from '../../../bench/size/status-cluster.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import type { ServedAdminCalls } from '../../../src/core/admin-calls.js';
import type { BackupJobView } from '../../../src/core/backup/backup-views.js';
import type { Member } from '../../../src/core/metadata/cluster-metadata.js';
import type {
  RepairJobView,
  RepairPlanView,
  RepairScope,
} from '../../../src/core/repair/repair-views.js';
import type { AuditPage } from '../../../src/core/security/audit-views.js';
import type { StorageView, TombstonesView } from '../../../src/core/views/storage-views.js';
import { groupsInScope, planOf } from '../../../src/node/repair/repair-scope.js';
import { inForeground } from '../../../src/pacing/incremental.js';
import { fakeLatency } from '../../support/tui/fake-latency.js';

const AT_MS = 1_800_000_000_000;

/** Answers the calls that need a node's store, as the member that is `called` might. */
export function typicalCalls(
  cluster: StatusCluster,
  called: () => Member,
): Partial<ServedAdminCalls> {
  const { nodes } = cluster.admin.describe();
  const down = nodes.filter(({ liveness }) => liveness === 'down').map(({ name }) => name);
  const up = nodes.filter(({ liveness }) => liveness !== 'down').map(({ name }) => name);
  const byId = new Map(nodes.map((node) => [node.nodeId, node]));
  const { clock } = systemEnv();
  const planFor = async (scope: RepairScope): Promise<RepairPlanView> => {
    const steps = planOf(
      await inForeground(clock, groupsInScope(cluster.view, scope)),
      (id) => byId.get(id)?.liveness !== 'down',
      (id) => byId.get(id)?.name ?? id,
    );
    return await inForeground(clock, steps);
  };
  return {
    storage: async () => storageOf(called()),
    tombstones: async () => tombstonesOf(called()),
    storageJob: async ({ kind, range }) => ({
      ...{ node: called().name, kind, range, state: 'done', reason: '' },
      ...{ beganAtMs: AT_MS, tookMs: 900, totalBytes: 5e10, doneBytes: 5e10 },
      ...{ parts: 8, doneParts: 8, beforeBytes: 6e10, afterBytes: 5e10 },
      verdict: {
        ...{ pages: 4_096, unreadable: 0, unknown: 0 },
        ...(called().name === 'n700' ? { differing: 1, slots: [7] } : { differing: 0, slots: [] }),
      },
    }),
    latency: async () => fakeLatency(nodes.length),
    slow: async () => {
      const request = {
        ...{ atMs: AT_MS, tookMs: 10 + Number(called().name.slice(1)), protocol: 'redis' },
        ...{ operation: 'keys', client: 'app:1', namespace: 'default', level: '', outcome: 'ok' },
        ...{ keyBytes: 0, sizeBytes: 5, waits: [] },
      };
      return { targetMs: 10, requests: [request] };
    },
    hints: async () => ({ node: called().name, hints: 500 }),
    drain: async (drained) => ({ node: called().name, drained, queuedBytes: 0 }),
    repair: async (call) => ({
      node: called().name,
      jobs: called().name === 'n1' ? [repairOf(down)] : [],
      plan: 'scope' in call ? await planFor(call.scope) : undefined,
    }),
    backup: async () => (called().name === 'n1' ? { job: backupOf(up, down) } : {}),
  };
}

export function auditPageOf({ name: node }: Member): AuditPage {
  const record = { time: new Date(AT_MS).toISOString(), node, action: 'node.drain', epoch: 1 };
  const records = [{ ...record, outcome: 'ok' }];
  return { records, position: 1, next: 1, more: false, damagedLines: 0, overtaken: false };
}

function storageOf({ name }: Member): StorageView {
  const shard = {
    ...{ name: 'shard-0', log: undefined, memoryBytes: 1e7, loadBytes: 1e13, writtenBytes: 1e12 },
    ...{ writeAmplification: 1.4, tombstoneShare: 0.01, sequence: 1e9, gridComplete: true },
    levels: [{ level: 3, files: 15_000, bytes: 5e10, readBytes: 1e10, writtenBytes: 1e10 }],
    scrub: {
      ...{ progress: 0.5, beganAtMs: AT_MS, cycleMs: 6e8, endedAtMs: undefined },
      ...{ endedRecords: 0, records: 5e8, rotten: 0, unreadable: 0 },
    },
    rotten: { rotten: 0, unhealed: 0, unreadable: 0 },
  };
  return {
    ...{ node: name, shards: [shard], diskFreeBytes: 3e12, diskReserveBytes: 1e9 },
    ...{ pinned: [], writesRefused: '', jobs: [], recovery: undefined },
  };
}

function tombstonesOf({ name }: Member): TombstonesView {
  const range = {
    ...{ start: 0, end: 4_096, ranges: 1, owners: [name, 'n5', 'n9'], floorMs: AT_MS - 1e9 },
    ...({ heldBy: 'owner-away', away: ['n9'], full: [], repairedAtMs: AT_MS - 1e8 } as const),
  };
  const counted = { tombstones: 1e6, isCounted: true, oldestMs: AT_MS - 1e9, floorMs: AT_MS - 1e9 };
  const ranges = Array.from({ length: 20 }, () => range);
  const namespaces = [{ namespace: 'default', slots: 2_600, slotsAtZero: 0, ranges, ...counted }];
  return { node: name, atMs: AT_MS, graceMs: 8.64e8, namespaces };
}

function repairOf(away: readonly string[]): RepairJobView {
  return {
    ...{ id: 'r-0001', node: 'n1', scope: 'all ranges', state: 'done', away },
    ...{ startedAtMs: AT_MS, tookMs: 9e6, restarts: 0, resumedAtMs: undefined, idleMs: 0 },
    ...{ ranges: 153_600, done: 153_600, repaired: 9, partial: 153_600, failed: 0 },
    ...{ differing: 9, sent: 9, sentBytes: 9e4, dropped: 0, bytesPerSecond: 0 },
    ...{ step: '', at: '', problem: '', slowedBy: '' },
  };
}

function backupOf(up: readonly string[], down: readonly string[]): BackupJobView {
  const part = { segments: 37_000, bytes: 1e13, linkedBytes: 1e13, copiedBytes: 0, reusedBytes: 0 };
  return {
    ...{ id: '20270115-080000-0001', driver: 'n1', state: 'done', upToMs: AT_MS, tookMs: 9e4 },
    order: { dir: '/backups', to: undefined, namespaces: [], bytesPerSecond: 1e8 },
    parts: up.map((node) => ({ node, ...part })),
    absent: down.map((node) => ({ node, reason: `${node} is down` })),
    waitingFor: [],
  };
}
