import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import { expected, KvError, type ErrorCode } from '../../core/errors.js';
import { backoffMs } from '../../stdx/backoff.js';
import { onAbort } from '../../stdx/on-abort.js';
import type { ClientCommand, ConnectionFlags } from '../client-command.js';
import { FailoverClient, type KnownMembers } from '../failover-client.js';
import { adviceLines } from '../output/lines.js';
import { cleanText } from '../output/show-key.js';
import { pollOnce } from '../poll.js';

/** A command that is connected, and may wait for a job. */
export interface JobWatch {
  readonly command: ClientCommand;
  readonly flags: ConnectionFlags;
  readonly client: KvClient;
  readonly signal: AbortSignal;
}

/** What one kind of job supplies to `pollJob`. `T` is what a look at the job finds. */
export interface PolledJob<T> {
  /** The nodes to ask if the command's own stop responding. A look may `learn` newer ones. */
  readonly members?: KnownMembers;
  /** Starts the job, or returns what the command has already found. It is not retried. */
  readonly begin?: () => Promise<T>;
  /** @throws KvError, which counts as an outage if a retry may help */
  readonly look: (client: KvClient, learn: (members: KnownMembers) => void) => Promise<T>;
  /** @throws KvError to end the wait at once */
  readonly isActive: (found: T) => boolean;
  readonly display: JobDisplay<T>;
  /** What becomes of the job after Ctrl-C, such as `the plan continues`, and the next command. */
  readonly detached: () => readonly [outcome: string, next: string];
  /** The notes for the start and the end of an outage. */
  readonly waiting?: (error: KvError) => string;
  readonly back?: string;
  /** Builds the error for a look that failed for good. */
  readonly failure?: (error: KvError, wasOutage: boolean) => KvError;
}

/** Shows an active job's progress. */
export interface JobDisplay<T> {
  readonly seen: (found: T) => Promise<void>;
  /** Erases the progress, because its next update would overwrite a note. */
  readonly end: () => Promise<void>;
  /** Other jobs use it too, so it stays when this one ends. */
  readonly isShared?: boolean;
}

export const NO_DISPLAY: JobDisplay<unknown> = {
  seen: () => Promise.resolve(),
  end: () => Promise.resolve(),
};

/** How long a command waits for a response. It covers a restart, and the takeover of a backup. */
export const OUTAGE_MS = 120_000;
/** A shorter outage is not reported. */
const SILENT_MS = 3_000;
/** A look may cost a report from every node, so a large cluster is polled less often. */
const POLL_MS = { min: 400, perNode: 5 };
/** The first polls come sooner by this factor, so that a short job does not hold up its command. */
const FIRST_POLL_FACTOR = 16;

/**
 * Looks at a job until it is no longer active, and returns the last look. Every command that waits
 * for a job does so here, so that all survive the same outages, and detach on Ctrl-C.
 * @throws KvError if a retry cannot help, or after `OUTAGE_MS` without a response; the signal's reason
 */
export async function pollJob<T>(watch: JobWatch, job: PolledJob<T>): Promise<T> {
  const { command, signal } = watch;
  signal.throwIfAborted();
  const looks = new Looks(watch, job);
  const forgetAbort = onAbort(signal, () => looks.close());
  const forgetInterrupt = command.onInterrupt(async () => {
    const [outcome, next] = job.detached();
    await job.display.end();
    await command.note(
      [`Detached; ${cleanText(outcome)}.`, ...adviceLines([next], command.noteOptions)].join('\n'),
    );
  });
  try {
    let found = job.begin === undefined ? await looks.next() : await job.begin();
    for (let polls = 0; job.isActive(found); polls++) {
      // A reply can arrive after the abort. Drawing it would erase the output printed since.
      signal.throwIfAborted();
      await job.display.seen(found);
      await looks.pause(polls);
      found = await looks.next();
    }
    return found;
  } finally {
    forgetAbort();
    looks.close();
    if (!signal.aborted) {
      forgetInterrupt();
      if (job.display.isShared !== true) await job.display.end();
    }
  }
}

