import { setTimeout as sleep } from 'node:timers/promises';
import { KvError } from '../core/errors.js';
import type { StorageJobRequest, StorageJobView } from '../core/views/storage-views.js';
import { Interrupted } from './exit-codes.js';

const ASK_MS = 300;

/** How a node is asked for a job, and for which records. */
interface FollowedJob extends Pick<StorageJobRequest, 'range'> {
  readonly ask: (action: StorageJobRequest['action']) => Promise<StorageJobView>;
}

/** Starts a job and asks how it is until it has ended. @throws KvError, KV_NOT_READY when the node does it for other records, Interrupted when the signal comes first */
export async function followJob(
  { range, ask }: FollowedJob,
  signal: AbortSignal,
  seen: (job: StorageJobView) => Promise<void>,
): Promise<StorageJobView> {
  for (let action: StorageJobRequest['action'] = 'start'; ; action = 'status') {
    if (signal.aborted) throw new Interrupted();
    const job = await ask(action);
    refuseOther(job, range);
    if (job.state !== 'running') return job;
    await seen(job);
    await sleep(ASK_MS);
  }
}

/** Older nodes give the job that runs, whatever its range, and another may have begun since ours has ended. */
function refuseOther(
  { node, kind, state, range: at }: StorageJobView,
  range: StorageJobRequest['range'],
): void {
  if (state === 'none' || (at?.start === range?.start && at?.end === range?.end)) return;
  throw new KvError('KV_NOT_READY', `${node} is at a ${kind} of other records: try again later`);
}
