import { setTimeout as sleep } from 'node:timers/promises';
import { Flags } from '@oclif/core';
import { KvError } from '../core/errors.js';
import type { StorageJobRequest, StorageJobView } from '../core/views/storage-views.js';
import { ClientCommand, type ConnectionFlags } from './client-command.js';
import { askNodes, type AskedNode, type NodeAnswers } from './each-node.js';
import { missingWarnings, type Facts } from './envelope.js';
import { Interrupted } from './exit-codes.js';
import { progressOf } from './render/storage-jobs.js';
import { Progress } from './sim/progress.js';
import { tokenRangeFlag } from './token-range.js';

/** Which node is meant, when not all of them. */
export const NODE_FLAG = {
  node: Flags.string({ helpValue: 'NODE', summary: 'only this node, by its name or id' }),
};

/** Which records are meant, when not all of them. */
export const RANGE_FLAG = {
  range: tokenRangeFlag({
    summary:
      'only the records of these tokens: 0x6b210000..0x6b44a000, the last one excluded; 5..3 goes over the end of the ring',
  }),
};

interface JobFlags extends ConnectionFlags {
  readonly node?: string | undefined;
}

/** A command about the stores of nodes, each of which answers for itself. */
export abstract class StorageCommand extends ClientCommand {
  /** Does a job on every node, or the one that is named, one after the other, and shows how far it is. */
  protected async work(
    flags: JobFlags,
    request: Pick<StorageJobRequest, 'kind' | 'range'>,
    onInterrupt: (at: string) => string,
  ): Promise<NodeAnswers<StorageJobView>> {
    const progress = new Progress(
      process.stderr,
      () => performance.now(),
      (text) => (this.wantsJson || this.quiet ? Promise.resolve() : this.output.note(text)),
    );
    let at = '';
    try {
      return await this.withClient(flags, async (client, signal) =>
        askNodes(client, flags.node, async ({ name, endpoint }) => {
          at = name;
          const ask = (action: StorageJobRequest['action']): Promise<StorageJobView> =>
            client.askNode(endpoint, (node, ms) => node.storageJob({ ...request, action }, ms));
          return await followJob({ range: request.range, ask }, signal, (job) =>
            progress.say(() => progressOf(job)),
          );
        }),
      );
    } catch (error) {
      await progress.end();
      // Before a node was asked there is nothing that could go on.
      if (error instanceof Interrupted && at !== '') await this.note(onInterrupt(at));
      throw error;
    } finally {
      await progress.end();
    }
  }

  /** Asks every node, or the one that is named, something that it answers at once. */
  protected async askEach<T>(
    flags: JobFlags,
    ask: (node: AskedNode, client: Parameters<typeof askNodes>[0]) => Promise<T>,
  ): Promise<NodeAnswers<T>> {
    return await this.withClient(flags, (client) =>
      askNodes(client, flags.node, (node) => ask(node, client)),
    );
  }

  /** What is the same in all answers of such commands. */
  protected factsOf(
    { status, missing }: Omit<NodeAnswers<unknown>, 'answers'>,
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
}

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
