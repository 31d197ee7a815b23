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
import { distinct, stepOf, type Step, type Target } from './job.js';
import type { Lane } from './lane.js';
import type { DataOptions } from './partition-queues.js';
import { replyBytes, replySizeRefusal } from './run-steps.js';
import type { StepRunner } from './step-runner.js';
import { Turn } from './turn.js';
import { extendWatch, OTHER_DATABASE, type Watch } from './watch.js';

/** A command of the table, and where it runs. */
export interface DataCall extends Target {
  readonly spec: CommandSpec;
  /** They must not change until the reply, which inside MULTI is that of EXEC. */
  readonly args: Args;
}

/** A command without keys, such as PING. */
type LocalCommand = () => Reply | Promise<Reply>;
type Done = (reply: Reply) => void;

/** The commands since MULTI. */
interface Transaction {
  commands: (DataCall | LocalCommand)[];
  bytes: number;
  /** It has a command without keys, which no queue can keep in order. */
  isBarrier: boolean;
  isAborted: boolean;
}

/** A transaction at its EXEC. */
interface Prepared extends Pick<Transaction, 'commands'> {
  readonly watch: Watch | undefined;
  readonly steps: readonly Step[];
}

const QUEUED: Reply = { kind: 'status', text: 'QUEUED' };
const ABORTED = errorReply('EXECABORT Transaction discarded because of previous errors.');
const NO_SCRIPTS = limitReply('ERR scripts are not available on this listener');

/** Runs the commands on keys of one connection, and holds its MULTI and WATCH state. */
export class DataSession {
  readonly #runner: StepRunner;
  readonly #options: DataOptions;
  #transaction: Transaction | undefined;
  #watch: Watch | undefined;
  /** The keys of WATCH commands that failed. A transaction must not run without their guard. */
  readonly #unguarded = new Set<string>();

  constructor(runner: StepRunner, options: DataOptions) {
    this.#runner = runner;
    this.#options = options;
  }

  get lane(): Lane {
    return this.#runner.lane;
  }

  /** Says whether more commands follow at once. Those that were run meanwhile start together. */
  setGathering(isGathering: boolean): void {
    this.#runner.order.setGathering(isGathering);
  }

  /** The number of commands queued since MULTI, or undefined outside a transaction. */
  get queued(): number | undefined {
    return this.#transaction?.commands.length;
  }

  /** Whether the command must start after all earlier replies, and end before any later command. */
  isBarrier({ name }: CommandSpec, args: Args): boolean {
    const transaction = this.#transaction;
    if (transaction === undefined)
      return name === 'watch' || args.length > DATA_LIMITS.keys || this.#runner.isFull;
    if (name !== 'exec') return false;
    const isLong = transaction.commands.length > DATA_LIMITS.atOnce;
    return transaction.isBarrier || isLong || this.#runner.isFull;
  }

  /**
   * Runs a command, or queues it inside MULTI. Commands take effect in the order
   * of these calls. `done` is called exactly once, possibly before this returns.
   */
  run(call: DataCall, done: Done): void {
    const { spec, args } = call;
    if (!hasValidArity(spec, args)) done(this.#refuseArity(spec));
    else if (spec.group !== 'transactions') this.#runOnKeys(call, done);
    else if (this.#transaction !== undefined) this.#controlInside(this.#transaction, call, done);
    else if (spec.name === 'watch') void this.#startWatch(call).then(done);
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

  #runOnKeys(call: DataCall, done: Done): void {
    const { spec, access, namespace } = call;
    const refusal = access.refusal(spec.isWrite ? 'write' : 'read', namespace);
    if (refusal !== undefined || this.#transaction !== undefined) {
      done(refusal === undefined ? this.#enqueue(call) : this.#refuse(failureReply(refusal)));
      return;
    }
    const step = this.#stepOf(call);
    if (isErrorReply(step.script)) {
      done(step.script);
      return;
    }
    this.#runner.run(call, {
      steps: [step],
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

  #controlInside({ commands, isAborted }: Transaction, call: DataCall, done: Done): void {
    const { name } = call.spec;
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
    else this.#prepare(call, { commands, watch }, done);
  }

  async #startWatch({ spec, args, access, namespace }: DataCall): Promise<Reply> {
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

  #enqueue(command: DataCall | LocalCommand, localArgs: Args = []): Reply {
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

  /** A long transaction is a barrier, so its steps need not be ready before EXEC returns. */
  #prepare(target: Target, queued: Omit<Prepared, 'steps'>, done: Done): void {
    const calls = queued.commands.filter((one) => typeof one !== 'function');
    const steps = mapped(calls, DATA_LIMITS.atOnce, (one) => this.#stepOf(one));
    const exec = (ready: Step[]): void => this.#exec(target, { steps: ready, ...queued }, done);
    if (calls.length <= DATA_LIMITS.atOnce) exec(allSteps(steps));
    else void new Turn(this.#options.clock).run(steps).then(exec);
  }

  #exec(
    { access, namespace, staleness, abandoned }: Target,
    { commands, watch, steps }: Prepared,
    done: Done,
  ): void {
    const watched = watch?.keys ?? [];
    const home = watched.length > 0 ? (watch?.namespace ?? namespace) : namespace;
    if (home !== namespace && steps.length > 0) {
      done(OTHER_DATABASE);
      return;
    }
    const end = (result: Reply[] | ErrorReply | 'changed'): void => {
      if (!Array.isArray(result)) done(replyOf(result));
      else if (steps.length === commands.length) done(result);
      else void withLocalReplies(commands, result, new Turn(this.#options.clock)).then(done);
    };
    if (steps.length === 0 && watched.length === 0) end([]);
    else
      this.#runner.run(
        { access, namespace: home, staleness, abandoned },
        { steps, watched, done: end },
      );
  }

  #stepOf({ spec, args }: DataCall): Step {
    const { clock, prepareScript } = this.#options;
    if (spec.group !== 'scripting') return stepOf(spec, args, clock.wallMs());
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
  turn: Turn,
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
      if (turn.isOver()) await turn.next();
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
