import type { Login } from '../../env/login.js';
import { errorReply, type Reply } from '../reply.js';
import type { Args, CommandSpec } from './command.js';

/** A command of the table with a valid arity, and where it runs. */
export interface DataCall {
  readonly spec: CommandSpec;
  /** They must not change until the reply, which inside MULTI is that of EXEC. */
  readonly args: Args;
  /** It must stay open until the reply. */
  readonly login: Login;
  readonly namespace: string;
}

/** The transaction state of one connection. */
export class DataSession {
  /** The number of commands queued since MULTI, or undefined outside a transaction. */
  get queued(): number | undefined {
    return undefined;
  }

  /** Whether the command must start after all earlier replies, and end before any later command. */
  isBarrier(_spec: CommandSpec, _args: Args): boolean {
    return false;
  }

  /**
   * Runs a command, or queues it inside MULTI. Commands on one partition take effect in the order
   * of these calls. `done` is called exactly once, possibly before this returns.
   */
  run(_call: DataCall, done: (reply: Reply) => void): void {
    done(errorReply('ERR unknown command'));
  }

  /** Queues a command without keys inside MULTI. EXEC calls `run` once, if the transaction applies. */
  queue(_run: () => Reply | Promise<Reply>): Reply {
    return errorReply('ERR unknown command');
  }

  /** Notes that a command was refused. Inside MULTI, this makes EXEC fail. */
  noteRefusal(): void {}

  /** Discards the transaction and the watched keys. */
  reset(): void {}
}
