import { KvError } from '../../core/errors.js';
import { partitionOf } from '../../core/ring/token.js';
import { byteText } from '../../stdx/byte-text.js';
import { equalBytes } from '../../stdx/bytes.js';
import type { ErrorReply, Reply } from '../reply.js';
import { DATA_LIMITS } from './data-limits.js';
import { failureReply } from './failure-reply.js';
import { JobOrder, type Route } from './job-order.js';
import { distinct, tooManyKeys, type JobContent, type Target } from './job.js';
import type { Lane } from './lane.js';
import type { PartitionQueues } from './partition-queues.js';
import { SplitCommand } from './split.js';

/** A command, or the commands of a transaction. */
export interface Work extends Pick<JobContent, 'steps' | 'watched'> {
  /** Gets the reply of each step, the error of the whole, or the news that a watched key changed. */
  readonly done: (result: Reply[] | ErrorReply | 'changed') => void;
}

/** What the routes of a connection's jobs are made from. */
interface Scope {
  readonly identity: string;
  readonly namespace: string;
  readonly isLww: boolean;
  /** The start of the names of its queues. */
  readonly prefix: string;
}

/** Turns the commands of one connection into jobs, and chooses their queues. */
export class StepRunner {
  readonly lane: Lane;
  readonly order: JobOrder;
  readonly #isUnordered: boolean;
  readonly #id: number;
  #scope: Scope | undefined;

  constructor(queues: PartitionQueues, id: number, lane: Lane) {
    this.lane = lane;
    this.order = new JobOrder(queues, lane);
    this.#isUnordered = queues.options.isUnordered;
    this.#id = id;
  }

  /** Whether split commands have made more jobs than the connection's limits allow for. */
  get isFull(): boolean {
    return this.order.size > DATA_LIMITS.connectionJobs;
  }

  run(target: Target, work: Work): void {
    const { steps, watched, done } = work;
    const scope = this.#scopeOf(target);
    const start = (job: JobContent): void =>
      this.order.add(target, job, this.#routeOf(scope, job.keys));
    if (scope.isLww && watched === undefined && SplitCommand.fits(steps[0]!)) {
      new SplitCommand(steps[0]!, start, done).run();
      return;
    }
    const end: JobContent['done'] = (result) =>
      done(result instanceof KvError ? failureReply(result) : result);
    const keys = keysOfWork(work);
    if (keys === undefined) end(tooManyKeys());
    else start({ steps, keys, watched, done: end });
  }

  /**
   * Jobs share a queue so that they share batches, and do not compete: those of one partition, and
   * those across partitions that start with the same one. Large jobs queue with others of their size.
   */
  #routeOf({ prefix, isLww }: Scope, keys: readonly Uint8Array[]): Route {
    const isOrdered = !isLww && !this.#isUnordered;
    const runScope = isOrdered ? prefix : undefined;
    const alone = (name: string, wideKeys: number): Route => ({
      name,
      wideKeys,
      company: name,
      runScope,
    });
    // A script may go on to use any key.
    if (keys.length === 0) return alone(`own ${this.#id}${prefix}`, 0);
    const partition = partitionOf(keys[0]!);
    const name = prefix + byteText(partition);
    if (keys.length === 1 || keys.every((key) => equalBytes(partitionOf(key), partition)))
      return { name, wideKeys: 0, company: isOrdered ? name : prefix, runScope };
    if (keys.length <= DATA_LIMITS.batchKeys) return alone(`wide ${name}`, DATA_LIMITS.batchKeys);
    // The next power of two.
    const size = Math.min(1 << (32 - Math.clz32(keys.length - 1)), DATA_LIMITS.keys);
    return alone(`large ${size}${prefix}`, size);
  }

  /** In `lww` mode different keys cannot share a batch, so a connection has its own queues. */
  #scopeOf({ access, namespace }: Target): Scope {
    const { identity } = access;
    const isLww = access.modeOf(namespace) === 'lww';
    const old = this.#scope;
    const isSame = old?.identity === identity && old.namespace === namespace;
    if (isSame && old.isLww === isLww) return old;
    const prefix = JSON.stringify([identity, namespace, isLww ? this.#id : 0]);
    return (this.#scope = { identity, namespace, isLww, prefix });
  }
}

/** Returns the distinct keys, or undefined if there are too many. One command counts its repeats too. */
function keysOfWork({ steps, watched }: Work): readonly Uint8Array[] | undefined {
  if (steps.some(({ keys }) => keys.length > DATA_LIMITS.keys)) return undefined;
  if (watched === undefined) return distinct(steps[0]!.keys);
  const all = watched.map(({ key }) => key);
  for (const { keys } of steps) for (const key of keys) all.push(key);
  const keys = distinct(all);
  return keys.length > DATA_LIMITS.keys ? undefined : keys;
}