/** How a call fails once its node has left the cluster, or another cluster has its address. */
const LEFT: ReadonlySet<ErrorCode> = new Set(['KV_IDENTITY_REMOVED', 'KV_CLUSTER_MISMATCH']);

/** Whether an error is one that a stopped or restarting node causes. */
export function isOutage({ code, row }: KvError): boolean {
  return row.retryable || code === 'KV_ANSWER_LOST';
}

/**
 * Repeats a look through an outage. It tries the command's own client and the other members in turn,
 * because the given endpoints may never return, or may be the only ones that this machine can reach.
 */
class Looks<T> {
  readonly #watch: JobWatch;
  readonly #job: PolledJob<T>;
  readonly #others: FailoverClient;
  #clusterId: string | undefined;
  #usesOthers = false;

  constructor(watch: JobWatch, job: PolledJob<T>) {
    const { command, flags } = watch;
    this.#watch = watch;
    this.#job = job;
    this.#others = new FailoverClient(command.endpoints(), (to) => command.connect(flags, to));
    if (job.members !== undefined) this.#learn(job.members);
  }

  /** Returns the next look that succeeds. @throws as `pollJob` */
  async next(): Promise<T> {
    const { command, signal } = this.#watch;
    const { display, waiting, back, failure = (error: KvError) => error } = this.#job;
    const sinceMs = performance.now();
    let isNoted = false;
    let error: KvError | undefined;
    for (let failures = 0; ; failures++) {
      const earlier = error;
      const found = await pollOnce(() => this.#look(earlier), signal);
      if (!(found instanceof KvError)) {
        if (isNoted) await command.note(cleanText(back ?? 'The cluster is responding again.'));
        return found;
      }
      error = found;
      const hasLeft = this.#clusterId !== undefined && LEFT.has(error.code);
      if (!isOutage(error) && !hasLeft) throw failure(error, false);
      const silentMs = performance.now() - sinceMs;
      if (silentMs > OUTAGE_MS) throw failure(error, true);
      if (!isNoted && silentMs >= SILENT_MS) {
        isNoted = true;
        await display.end();
        await command.note(waiting?.(error) ?? `${cleanText(error.message)}; retrying`);
      }
      this.#usesOthers = !this.#usesOthers && this.#others.size > 0;
      await this.pause(failures);
    }
  }

  /** Waits longer with each of the `earlier` polls. @throws the signal's reason */
  async pause(earlier: number): Promise<void> {
    const { signal } = this.#watch;
    const maxMs = Math.max(POLL_MS.min, POLL_MS.perNode * this.#others.size);
    const ms = backoffMs({ baseMs: maxMs / FIRST_POLL_FACTOR, maxMs }, earlier);
    await sleep(ms, undefined, { signal }).catch(() => signal.throwIfAborted());
  }

  close(): void {
    this.#others.close();
  }

  #learn(members: KnownMembers): void {
    this.#clusterId ??= members.clusterId;
    this.#others.learn(members);
  }

  #look(earlier: KvError | undefined): Promise<T> {
    const look = async (client: KvClient): Promise<T> => {
      if (earlier !== undefined) await this.#checkCluster(client, earlier);
      return await this.#job.look(client, (members) => this.#learn(members));
    };
    return this.#usesOthers ? this.#others.use(look) : look(this.#watch.client);
  }

  /** After a failure, a node of another cluster may respond. Its jobs have the same ids. */
  async #checkCluster(client: KvClient, earlier: KvError): Promise<void> {
    if (this.#clusterId === undefined) return;
    const described = await client.describe().catch(expected);
    if (!(described instanceof KvError)) {
      if (described.clusterId !== this.#clusterId) throw earlier;
    }
    // A node that loads a backup refuses to describe itself, but still reports its progress.
    else if (described.code !== 'KV_NOT_READY') throw this.#usesOthers ? earlier : described;
  }
}
