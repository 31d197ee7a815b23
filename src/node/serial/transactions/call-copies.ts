import { expected, KvError } from '../../../core/errors.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

interface Running<T> {
  readonly deadlineMs: number;
  readonly end: Promise<T | KvError>;
}

/**
 * Runs the copies of a call one at a time. A client sends a waiting call again, and if each copy
 * took locks of its own, the waits would grow with every copy.
 */
export class CallCopies<T> {
  /** Bounded by the node's budget for client requests. */
  readonly #running = new Map<string, Running<T>>();

  /**
   * @param work gets the result of the copy that it has waited for, if that one succeeded
   * @throws KvError
   */
  async run(name: string, deadlineMs: number, work: (earlier?: T) => Promise<T>): Promise<T> {
    const before = this.#running.get(name);
    const start = async (earlier: T | KvError): Promise<T> => {
      if (!(earlier instanceof KvError)) return await work(earlier);
      // What has kept this node from serving one copy also concerns those that have waited behind it.
      if (earlier.code === 'KV_NOT_READY' && earlier.outcome === 'not_applied') throw earlier;
      // With no more time, this copy would not get the locks either, and might leave its outcome unknown.
      const hasMoreTime = deadlineMs > (before?.deadlineMs ?? 0) + SERIAL_LIMITS.replyMs;
      if (earlier.code === 'KV_CONTENDED' && !hasMoreTime) throw earlier;
      return await work();
    };
    // A copy must end by its own deadline. That of a hedge differs only by the delay of its message,
    // and a call stops waiting `replyMs` before its deadline.
    if (before !== undefined && before.deadlineMs > deadlineMs + SERIAL_LIMITS.replyMs)
      return await work();
    const end = (before === undefined ? work() : before.end.then(start)).catch(expected);
    this.#running.set(name, { deadlineMs, end });
    const result = await end;
    if (this.#running.get(name)?.end === end) this.#running.delete(name);
    if (result instanceof KvError) throw result;
    return result;
  }
}
