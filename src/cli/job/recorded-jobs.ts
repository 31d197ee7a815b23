import type { KvClient } from '../../client/client.js';
import { expected, KvError } from '../../core/errors.js';
import { restartId } from '../../core/metadata/restart-lease.js';
import { isActive, type JobView } from '../../core/views/job-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { recordedJobs, restartJob, restoreId } from '../../wording/job-progress.js';
import type { KnownMembers } from '../failover-client.js';
import { changeNamespace } from '../namespace/change-namespace.js';
import { cleanText } from '../output/show-key.js';
import { askYes } from '../rebalance/plan-workflow.js';
import { claimedNodes, runsIn, type RunRecord } from '../restart/restart-lock.js';
import { surveyThrough } from '../restart/survey.js';
import { abandonRestore } from '../restore/abandon-restore.js';
import { responsesOf } from '../ring/fetch-ring.js';
import type { RingResponses } from '../ring/ring-snapshot.js';
import {
  detachedFrom,
  progressDisplay,
  unknownJob,
  type FoundJob,
  type JobCall,
  type JobDriver,
} from './found-job.js';
import { recordsOf } from './job-records.js';
import { isLoading, loadingJobs } from './loading-nodes.js';
import { pollJob } from './poll-job.js';

// A command drives a rolling restart or a restore, and the metadata records how far it has come.
// This file reads the records itself, because a status lacks the jobs that have ended.

function fetchRecords(client: KvClient): Promise<RingResponses> {
  return client.askAny((node, ms) => responsesOf(node, ms));
}

function jobIn(ring: RingResponses, id: string): JobView | undefined {
  return recordedJobs(recordsOf(ring)).find(({ job }) => job === id);
}

function foundIn({ status }: RingResponses, progress: JobView | undefined, id: string): FoundJob {
  if (progress === undefined) throw unknownJob(id, ': it has ended or never existed');
  const { cluster, viewedFrom } = status;
  return { cluster, viewedFrom, progress, result: {}, text: () => '' };
}

async function find({ client, id }: JobCall): Promise<FoundJob> {
  const ring = await fetchRecords(client);
  return foundIn(ring, jobIn(ring, id), id);
}

/** While a restore by node is loading, the slowest of the given nodes stands for it. */
async function orLoading(call: JobCall, finding: Promise<FoundJob>): Promise<FoundJob> {
  const found = await finding.catch(expected);
  const hasFailed = found instanceof KvError;
  const mayLoad = hasFailed ? found.code === 'KV_NOT_READY' : isLoading(found.progress);
  const rows = mayLoad ? await loadingJobs(call.client, call.command.endpoints()) : [];
  const progress = rows.find(({ job }) => job === call.id);
  if (progress !== undefined) return { progress, result: {}, text: () => '' };
  if (hasFailed) throw found;
  return found;
}

function endedAs(job: JobView, state: 'done' | 'cancelled'): JobView {
  const pace = { leftMs: undefined, bytesPerSecond: undefined, sharePerSecond: undefined };
  return { ...job, state, step: '', problem: '', ...pace };
}

/** Follows a job. Its record may vanish, and `ending` then judges it from the responses before and after. */
function following(
  what: string,
  ending: (id: string, before: RingResponses, after: RingResponses) => JobView,
): JobDriver['follow'] {
  return (call) => {
    const { id } = call;
    let before: RingResponses | undefined;
    const look = async (
      client: KvClient,
      learn: (members: KnownMembers) => void,
    ): Promise<FoundJob> => {
      const ring = await fetchRecords(client);
      learn(ring.status);
      // A node that has just restarted may be behind, and lack the record.
      if (before !== undefined && ring.namespaces.epoch < before.namespaces.epoch)
        return foundIn(before, jobIn(before, id), id);
      const job = jobIn(ring, id);
      if (job !== undefined) before = ring;
      // A restore whose command has stopped would never end.
      if (job?.state === 'unfinished' && job.problem !== '')
        return foundIn(ring, { ...job, state: 'interrupted' }, id);
      return foundIn(ring, job ?? (before && ending(id, before, ring)), id);
    };
    return pollJob<FoundJob>(call, {
      look: (client, learn) => orLoading(call, look(client, learn)),
      isActive: ({ progress }) => isActive(progress),
      display: progressDisplay(call.command),
      detached: detachedFrom(what, id),
    });
  };
}

