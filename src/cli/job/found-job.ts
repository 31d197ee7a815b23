import { KvError } from '../../core/errors.js';
import type { JobView } from '../../core/views/job-views.js';
import { jobLine } from '../../wording/job-progress.js';
import type { CommandResult, Printer } from '../base-command.js';
import type { ConnectionFlags } from '../client-command.js';
import { Progress } from '../output/progress.js';
import { cleanText } from '../output/show-key.js';
import type { JobDisplay, JobWatch, PolledJob } from './poll-job.js';

export type JobVerb = 'show' | 'watch' | 'pause' | 'resume' | 'cancel';

export type JobFlags = ConnectionFlags & { readonly yes?: boolean; readonly 'no-input'?: boolean };

/** One command on one job. */
export interface JobCall extends JobWatch {
  readonly flags: JobFlags;
  readonly id: string;
}

/** A job's progress, and the details that only its kind has. */
export interface FoundJob extends CommandResult {
  readonly progress: JobView;
}

/** An active job's progress. Only `-o ndjson` shows the `details`. */
export interface JobUpdate {
  readonly progress: JobView;
  readonly details?: object;
}

/** How `kv job` reaches one kind of job. Plans, which can also pause, have `plan-verbs.ts`. */
export interface JobDriver {
  /** @throws KvError KV_USAGE if there is no such job */
  readonly find: (call: JobCall) => Promise<FoundJob>;
  /** Returns the job once it is no longer active. */
  readonly follow: (call: JobCall) => Promise<FoundJob>;
  /** Returns a job that has already ended as it is. */
  readonly cancel: (call: JobCall) => Promise<FoundJob>;
  /** Why the job cannot be paused or resumed, and what to do instead. */
  readonly noPause: string;
}

export function unknownJob(id: string, why = ''): KvError {
  return new KvError('KV_USAGE', `job ${id} not found${why}`, { hints: ['kv job list'] });
}

/** Shows each update as a document for `-o ndjson`, and otherwise as a line. */
export function progressDisplay(printer: Printer): JobDisplay<JobUpdate> {
  const line = new Progress(printer, printer.quiet);
  return {
    seen: async ({ progress, details = { job: progress.job } }) => {
      if (printer.format === 'ndjson')
        await printer.output.data(
          `${JSON.stringify({ event: 'progress', ...details, progress })}\n`,
        );
      else await line.print(() => cleanText(jobLine(progress)));
    },
    end: () => line.end(),
  };
}

/** Adapts a display to what the looks at one kind of job find. */
export function showing<T, U>(display: JobDisplay<U>, updateOf: (found: T) => U): JobDisplay<T> {
  return { seen: (found) => display.seen(updateOf(found)), end: display.end };
}

/** What Ctrl-C leaves behind in a command that waits for a job, or for its cancellation. */
export function detachedFrom(
  what: string,
  id: string,
  isCancelled = false,
): PolledJob<unknown>['detached'] {
  return () => [
    `${what} ${isCancelled ? 'may still be running' : 'continues'}`,
    `kv job watch ${id}`,
  ];
}
