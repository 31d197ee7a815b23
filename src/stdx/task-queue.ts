/** Runs tasks one after another. Unlike a `Semaphore`, it refuses none, so its callers bound it. */
export class TaskQueue {
  #last: Promise<unknown> = Promise.resolve();

  /** Resolves when the tasks queued so far have finished or failed. */
  get settled(): Promise<unknown> {
    return this.#last;
  }

  /** Only the caller gets the task's error. The next task still runs. */
  run<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#last.then(task);
    this.#last = result.catch(() => undefined);
    return result;
  }
}
