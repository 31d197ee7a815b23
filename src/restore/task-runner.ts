import type { Share, Wait } from '../core/backup/snapshot.js';
import { backoffMs } from '../stdx/backoff.js';
import { readU32be, utf8Decode, utf8Encode, writeU32be } from '../stdx/bytes.js';
import { crc32c } from '../stdx/crc32c.js';
import { damagedWork, type WorkFolder } from './work-folder.js';

/** One step of a restore, divided into numbered tasks whose results are plain data. */
export interface Stage<T> {
  readonly name: string;
  readonly tasks: number;
  readonly run: (task: number) => Promise<T>;
}

const CHECKSUM = 4;
const POLLING = { baseMs: 10, maxMs: 2_000 };
/** The missing workers are named after about 3 s, and then every 5 minutes. */
const NAMED_ROUNDS = { first: 8, every: 150 };

/**
 * Runs a process's tasks, and waits for those of the other processes.
 *
 * Each worker owns a fixed run of a stage's tasks, and its jobs take turns in it. A task is done
 * once its result is in the folder, so a restarted process repeats at most one. Tasks are safe to
 * repeat, which is why there are no locks or leases.
 */
export class TaskRunner {
  readonly #folder: WorkFolder;
  readonly #share: Share;
  readonly #wait: Wait;

  constructor(folder: WorkFolder, share: Share, wait: Wait) {
    this.#folder = folder;
    this.#share = share;
    this.#wait = wait;
  }

  /** Returns the numbers of this worker's tasks. */
  tasksOfWorker(tasks: number): readonly number[] {
    const { worker, workers } = this.#share;
    const from = Math.floor(((worker - 1) * tasks) / workers);
    const to = Math.floor((worker * tasks) / workers);
    return Array.from({ length: to - from }, (_, at) => from + at);
  }

  /** Returns the numbers of the tasks that this process runs. */
  tasksOfJob(tasks: number): readonly number[] {
    const { job, jobs } = this.#share;
    return this.tasksOfWorker(tasks).filter((_, at) => at % jobs === job);
  }

  /** Returns the results of this worker's tasks, in order. */
  async runOwnTasks<T>({ name, tasks, run }: Stage<T>): Promise<readonly T[]> {
    for (const task of this.tasksOfJob(tasks))
      if ((await this.load(`${name}-${task}`)) === undefined)
        await this.store(`${name}-${task}`, await run(task));
    const names = this.tasksOfWorker(tasks).map((task) => `${name}-${task}`);
    return await this.#loadAll<T>(names, false);
  }

  /** Publishes this worker's summary of a stage, and returns that of every worker, in order. */
  async exchange<T>(stage: string, summary: T): Promise<readonly T[]> {
    const { worker, workers, job } = this.#share;
    if (job === 0) await this.store(`${stage}-worker-${worker}`, summary);
    const names = Array.from({ length: workers }, (_, at) => `${stage}-worker-${at + 1}`);
    return await this.#loadAll<T>(names, job === 0);
  }

  /** Returns the results of all workers' tasks, in order. */
  async runAllTasks<T>(stage: Stage<T>): Promise<readonly T[]> {
    return (await this.exchange(stage.name, await this.runOwnTasks(stage))).flat();
  }

  /** Makes the next run repeat a task. */
  async forget(stage: string, task: number): Promise<void> {
    await this.#folder.remove(`${stage}-${task}`);
  }

  /** Makes all workers repeat a stage that ended with an exchange. */
  async forgetAll(stage: string, tasks: number): Promise<void> {
    for (let at = 1; at <= this.#share.workers; at++) await this.forget(`${stage}-worker`, at);
    for (let task = 0; task < tasks; task++) await this.forget(stage, task);
  }

  /** Writes `crc32c u32be | JSON`. */
  async store(name: string, result: unknown): Promise<void> {
    const bytes = utf8Encode(' '.repeat(CHECKSUM) + JSON.stringify(result));
    writeU32be(bytes, 0, crc32c(bytes.subarray(CHECKSUM)));
    const file = await this.#folder.create(name);
    await file.append(bytes);
    await file.commit();
  }

  /** Returns what `store` wrote, or undefined. @throws KvError KV_IO_FAILED */
  async load(name: string): Promise<unknown> {
    const file = await this.#folder.open(name);
    if (file === undefined) return undefined;
    const bytes = await file.read(0, file.sizeBytes);
    await file.close();
    const text = bytes.subarray(CHECKSUM);
    if (text.length === 0 || readU32be(bytes, 0) !== crc32c(text)) throw damagedWork();
    return JSON.parse(utf8Decode(text));
  }

  /** Polls one file at a time, so that the load on a shared mount is linear in the workers. */
  async #loadAll<T>(names: readonly string[], namesWorkers: boolean): Promise<readonly T[]> {
    const results: T[] = [];
    for (let round = 0; results.length < names.length;) {
      const result = await this.load(names[results.length]!);
      if (result !== undefined) {
        results.push(result as T);
        continue;
      }
      const missing: number[] = [];
      if (namesWorkers && round % NAMED_ROUNDS.every === NAMED_ROUNDS.first)
        for (let at = results.length; at < names.length; at++)
          if ((await this.load(names[at]!)) === undefined) missing.push(at + 1);
      await this.#wait(backoffMs(POLLING, round++), missing);
    }
    return results;
  }
}
