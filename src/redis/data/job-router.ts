import { KvError } from '../../core/errors.js';
import type { ErrorReply, Reply } from '../reply.js';
import { DATA_LIMITS } from './data-limits.js';
import { failureReply } from './failure-reply.js';
import { JobOrder } from './job-order.js';
import type { JobQueues, QueueSet } from './job-queues.js';
import { distinct, tooManyKeys, writes, type JobContent, type Target } from './job.js';
import { queueNameOf } from './queue-name.js';
import { SplitCommand } from './split.js';
import type { WindowShare } from './window-share.js';

/** A command, or the commands of a transaction. */
export interface Work extends Pick<JobContent, 'commands' | 'watched'> {
  /** Gets the reply of each command, the error of the whole, or the news that a watched key changed. */
  readonly done: (result: Reply[] | ErrorReply | 'changed') => void;
}

/** Where the latest job of a connection ran. */
interface Scope {
  readonly identity: string;
  readonly namespace: string;
  readonly isLww: boolean;
  readonly set: QueueSet;
}

/** Turns the commands of one connection into jobs, and chooses their queues. */
export class JobRouter {
  readonly share: WindowShare;
  readonly order: JobOrder;
  readonly #queues: JobQueues;
  readonly #id: number;
  #scope: Scope | undefined;

  constructor(queues: JobQueues, id: number, share: WindowShare) {
    this.share = share;
    this.order = new JobOrder(queues, share);
    this.#queues = queues;
    this.#id = id;
  }

  /** Whether split commands have made more jobs than the connection's limits allow for. */
  get isFull(): boolean {
    return this.order.size > DATA_LIMITS.connectionJobs;
  }

  run(target: Target, work: Work): void {
    const { commands, watched, done } = work;
    const { set, isLww } = this.#scopeOf(target);
    const start = (job: JobContent): void => this.#start(target, job, set);
    if (isLww && watched === undefined && SplitCommand.fits(commands[0]!)) {
      new SplitCommand(commands[0]!, start, done).run();
      return;
    }
    const end: JobContent['done'] = (result) =>
      done(result instanceof KvError ? failureReply(result) : result);
    const keys = keysOfWork(work);
    if (keys === undefined) end(tooManyKeys());
    else start({ commands, keys, watched, done: end });
  }

  #start(target: Target, job: JobContent, set: QueueSet): void {
    const name = queueNameOf(job.keys, this.#id);
    if (name.kind !== 'cross-partition' || !writes(job.commands)) {
      this.order.add(target, job, { set, name });
      return;
    }
    const use = set.uses.enter(job.keys);
    const done: JobContent['done'] = (result) => {
      use.leave();
      job.done(result);
    };
    this.order.add(target, { ...job, done }, { set, name: use.name });
  }

  #scopeOf({ access, namespace }: Target): Scope {
    const { identity } = access;
    const isLww = access.modeOf(namespace) === 'lww';
    const old = this.#scope;
    const isSame = old?.identity === identity && old.namespace === namespace;
    if (isSame && old.isLww === isLww) return old;
    const set = this.#queues.setFor(identity, namespace, isLww);
    return (this.#scope = { identity, namespace, isLww, set });
  }
}

/** Returns the keys of a job, or undefined if it writes and has too many. One command counts its repeats too. */
function keysOfWork({ commands, watched }: Work): readonly Uint8Array[] | undefined {
  let all = commands[0]?.keys ?? [];
  if (watched !== undefined) {
    const joined = watched.map(({ key }) => key);
    for (const { keys } of commands) for (const key of keys) joined.push(key);
    all = joined;
  }
  const keys = commands.some((one) => one.keys.length > DATA_LIMITS.keys) ? all : distinct(all);
  if (keys.length <= DATA_LIMITS.keys) return keys;
  return writes(commands) ? undefined : all;
}
