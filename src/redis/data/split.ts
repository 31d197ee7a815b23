import { KvError } from '../../core/errors.js';
import { partitionOf } from '../../core/ring/token.js';
import { byteText } from '../../stdx/byte-text.js';
import { errorReply, OK, type ErrorReply, type Reply } from '../reply.js';
import { keysOf } from './command.js';
import { DATA_LIMITS } from './data-limits.js';
import { failureReply } from './failure-reply.js';
import { distinct, type JobContent, type JobResult, type KeyCommand } from './job.js';
import { replyBytes, replySizeRefusal } from './run-job.js';

/**
 * Runs a command on several keys in `lww` mode, as a job for each partition. A command with more keys
 * than a transaction can have starts that many at a time, so it must be a barrier.
 */
export class SplitCommand {
  readonly #command: KeyCommand;
  readonly #start: (job: JobContent) => void;
  readonly #done: (result: Reply[] | ErrorReply) => void;
  /** The position in the arguments of the first key that has no job yet. */
  #next = 1;
  #running = 0;
  #error: KvError | undefined;
  #hasSucceeded = false;
  /** What MGET has read, or how many keys another command has counted. */
  readonly #values: Reply[] = [];
  #count = 0;
  #bytes = 0;

  constructor(
    command: KeyCommand,
    start: (job: JobContent) => void,
    done: (result: Reply[] | ErrorReply) => void,
  ) {
    this.#command = command;
    this.#start = start;
    this.#done = done;
  }

  /** Whether the command treats each of its keys by itself. */
  static fits({ spec, effect, keys }: KeyCommand): boolean {
    return keys.length > 1 && spec.keys[1] < 0 && effect !== 'update';
  }

  run(): void {
    const { spec, args, effect } = this.#command;
    const groups = this.#takeGroups();
    this.#running = groups.length;
    for (const positions of groups) {
      const own = [args[0]!];
      for (const at of positions) own.push(...args.slice(at, at + spec.keys[2]));
      const keys = keysOf(spec, own);
      this.#start({
        commands: [{ spec, args: own, effect, keys, script: undefined }],
        keys: distinct(keys),
        watched: undefined,
        done: (result) => this.#end(positions, result),
      });
    }
  }

  /** Returns the positions of the next keys, in groups that have one partition and fit a batch. */
  #takeGroups(): number[][] {
    const { spec, args } = this.#command;
    const groups: number[][] = [];
    const filling = new Map<string, number[]>();
    for (let count = 0; count < DATA_LIMITS.keys && this.#next < args.length; count++) {
      const partition = byteText(partitionOf(args[this.#next]!));
      let group = filling.get(partition);
      if (group === undefined || group.length === DATA_LIMITS.batchKeys) {
        group = [];
        groups.push(group);
        filling.set(partition, group);
      }
      group.push(this.#next);
      if (spec.name === 'mget') this.#values.push(null);
      this.#next += spec.keys[2];
    }
    return groups;
  }

  #end(positions: readonly number[], result: JobResult): void {
    if (Array.isArray(result)) this.#collect(positions, result[0]!);
    else if (result instanceof KvError && this.#error?.outcome !== 'unknown') this.#error = result;
    if (--this.#running > 0) return;
    const { spec, args } = this.#command;
    if (this.#error !== undefined) this.#done(this.#replyTo(this.#error));
    else if (this.#next < args.length) this.run();
    else if (spec.name === 'mget') this.#done([this.#values]);
    else this.#done([spec.name === 'mset' ? OK : this.#count]);
  }

  #collect(positions: readonly number[], reply: Reply): void {
    this.#hasSucceeded = true;
    if (typeof reply === 'number') this.#count += reply;
    if (!Array.isArray(reply)) return;
    this.#error ??= replySizeRefusal((this.#bytes += replyBytes(reply)));
    if (this.#error !== undefined) return;
    for (const [index, at] of positions.entries()) this.#values[at - 1] = reply[index] as Reply;
  }

  #replyTo(error: KvError): ErrorReply {
    if (this.#command.effect === 'read' || !this.#hasSucceeded) return failureReply(error);
    const rest = error.outcome === 'not_applied' ? 'were not' : 'may or may not be';
    return errorReply(
      `ERR ${error.code} partly applied: some keys were written, and the others ${rest}: ${error.message}`,
    );
  }
}
