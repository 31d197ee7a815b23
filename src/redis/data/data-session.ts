import { asKvError, KvError } from '../../core/errors.js';
import { mapped } from '../../pacing/incremental.js';
import { byteText } from '../../stdx/byte-text.js';
import { formatSize } from '../../stdx/size.js';
import { allSteps } from '../../stdx/steps.js';
import { errorReply, isErrorReply, limitReply, OK, type ErrorReply, type Reply } from '../reply.js';
import {
  arityError,
  hasValidArity,
  isValidKey,
  keysOf,
  type Args,
  type CommandSpec,
} from './command.js';
import { integerOf, NOT_AN_INTEGER } from './commands/arguments.js';
import { DATA_LIMITS } from './data-limits.js';
import { failureReply } from './failure-reply.js';
import type { DataOptions } from './job-queues.js';
import type { JobRouter } from './job-router.js';
import { distinct, keyCommandOf, type KeyCommand, type Target } from './job.js';
import { replyBytes, replySizeRefusal } from './run-job.js';
import { TimeSlice } from './time-slice.js';
import { extendWatch, OTHER_DATABASE, type Watch } from './watch.js';
import type { WindowShare } from './window-share.js';

/** A command of the table, and where it runs. */
export interface CommandRequest extends Target {
  readonly spec: CommandSpec;
  /** They must not change until the reply, which inside MULTI is that of EXEC. */
  readonly args: Args;
}

/** A command without keys, such as PING. */
type LocalCommand = () => Reply | Promise<Reply>;
type Done = (reply: Reply) => void;

/** The commands since MULTI. */
interface Transaction {
  commands: (CommandRequest | LocalCommand)[];
  bytes: number;
  /** It has a command without keys, which no queue can keep in order. */
  isBarrier: boolean;
  isAborted: boolean;
}

/** A transaction at its EXEC. */
interface Prepared extends Pick<Transaction, 'commands'> {
  readonly watch: Watch | undefined;
  readonly keyCommands: readonly KeyCommand[];
}

const QUEUED: Reply = { kind: 'status', text: 'QUEUED' };
const ABORTED = errorReply('EXECABORT Transaction discarded because of previous errors.');
const NO_SCRIPTS = limitReply('ERR scripts are not available on this listener');

/** Runs the commands on keys of one connection, and holds its MULTI and WATCH state. */
export class DataSession {
  readonly #router: JobRouter;
  readonly #options: DataOptions;
  #transaction: Transaction | undefined;
  #watch: Watch | undefined;
  /** The keys of WATCH commands that failed. A transaction must not run without their guard. */
  readonly #unguarded = new Set<string>();

  constructor(router: JobRouter, options: DataOptions) {
    this.#router = router;
    this.#options = options;
  }

  get share(): WindowShare {
    return this.#router.share;
  }

  /** Says whether more commands follow at once. Those that were run meanwhile start together. */
  setGathering(isGathering: boolean): void {
    this.#router.order.setGathering(isGathering);
  }

  /** The number of commands queued since MULTI, or undefined outside a transaction. */
  get queued(): number | undefined {
    return this.#transaction?.commands.length;
  }

  /** Whether the command must start after all earlier replies, and end before any later command. */
  isBarrier({ name }: CommandSpec, args: Args): boolean {
    const transaction = this.#transaction;
    if (transaction === undefined)
      return name === 'watch' || args.length > DATA_LIMITS.keys || this.#router.isFull;
    if (name !== 'exec') return false;
    const isLong = transaction.commands.length > DATA_LIMITS.atOnce;
    return transaction.isBarrier || isLong || this.#router.isFull;
  }

