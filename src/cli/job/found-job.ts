import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { isActive, type JobView } from '../../core/views/job-views.js';
import { jobLine } from '../../wording/job-progress.js';
import type { CommandResult, Printer } from '../base-command.js';
import type { ClientCommand, ConnectionFlags } from '../client-command.js';
import { FailoverClient } from '../failover-client.js';
import type { Progress } from '../output/progress.js';
import { cleanText } from '../output/show-key.js';
import { pollOnce } from '../poll.js';

export type JobVerb = 'show' | 'watch' | 'pause' | 'resume' | 'cancel';

export type JobFlags = ConnectionFlags & { readonly yes?: boolean; readonly 'no-input'?: boolean };

/** One command on one job. */
export interface JobCall {
  readonly command: ClientCommand;
  readonly flags: JobFlags;
  readonly client: KvClient;
  readonly signal: AbortSignal;
  readonly id: string;
}

/** A job's progress, and the details that only its kind has. */
export interface FoundJob extends CommandResult {
  readonly progress: JobView;
}

export type SeenJob = (progress: JobView) => Promise<void>;

/** How `kv job` reaches one kind of job. Plans, which can also pause, have `plan-verbs.ts`. */
export interface JobDriver {
  /** @throws KvError KV_USAGE if there is no such job */
  readonly find: (call: JobCall) => Promise<FoundJob>;
  /** Returns the job once it is no longer active. */
  readonly follow: (call: JobCall, seen: SeenJob) => Promise<FoundJob>;
  /** Returns a job that has already ended as it is. */
  readonly cancel: (call: JobCall) => Promise<FoundJob>;
  /** Why the job cannot be paused or resumed, and what to do instead. */
  readonly noPause: string;
}

export function unknownJob(id: string, why = ''): KvError {
  return new KvError('KV_USAGE', `job ${id} not found${why}`, { hints: ['kv job list'] });
}

/** Prints an update: a document for `-o ndjson`, which also gets `details`, and otherwise a line. */
export async function printProgress(
  printer: Printer,
  line: Progress,
  update: { readonly progress: JobView; readonly details?: object },
): Promise<void> {
  const { progress, details = { job: progress.job } } = update;
  if (printer.format === 'ndjson')
    await printer.output.data(`${JSON.stringify({ event: 'progress', ...details, progress })}\n`);
  else await line.print(() => cleanText(jobLine(progress)));
}

/** A status asks every node for a report, so a large cluster is polled less often. */
const POLL_MS = { min: 500, perNode: 10 };
const OUTAGE_MS = 120_000;

/**
 * Repeats `look` until the job is no longer active. It moves on to other nodes, because a rolling
 * restart also stops the one that it asks.
 * @throws KvError if a retry cannot help, or after two minutes without a response
 */
export async function pollJob(
  { command, flags, signal }: JobCall,
  seen: SeenJob,
  look: (cluster: FailoverClient) => Promise<FoundJob>,
): Promise<FoundJob> {
  const cluster = new FailoverClient(command.endpoints(), (to) => command.connect(flags, to));
  let answeredMs = performance.now();
  try {
    for (;;) {
      const found = await pollOnce(() => look(cluster), signal);
      if (found instanceof KvError) {
        const mayPass = found.row.retryable || found.code === 'KV_ANSWER_LOST';
        if (!mayPass || performance.now() - answeredMs > OUTAGE_MS) throw found;
      } else {
        if (!isActive(found.progress)) return found;
        answeredMs = performance.now();
        await seen(found.progress);
      }
      await sleep(Math.max(POLL_MS.min, POLL_MS.perNode * cluster.size), undefined, { signal });
    }
  } finally {
    cluster.close();
  }
}