function runOf(ring: RingResponses, id: string): RunRecord {
  const run = runsIn(ring).findLast((one) => restartId(one) === id);
  if (run === undefined) throw unknownJob(id, ': it has ended or never existed');
  return run;
}

export const RESTART_DRIVER: JobDriver = {
  find,
  // A run also drops its lock if it fails before any node has restarted, or if another replaces it.
  follow: following('the restart', (id, before, after) => {
    const job = restartJob(runOf(before, id), recordsOf(after));
    return endedAs(job, job.done > 0 && runsIn(after).length === 0 ? 'done' : 'cancelled');
  }),
  cancel: async (call) => {
    const { client, command, flags, id } = call;
    await stoppedRun(call);
    await askYes(command, `Cancel ${id}, so that the next restart begins with all nodes`, flags);
    // Another process may have continued the run during the prompt.
    const { ring, run } = await stoppedRun(call);
    await changeNamespace(client, () => ({ action: 'drop', name: run.namespace.name }));
    return foundIn(ring, endedAs(restartJob(run, recordsOf(ring)), 'cancelled'), id);
  },
  noPause:
    'the command that began it drives it; press Ctrl-C there to stop, and run that command again to continue',
};

/** Without the lock, other checks would count on a node that the run's command is about to stop. */
async function stoppedRun({
  client,
  id,
}: JobCall): Promise<{ readonly ring: RingResponses; readonly run: RunRecord }> {
  const ring = await surveyThrough(client);
  const run = runOf(ring, id);
  const isRunning = run.phase === 'running' && run.leftMs > 0;
  if (!isRunning && claimedNodes(ring).size === 0) return { ring, run };
  const expiry = `its lock expires in ${formatDuration(Math.max(0, run.leftMs))}`;
  const why = isRunning
    ? `process ${run.holder} drives it; press Ctrl-C there, or if it was killed, wait until ${expiry}`
    : `its last command may still stop a node; wait until the node has restarted, or ${expiry}`;
  throw new KvError('KV_RESTART_REFUSED', `${id} cannot be cancelled from here: ${why}`, {
    hints: [`kv job watch ${id}`],
  });
}

/** What a cancellation means in each step of a restore by node. */
const BY_NODE_CANCELLED: Readonly<Record<string, string>> = {
  loading:
    'The cluster will accept clients, but writes and deletes of the parts that are not loaded may be missing.',
  comparing:
    'The cluster will accept clients, and serve each range once its owners have compared it. A corrupt value may heal to an older one.',
};

export const RESTORE_DRIVER: JobDriver = {
  find: (call) => orLoading(call, find(call)),
  // A complete restore keeps its record.
  follow: following('the restore', (id, before) =>
    endedAs(foundIn(before, jobIn(before, id), id).progress, 'cancelled'),
  ),
  cancel: async (call) => {
    const { client, command, flags, id } = call;
    const found = await find(call);
    if (found.progress.state === 'done') return found;
    const effect = BY_NODE_CANCELLED[found.progress.step];
    const what = `${effect === undefined ? '' : `${effect} `}Cancel the restore of ${found.progress.about}`;
    await askYes(command, cleanText(what), flags);
    // The restore may have finished during the prompt.
    const { namespaces, epoch } = await client.namespaces();
    const targets = namespaces.filter(({ restore }) => restore && restoreId(restore) === id);
    if ((await abandonRestore(client, targets, epoch)) === undefined) return await find(call);
    const text = (): string =>
      `${effect ?? 'The restored keys stay, and the others remain missing.'}\n`;
    return { ...found, progress: endedAs(found.progress, 'cancelled'), text };
  },
  noPause:
    'the commands that began it drive it; press Ctrl-C there to stop, and run them again to continue',
};