  /**
   * Runs a command, or queues it inside MULTI. Commands take effect in the order
   * of these calls. `done` is called exactly once, possibly before this returns.
   */
  run(request: CommandRequest, done: Done): void {
    const { spec, args } = request;
    if (!hasValidArity(spec, args)) done(this.#refuseArity(spec));
    else if (spec.group !== 'transactions') this.#runOnKeys(request, done);
    else if (this.#transaction !== undefined) this.#controlInside(this.#transaction, request, done);
    else if (spec.name === 'watch') void this.#startWatch(request).then(done);
    else done(this.#controlOutside(spec));
  }

  /** Queues a command without keys inside MULTI. EXEC calls `run` once, if the transaction applies. */
  queue(run: LocalCommand, args: Args = []): Reply {
    return this.#enqueue(run, args);
  }

  /** Notes that a command was refused. Inside MULTI, this makes EXEC fail. */
  noteRefusal(): void {
    if (this.#transaction === undefined) return;
    this.#transaction.isAborted = true;
    this.#transaction.commands = [];
  }

  /** Returns the reply for a wrong number of arguments, which for EXEC ends the transaction. */
  #refuseArity({ name }: CommandSpec): ErrorReply {
    const error = this.#refuse(arityError(name));
    if (name !== 'exec') return error;
    this.reset();
    return errorReply(error.text.replace('ERR', 'EXECABORT Transaction discarded because of:'));
  }

  /** Discards the transaction and the watched keys. */
  reset(): void {
    this.#transaction = undefined;
    this.#watch = undefined;
    this.#unguarded.clear();
  }

  #refuse(error: ErrorReply): ErrorReply {
    this.noteRefusal();
    return error;
  }

  #runOnKeys(request: CommandRequest, done: Done): void {
    const { spec, access, namespace } = request;
    const refusal = access.refusal(spec.isWrite ? 'write' : 'read', namespace);
    if (refusal !== undefined || this.#transaction !== undefined) {
      done(refusal === undefined ? this.#enqueue(request) : this.#refuse(failureReply(refusal)));
      return;
    }
    const command = this.#keyCommandOf(request);
    if (isErrorReply(command.script)) {
      done(command.script);
      return;
    }
    this.#router.run(request, {
      commands: [command],
      watched: undefined,
      done: (result) => done(Array.isArray(result) ? result[0]! : replyOf(result)),
    });
  }

