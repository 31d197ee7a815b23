import { setTimeout as sleep } from 'node:timers/promises';
import { Flags } from '@oclif/core';
import { KvError } from '../core/errors.js';
import type { StorageJobRequest, StorageJobView } from '../core/views/storage-views.js';
import { ClientCommand, type ConnectionFlags } from './client-command.js';
import { askEach, askNodes, type AskedNode, type NodeAnswers } from './each-node.js';
import { missingWarnings, type Facts } from './envelope.js';
import { Interrupted } from './exit-codes.js';
import { progressOf } from './render/storage-jobs.js';
import { Progress } from './sim/progress.js';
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

interface JobFlags extends ConnectionFlags {
  readonly node?: string | undefined;
}

/** A command that contacts each node about its own storage. */
export abstract class StorageCommand extends ClientCommand {
  /** Runs a job on each node in sequence, or only on the named node, and prints progress. */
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
      return await this.withClient(flags, async (client, signal) => {
        const status = await client.status();
        const asked = { among: status.nodes, name: flags.node, atOnce: 1 };
        const found = await askEach(asked, async ({ name, endpoint }) => {
          at = name;
          const ask = (action: StorageJobRequest['action']): Promise<StorageJobView> =>
            client.askNode(endpoint, (node, ms) => node.storageJob({ ...request, action }, ms));
          return await followJob({ range: request.range, ask }, signal, (job) =>
            progress.say(() => progressOf(job)),
          );
        });
        return { status, ...found };
      });
    } catch (error) {
      await progress.end();
      // No job can be running before the first node is contacted.
      if (error instanceof Interrupted && at !== '') await this.note(onInterrupt(at));
      throw error;
    } finally {
      await progress.end();
    }
  }

  /** Sends a quick request to every node, or only to the named node. */
  protected async askEach<T>(
    flags: JobFlags,
    ask: (node: AskedNode, client: Parameters<typeof askNodes>[0]) => Promise<T>,
  ): Promise<NodeAnswers<T>> {
    return await this.withClient(flags, (client) =>
      askNodes(client, flags.node, (node) => ask(node, client)),
    );
  }

  /** Builds the result fields shared by storage commands. */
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

/** A job's token range and the function that sends its requests. */
interface FollowedJob extends Pick<StorageJobRequest, 'range'> {
  readonly ask: (action: StorageJobRequest['action']) => Promise<StorageJobView>;
}

/**
 * Starts a job and polls until it finishes.
 * @throws KvError, KV_NOT_READY if the node is running the job on another range, Interrupted on
 * abort
 */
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

/**
 * Rejects a job for a different range. Older nodes return any running job, and another job may have
 * started after ours finished.
 */
function refuseOther(
  { node, kind, state, range: at }: StorageJobView,
  range: StorageJobRequest['range'],
): void {
  if (state === 'none' || (at?.start === range?.start && at?.end === range?.end)) return;
  throw new KvError(
    'KV_NOT_READY',
    `${node} is running a ${kind} job on another range: try again later`,
  );
}
