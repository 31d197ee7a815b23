import { Flags } from '@oclif/core';
import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { StorageJobRequest, StorageJobView } from '../../core/views/storage-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { namesText } from '../../stdx/wording.js';
import { storageJob } from '../../wording/job-progress.js';
import type { ClientCommand, ConnectionFlags } from '../client-command.js';
import { queryEach, queryNodes, type QueriedNode, type NodeResponses } from '../each-node.js';
import { pollJob, type JobWatch, type PolledJob } from '../job/poll-job.js';
import { missingWarnings, type Facts } from '../output/envelope.js';
import { Progress } from '../output/progress.js';
import { progressOf } from './render-storage-jobs.js';
import { tokenRangeFlag } from './token-range.js';

/** Limits a command to one node. */
export const NODE_FLAG = {
  node: Flags.string({ helpValue: 'NODE', summary: 'only this node (name or id)' }),
};

/** Limits a command to a token range. */
export const RANGE_FLAG = {
  range: tokenRangeFlag({
    summary:
      'only this token range, such as 0x6b210000..0x6b44a000; the end is exclusive, and 5..3 wraps around the ring',
  }),
};

/** Sets how many nodes run a job at the same time. */
export const PARALLEL_FLAG = {
  parallel: Flags.integer({
    helpValue: 'N',
    min: 1,
    max: LIMITS.adminForwards,
    summary: `nodes to work on at a time [default: 1, or ${VIEW_LIMITS.nodesAtOnce} above ${VIEW_LIMITS.completeMembers} members]`,
  }),
};

interface JobFlags extends ConnectionFlags {
  readonly parallel?: number | undefined;
  readonly node?: string | undefined;
}

interface JobOrder extends Pick<StorageJobRequest, 'kind' | 'range'> {
  /** Says what becomes of the jobs that were running at Ctrl-C. */
  readonly onInterrupt: (nodes: string, count: number) => string;
}

/**
 * Runs a job on all nodes, a few at a time, or only on the named node, and prints progress. Once one
 * is cancelled, it starts no more.
 */
export async function runStorageJob(
  command: ClientCommand,
  flags: JobFlags,
  { onInterrupt, ...request }: JobOrder,
): Promise<NodeResponses<StorageJobView>> {
  const progress = new Progress(command);
  const working = new Set<string>();
  let waiting = new Set<string>();
  const detached = (): readonly [string, string] => {
    const running = onInterrupt(namesText([...working]), working.size);
    const leftOut = `${namesText([...waiting])} will be left out: run the command again, or choose one with --node`;
    return [waiting.size === 0 ? running : `${running}, but ${leftOut}`, 'kv job list'];
  };
  return await command
    .withClient(flags, async (client, signal) => {
      const status = await client.status();
      const isLarge = status.nodes.length > VIEW_LIMITS.completeMembers;
      const atOnce = flags.parallel ?? (isLarge ? VIEW_LIMITS.nodesAtOnce : 1);
      const total = status.nodes.filter(({ report }) => report !== undefined).length;
      const isCounted = flags.node === undefined && (isLarge || atOnce > 1);
      if (flags.node === undefined) waiting = new Set(status.nodes.map(({ name }) => name));
      let ended = 0;
      let cancelled: string | undefined;
      const seen = async (job: StorageJobView): Promise<void> => {
        // One line follows the job that started first.
        if (job.node !== [...working][0]) return;
        const count = isCounted ? `${ended}/${total} nodes  ` : '';
        await progress.print(() => `${count}${progressOf(job)}`);
      };
      const watch = { command, flags, client, signal };
      const display = { seen, end: () => progress.end(), isShared: true };
      const selection = { among: status.nodes, name: flags.node, atOnce };
      const found = await queryEach(selection, async ({ name, endpoint }) => {
        signal.throwIfAborted();
        if (cancelled !== undefined)
          throw new KvError('KV_CANCELLED', `not started, because ${cancelled} was cancelled`);
        waiting.delete(name);
        working.add(name);
        const followed = { endpoint, request, members: status, display, detached };
        const job = await followJob(watch, followed).finally(() => {
          if (!signal.aborted) working.delete(name);
          ended += 1;
        });
        if (job.state === 'stopped') cancelled ??= storageJob(job).job;
        return job;
      });
      return { status, ...found };
    })
    .finally(() => progress.end());
}

/** Sends a quick request to every node, or only to the named node. */
export async function queryStorage<T>(
  command: ClientCommand,
  flags: JobFlags,
  call: (node: QueriedNode, client: KvClient) => Promise<T>,
): Promise<NodeResponses<T>> {
  return await command.withClient(flags, (client) =>
    queryNodes(client, flags.node, (node) => call(node, client)),
  );
}

/** Builds the result fields shared by storage commands. */
export function storageFacts(
  { status, missing }: Omit<NodeResponses<unknown>, 'responses'>,
  result: object,
): Facts {
  return {
    cluster: status.cluster,
    viewedFrom: status.viewedFrom,
    result,
    partial: missing,
    warnings: missingWarnings(missing),
  };
}

/** Adds the progress that `kv job` shows to a job's JSON. */
export function withProgress(job: StorageJobView): object {
  return job.state === 'none' ? job : { ...job, progress: storageJob(job) };
}

/** A job to start on one node, and how its command shows it. */
interface FollowedJob extends Pick<PolledJob<StorageJobView>, 'members' | 'display' | 'detached'> {
  readonly endpoint: QueriedNode['endpoint'];
  readonly request: Pick<StorageJobRequest, 'kind' | 'range'>;
}

/**
 * Starts a job and polls until it finishes.
 * @throws KvError, KV_NOT_READY if the node is running the job on another range
 */
function followJob(
  watch: JobWatch,
  { endpoint, request, ...shown }: FollowedJob,
): Promise<StorageJobView> {
  const call = (client: KvClient, action: StorageJobRequest['action']): Promise<StorageJobView> =>
    client.askNode(endpoint, (node, ms) => node.storageJob({ ...request, action }, ms));
  return pollJob(watch, {
    begin: () => call(watch.client, 'start'),
    look: (client) => call(client, 'status'),
    isActive: (job) => {
      if (job.state === 'none') throw restartedDuringJob(job.node);
      refuseOther(job, request.range);
      return job.state === 'running';
    },
    ...shown,
  });
}

/** A node does not continue a storage job after a restart, and keeps no record of it. */
export function restartedDuringJob(node: string): KvError {
  return new KvError('KV_UNAVAILABLE', `${node} restarted during its job: run the command again`);
}

/**
 * Rejects a job for a different range. Another job may have started after ours finished.
 */
function refuseOther(
  { node, kind, range: at }: StorageJobView,
  range: StorageJobRequest['range'],
): void {
  if (at?.start === range?.start && at?.end === range?.end) return;
  throw new KvError(
    'KV_NOT_READY',
    `${node} is running a ${kind} job on another range: try again later`,
  );
}
