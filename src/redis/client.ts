import type { KvError } from '../core/errors.js';
import type { Credentials, LogIn, CallerAccess } from '../env/caller-access.js';
import { assert } from '../stdx/assert.js';
import { onAbort } from '../stdx/on-abort.js';
import type { DataSession } from './data/data-session.js';
import { failureReply } from './data/failure-reply.js';
import type { LockChannels } from './lock-channels.js';
import type { Protocol } from './reply-writer.js';
import { errorReply, type Reply } from './reply.js';

export interface ClientParts {
  readonly id: number;
  /** The `host:port` of both ends. */
  readonly address: string;
  readonly localAddress: string;
  /** Monotonic. */
  readonly openedMs: number;
  readonly session: DataSession;
  readonly channels: LockChannels;
  readonly logIn: LogIn;
  /** Called when the login is no longer accepted. */
  readonly lockedOut: () => void;
}

/** The state of one connection that commands read and change. */
export class Client {
  readonly parts: ClientParts;
  protocol: Protocol = 2;
  database = 0;
  name = '';
  libraryName = '';
  libraryVersion = '';
  lastCommand = 'NULL';
  lastCommandMs: number;
  /** Once set, the connection starts no more commands, and a long one stops early. */
  isClosing = false;
  #access: CallerAccess | undefined;
  #stopWatching: (() => void) | undefined;

  constructor(parts: ClientParts) {
    this.parts = parts;
    this.lastCommandMs = parts.openedMs;
  }

  get isLoggedIn(): boolean {
    return this.#access !== undefined;
  }

  get access(): CallerAccess {
    assert(this.#access !== undefined, 'the connection logs in before it runs this command');
    return this.#access;
  }

  /** The name that Redis clients see. */
  get user(): string {
    return this.#access?.user ?? 'default';
  }

  /**
   * Logs in, unless `accepts` rejects the new login. After a failure, the earlier login stays. No
   * other command may be running.
   * @throws KvError
   */
  async logIn(
    credentials?: Credentials,
    accepts?: (access: CallerAccess) => boolean,
  ): Promise<boolean> {
    const access = await this.parts.logIn(credentials);
    if (accepts?.(access) === false) {
      access.close();
      return false;
    }
    this.logOut();
    this.#access = access;
    if (access.ended.aborted) this.parts.lockedOut();
    else this.#stopWatching = onAbort(access.ended, this.parts.lockedOut);
    return true;
  }

  logOut(): void {
    this.parts.channels.clear();
    this.#stopWatching?.();
    this.#access?.close();
    this.#stopWatching = undefined;
    this.#access = undefined;
  }
}

/** Returns the reply to a failed login: Redis's text for a refusal, with any reason that it lacks. */
export function loginFailure(error: KvError, refusalText: string): Reply {
  if (error.code !== 'KV_FORBIDDEN') return failureReply(error);
  const isPlain = error.reason === 'login-required' || error.reason === 'wrong-password';
  return errorReply(isPlain ? refusalText : `${refusalText} (${error.message})`);
}
