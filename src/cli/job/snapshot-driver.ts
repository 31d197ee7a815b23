import type { KvClient } from '../../client/client.js';
import { isActive, type JobView } from '../../core/views/job-views.js';
import { openSnapshots, snapshotJob } from '../../wording/snapshot-job.js';
import {
  detachedFrom,
  progressDisplay,
  unknownJob,
  type FoundJob,
  type JobCall,
  type JobDriver,
} from './found-job.js';
import { pollJob } from './poll-job.js';

async function look(client: KvClient, id: string): Promise<FoundJob | undefined> {
  const { cluster, viewedFrom, nodes } = await client.status();
  const snapshot = openSnapshots({ nodes }).find((one) => one.id === id);
  if (snapshot === undefined) return undefined;
  const progress = snapshotJob(snapshot);
  return { cluster, viewedFrom, progress, result: { snapshot }, text: () => '' };
}

async function find({ client, id }: JobCall): Promise<FoundJob> {
  const found = await look(client, id);
  if (found === undefined)
    throw unknownJob(id, ': the nodes do not list a snapshot that has ended');
  return found;
}

function ended(found: FoundJob, state: JobView['state']): FoundJob {
  return { ...found, progress: { ...found.progress, state, about: '' } };
}

/** Serves the ids of open snapshots. */
export const SNAPSHOT_DRIVER: JobDriver = {
  find,
  follow: async (call) => {
    const first = await find(call);
    return await pollJob<FoundJob>(call, {
      look: async (client) => (await look(client, call.id)) ?? ended(first, 'done'),
      isActive: ({ progress }) => isActive(progress),
      display: progressDisplay(call.command),
      detached: detachedFrom(call.id, call.id),
    });
  },
  cancel: async (call) => {
    const found = await find(call);
    await call.client.askAny((node, ms) => node.endSnapshot({ id: call.id }, ms));
    return ended(found, 'cancelled');
  },
  noPause: 'a snapshot does no work; cancel it to free its space, which fails its readers',
};