  #controlOutside({ name }: CommandSpec): Reply {
    if (name === 'multi')
      this.#transaction = {
        commands: [],
        bytes: 0,
        isBarrier: false,
        isAborted: false,
      };
    else if (name === 'unwatch') this.reset();
    else return errorReply(`ERR ${name.toUpperCase()} without MULTI`);
    return OK;
  }

  #controlInside({ commands, isAborted }: Transaction, request: CommandRequest, done: Done): void {
    const { name } = request.spec;
    if (name !== 'exec' && name !== 'discard') {
      const nested = errorReply(`ERR Command '${name}' not allowed inside a transaction`);
      done(name === 'unwatch' ? this.queue(() => OK) : this.#refuse(nested));
      return;
    }
    const watch = this.#watch;
    const isUnguarded = this.#unguarded.size > 0;
    this.reset();
    if (name === 'discard') done(OK);
    else if (isAborted) done(ABORTED);
    else if (isUnguarded) done(errorReply('EXECABORT Transaction discarded because WATCH failed.'));
    else this.#prepare(request, { commands, watch }, done);
  }

  async #startWatch({ spec, args, access, namespace }: CommandRequest): Promise<Reply> {
    const keys = distinct(keysOf(spec, args));
    // The set stops at one key more than can be watched. It then never empties, so EXEC fails.
    for (const key of keys)
      if (this.#unguarded.size <= DATA_LIMITS.keys) this.#unguarded.add(byteText(key));
    const refusal = access.refusal('read', namespace);
    if (refusal !== undefined) return failureReply(refusal);
    try {
      const watch = await extendWatch(this.#watch, { access, namespace, keys }, this.#options);
      if (isErrorReply(watch)) return watch;
      this.#watch = watch;
      for (const key of keys) this.#unguarded.delete(byteText(key));
      return OK;
    } catch (error) {
      return failureReply(asKvError(error));
    }
  }

  #enqueue(command: CommandRequest | LocalCommand, localArgs: Args = []): Reply {
    const transaction = this.#transaction;
    if (transaction === undefined || transaction.isAborted) return QUEUED;
    const isLocal = typeof command === 'function';
    transaction.bytes += DATA_LIMITS.argumentBytes;
    for (const { length } of isLocal ? localArgs : command.args)
      transaction.bytes += DATA_LIMITS.argumentBytes + length;
    if (transaction.bytes > DATA_LIMITS.queuedBytes) {
      const message = `the commands after MULTI can take at most ${formatSize(DATA_LIMITS.queuedBytes)}; send fewer, or send the pipeline without MULTI`;
      return this.#refuse(failureReply(new KvError('KV_VALUE_TOO_LARGE', message)));
    }
    transaction.commands.push(command);
    transaction.isBarrier ||= isLocal;
    return QUEUED;
  }

  /** A long transaction is a barrier, so its commands need not be ready before EXEC returns. */
  #prepare(target: Target, queued: Omit<Prepared, 'keyCommands'>, done: Done): void {
    const requests = queued.commands.filter((one) => typeof one !== 'function');
    const keyCommands = mapped(requests, DATA_LIMITS.atOnce, (one) => this.#keyCommandOf(one));
    const exec = (ready: KeyCommand[]): void =>
      this.#exec(target, { keyCommands: ready, ...queued }, done);
    if (requests.length <= DATA_LIMITS.atOnce) exec(allSteps(keyCommands));
    else void new TimeSlice(this.#options.clock).run(keyCommands).then(exec);
  }

  #exec(
    { access, namespace, staleness, abandoned }: Target,
    { commands, watch, keyCommands }: Prepared,
    done: Done,
  ): void {
    const watched = watch?.keys ?? [];
    const home = watched.length > 0 ? (watch?.namespace ?? namespace) : namespace;
    if (home !== namespace && keyCommands.length > 0) {
      done(OTHER_DATABASE);
      return;
    }
    const end = (result: Reply[] | ErrorReply | 'changed'): void => {
      if (!Array.isArray(result)) done(replyOf(result));
      else if (keyCommands.length === commands.length) done(result);
      else void withLocalReplies(commands, result, new TimeSlice(this.#options.clock)).then(done);
    };
    if (keyCommands.length === 0 && watched.length === 0) end([]);
    else
      this.#router.run(
        { access, namespace: home, staleness, abandoned },
        { commands: keyCommands, watched, done: end },
      );
  }

  #keyCommandOf({ spec, args }: CommandRequest): KeyCommand {
    const { clock, prepareScript } = this.#options;
    if (spec.group !== 'scripting') return keyCommandOf(spec, args, clock.wallMs());
    const keys = scriptKeysOf(args);
    if (isErrorReply(keys)) return { spec, args, effect: 'update', keys: [], script: keys };
    return {
      spec,
      args,
      effect: 'update',
      keys,
      script: prepareScript?.(args, this) ?? NO_SCRIPTS,
    };
  }
}

function replyOf(result: ErrorReply | 'changed'): Reply {
  return result === 'changed' ? { kind: 'null-array' } : result;
}

/**
 * Runs the commands without keys, and puts their replies between those of the others. Once they
 * exceed the limit of a reply, the rest fail one by one, because the transaction has applied.
 */
async function withLocalReplies(
  commands: Transaction['commands'],
  replies: readonly Reply[],
  slice: TimeSlice,
): Promise<Reply> {
  const all: Reply[] = [];
  let next = 0;
  let bytes = 0;
  let refusal: ErrorReply | undefined;
  for (const command of commands) {
    if (typeof command !== 'function') all.push(replies[next++]!);
    else if (refusal !== undefined) all.push(refusal);
    else {
      const reply = await localReply(command);
      all.push(reply);
      bytes += replyBytes(reply);
      const error = replySizeRefusal(bytes);
      refusal = error && failureReply(error);
      if (slice.isOver()) await slice.next();
    }
  }
  return all;
}

async function localReply(command: LocalCommand): Promise<Reply> {
  try {
    return await command();
  } catch (error) {
    return failureReply(asKvError(error));
  }
}

function scriptKeysOf(args: Args): readonly Uint8Array[] | ErrorReply {
  const count = integerOf(args[2]!);
  if (count === undefined) return NOT_AN_INTEGER;
  if (count < 0n) return errorReply("ERR Number of keys can't be negative");
  if (count > args.length - 3)
    return errorReply("ERR Number of keys can't be greater than number of args");
  return args.slice(3, 3 + Number(count)).filter(isValidKey);
}
