import type { KvClient } from '../../client/client.js';
import type { BackupJobView } from '../../core/backup/backup-views.js';
import { KvError } from '../../core/errors.js';
import { isActive } from '../../core/views/job-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import type { StorageJobKind, StorageJobView } from '../../core/views/storage-views.js';
import { backupJob, storageJob } from '../../wording/job-progress.js';
import { findBackup, followBackup } from '../backup/backup-calls.js';
import { absenceWarnings, jobLines } from '../backup/render-backup.js';
import { queryEach } from '../each-node.js';
import { document } from '../output/lines.js';
import {
  cancelRepair,
  followRepair,
  repairOutcome,
  repairResult,
} from '../repair/follow-repair.js';
import { knownRepair, silentText } from '../repair/known-repairs.js';
import { repairsOfAll } from '../repair/repairs-of-all.js';
import { renderJobs } from '../storage/render-storage-jobs.js';
import { restartedDuringJob } from '../storage/storage-calls.js';
import { verdictExit, verdictLines } from '../storage/storage-verdict.js';
import {
  detachedFrom,
  progressDisplay,
  showing,
  unknownJob,
  type FoundJob,
  type JobCall,
  type JobDriver,
} from './found-job.js';
import { NO_DISPLAY, pollJob } from './poll-job.js';

// One node drives each of these jobs, and only that node knows its progress.

export const REPAIR_DRIVER: JobDriver = {
  find: async ({ client, id }) => {
    const all = await repairsOfAll(client, id);
    return repairResult(knownRepair(all, id).job, all.status);
  },
  follow: async (call) => {
    const all = await repairsOfAll(call.client, call.id);
    const job = await followRepair(call, all.status, knownRepair(all, call.id));
    return repairOutcome(job, all.status);
  },
  cancel: ({ client, id }) => cancelRepair(client, id),
  noPause: 'cancel it, which keeps the finished work, and start another repair later',
};

async function drivenBackup({ client, signal, id }: JobCall) {
  const { status, found, missing } = await findBackup(client, signal, id);
  if (found?.job.id === id) return { status, found };
  if (missing.length === 0)
    throw unknownJob(id, ': only the list of a backup directory has earlier backups');
  throw new KvError('KV_UNAVAILABLE', `backup ${id} not found; ${silentText(missing)}`, {
    hints: ['kv status'],
  });
}

function foundBackup({ cluster }: StatusView, backup: BackupJobView): FoundJob {
  return {
    cluster,
    viewedFrom: backup.driver,
    progress: backupJob(backup),
    result: { backup },
    warnings: absenceWarnings(backup.state === 'done' ? backup.absent : []),
    text: (options) => document(jobLines(backup, options)),
  };
}

export const BACKUP_DRIVER: JobDriver = {
  find: async (call) => {
    const { status, found } = await drivenBackup(call);
    return foundBackup(status, found.job);
  },
  follow: async (call) => {
    const { status, found } = await drivenBackup(call);
    const display = showing(progressDisplay(call.command), (job: BackupJobView) => ({
      progress: backupJob(job),
    }));
    return foundBackup(status, await followBackup(call, { status, job: found.job }, { display }));
  },
  cancel: async (call) => {
    const { status, found } = await drivenBackup(call);
    const started = { status, job: found.job };
    return foundBackup(status, await followBackup(call, started, { action: 'cancel' }));
  },
  noPause: 'cancel it, and the next backup reuses its copies; its --rate slows it',
};

/** Returns the driver for the ids `KIND-NODE`. */
export function storageDriver(kind: StorageJobKind): JobDriver {
  const nodeOf = (id: string): string => id.slice(kind.length + 1);
  /** Returns undefined if the node has run no such job since it started. */
  const ask = async (
    { client, id, status }: { client: KvClient; id: string; status: StatusView },
    stops = false,
  ): Promise<StorageJobView | undefined> => {
    const { responses } = await queryEach(
      { among: status.nodes, name: nodeOf(id) },
      ({ endpoint }) =>
        client.askNode(endpoint, async (node, ms) => {
          const job = (await node.storage(ms)).jobs.find((one) => one.kind === kind);
          if (!stops || job?.state !== 'running') return job;
          return await node.storageJob({ kind, action: 'stop', range: undefined }, ms);
        }),
    );
    return responses[0];
  };
  const find = async ({ client, id }: JobCall, stops = false): Promise<FoundJob> => {
    const status = await client.status();
    return foundStorage(status, (await ask({ client, id, status }, stops)) ?? none(id));
  };
  const none = (id: string): never => {
    throw unknownJob(id, `: ${nodeOf(id)} has run none since it started`);
  };
  const follow = async (call: JobCall, isCancelled = false): Promise<FoundJob> => {
    const { id } = call;
    let status: StatusView | undefined;
    let wasSeen = isCancelled;
    const found = await pollJob<FoundJob | undefined>(call, {
      look: async (client, learn) => {
        if (status === undefined) learn((status = await client.status()));
        const job = await ask({ client, id, status });
        wasSeen ||= job !== undefined;
        return job && foundStorage(status, job);
      },
      isActive: (one) => one !== undefined && isActive(one.progress),
      display: isCancelled
        ? NO_DISPLAY
        : showing(progressDisplay(call.command), (one) => one ?? none(id)),
      detached: detachedFrom(id, id, isCancelled),
    });
    if (found === undefined && wasSeen) throw restartedDuringJob(nodeOf(id));
    return found ?? none(id);
  };
  return {
    find,
    follow,
    // The job stops after its current part.
    cancel: async (call) => {
      await find(call, true);
      return await follow(call, true);
    },
    noPause: 'cancel it, and start it again later',
  };
}

function foundStorage({ cluster }: StatusView, job: StorageJobView): FoundJob {
  return {
    cluster,
    viewedFrom: job.node,
    progress: storageJob(job),
    result: { storage: job },
    exit:
      job.kind === 'verify' && job.state === 'done'
        ? verdictExit({ responses: [job], missing: [] })
        : undefined,
    text: (options) =>
      job.verdict === undefined ? renderJobs([job], options) : document(verdictLines(job)),
  };
}
