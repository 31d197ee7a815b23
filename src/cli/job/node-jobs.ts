import type { KvClient } from '../../client/client.js';
import type { BackupJobView } from '../../core/backup/backup-views.js';
import { KvError } from '../../core/errors.js';
import type { StatusView } from '../../core/views/status-views.js';
import type { StorageJobKind, StorageJobView } from '../../core/views/storage-views.js';
import { backupJob, storageJob } from '../../wording/job-progress.js';
import { findBackup, followBackup } from '../backup/backup-calls.js';
import { absenceWarnings, jobLines } from '../backup/render-backup.js';
import { queryEach } from '../each-node.js';
import { document } from '../output/lines.js';
import { cancelRepair, followRepair, repairResult } from '../repair/follow-repair.js';
import { knownRepair, silentText } from '../repair/known-repairs.js';
import { repairsOfAll } from '../repair/repairs-of-all.js';
import { renderJobs } from '../storage/render-storage-jobs.js';
import { verdictExit, verdictLines } from '../storage/storage-verdict.js';
import { pollJob, unknownJob, type FoundJob, type JobCall, type JobDriver } from './found-job.js';

// One node drives each of these jobs, and only that node knows its progress.

export const REPAIR_DRIVER: JobDriver = {
  find: async ({ client, id }) => {
    const all = await repairsOfAll(client, id);
    return repairResult(knownRepair(all, id).job, all.status);
  },
  follow: async ({ command, client, signal, id }) => {
    const all = await repairsOfAll(client, id);
    const job = await followRepair(command, knownRepair(all, id), { client, signal });
    return repairResult(job, all.status);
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
  follow: async (call, seen) => {
    const { status, found } = await drivenBackup(call);
    const how = { signal: call.signal, seen: (job: BackupJobView) => seen(backupJob(job)) };
    return foundBackup(status, await followBackup(call.client, found, how));
  },
  cancel: async (call) => {
    const { status, found } = await drivenBackup(call);
    const how = { signal: call.signal, action: 'cancel' } as const;
    return foundBackup(status, await followBackup(call.client, found, how));
  },
  noPause: 'cancel it, and the next backup reuses its copies; its --rate slows it',
};

/** Returns the driver for the ids `KIND-NODE`. */
export function storageDriver(kind: StorageJobKind): JobDriver {
  const ask = async (
    { client, id, status }: { client: KvClient; id: string; status: StatusView },
    stops = false,
  ): Promise<FoundJob> => {
    const selection = { among: status.nodes, name: id.slice(kind.length + 1) };
    const { responses } = await queryEach(selection, ({ endpoint }) =>
      client.askNode(endpoint, async (node, ms) => {
        const job = (await node.storage(ms)).jobs.find((one) => one.kind === kind);
        if (!stops || job?.state !== 'running') return job;
        return await node.storageJob({ kind, action: 'stop', range: undefined }, ms);
      }),
    );
    const [job] = responses;
    if (job === undefined)
      throw unknownJob(id, `: ${selection.name} has run none since it started`);
    return foundStorage(status, job);
  };
  const follow: JobDriver['follow'] = (call, seen) => {
    let status: StatusView | undefined;
    return pollJob(call, seen, (cluster) =>
      cluster.use(async (client) =>
        ask({ client, id: call.id, status: (status ??= await client.status()) }),
      ),
    );
  };
  return {
    find: async ({ client, id }) => ask({ client, id, status: await client.status() }),
    follow,
    // The job stops after its current part.
    cancel: async (call) => {
      await ask({ ...call, status: await call.client.status() }, true);
      return await follow(call, () => Promise.resolve());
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
