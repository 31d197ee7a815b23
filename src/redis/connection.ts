import { asKvError, KvError } from '../core/errors.js';
import type { NamespaceIds } from '../core/views/slow-views.js';
import type { LogIn } from '../env/caller-access.js';
import type { Timer } from '../env/clock.js';
import type { Logger } from '../env/log.js';
import type { Backlog, PauseWatch } from '../measures/pause-watch.js';
import { FifoQueue } from '../stdx/fifo-queue.js';
import { formatSize } from '../stdx/size.js';
import { Client, loginFailure } from './client.js';
import type { Args } from './data/command.js';
import { wordOf } from './data/commands/arguments.js';
import type { DataCommands } from './data/data-commands.js';
import { DATA_LIMITS } from './data/data-limits.js';
import { failureReply } from './data/failure-reply.js';
import { replyBytes } from './data/run-job.js';
import { InputAge, type Staleness } from './input-age.js';
import { LISTENER_LIMITS } from './listener-limits.js';
import { LockChannels } from './lock-channels.js';
import { ReplyWriter } from './reply-writer.js';
import { errorReply, isErrorReply, type ErrorReply, type Reply } from './reply.js';
import { RequestParser, type ParsedCommand, type ParseProblem } from './request-parser.js';
import { resolve, type CommandLookup } from './server/command-lookup.js';
import type { Command } from './server/listener-command.js';
import { codeOf, type CloseReason, type ListenerMetrics } from './server/listener-metrics.js';
import type { Listener } from './server/listener.js';
import { firstKeyOf } from './server/slowlog-command.js';

/** What a connection needs from its socket. No method may call the connection before it returns. */
export interface RedisSocket {
  /** The `host:port` of both ends. */
  readonly address: string;
  readonly localAddress: string;
  /** Says how old its first input may be, if it has waited in an accept queue. */
  readonly backlog?: Backlog | undefined;
  /** Calls `sent` once the network has taken the bytes. There is one write at a time. */
  write(bytes: Uint8Array, sent: () => void): void;
  /** Stops or resumes the calls of `Connection.receive`. */
  setReading(isReading: boolean): void;
  /** Closes so that the client still gets what was written. */
  end(): void;
  destroy(): void;
}

/** What all connections of a listener share. */
export interface ConnectionContext {
  readonly listener: Listener;
  readonly commands: CommandLookup;
  readonly data: DataCommands;
  readonly metrics: ListenerMetrics;
  readonly log: Logger;
  readonly pauses: PauseWatch;
  /** Returns the reason why this listener takes no new clients, if there is one. */
  readonly refusal: () => KvError | undefined;
  /** Calls `run` once, after the input that has arrived on all sockets is handled. */
  readonly later: (run: () => void) => void;
  /** Whether this pass of the event loop has used up its time slice. */
  readonly isSliceOver: () => boolean;
  /** The connections without a login, oldest first, and since when they have none. */
  readonly anonymous: Map<Connection, number>;
  readonly forget: (connection: Connection) => void;
}

/** A command whose reply has not been encoded. */
interface Slot {
  readonly sizeBytes: number;
  readonly startMs: number;
  readonly startedIn: NamespaceIds | undefined;
  readonly command: Command | undefined;
  readonly staleness: Staleness;
  readonly database: number;
  readonly unreadMs: number;
  /** Set once the command runs. */
  args: Args | undefined;
  readonly queuedKey: Uint8Array | undefined;
  reply: Reply | undefined;
  /** The estimated size of the reply, if it is large, and whether an error has replaced it. */
  largeBytes: number;
  isDropped: boolean;
}

const NO_LOGIN = 'NOAUTH Authentication required.';
const NOT_IN_MULTI = errorReply('ERR Command not allowed inside a transaction');
const OVERSIZED = {
  argument: tooLarge('an argument', LISTENER_LIMITS.argumentBytes),
  command: tooLarge('the command', LISTENER_LIMITS.unfinishedBytes),
};
/** What a connection may leave unread without a login, or while the listener is full. */
const FEW_UNSENT_BYTES = 16 * 1024;
const FIRST_REPLY_BYTES = 1024 * 1024;
/** A reply of this size is never dropped. */
const SMALL_REPLY_BYTES = 16 * 1024;
const STALL_CHECK_MS = 1_000;
/** The commands that a connection starts between two looks at the time slice. */
const SLICE_COMMANDS = 64;

/** How long a draining connection may still start the commands that it has received. */
export const DRAIN_STARTS_MS = 1_000;

/**
 * One client's connection. It starts commands in their order and without waiting, except at
 * barriers, and replies in that order.
 *
 * Every command that starts gets a reply before the connection closes, because clients send a
 * command again after a close, and it might apply twice. For the same reason, a write that may have
 * waited through a long pause of this process is refused: its client may have sent it elsewhere.
 */
export class Connection {
  readonly #context: ConnectionContext;
  readonly #socket: RedisSocket;
  readonly #client: Client;
  readonly #age: InputAge;
  readonly #parser = new RequestParser();
  readonly #writer = new ReplyWriter();
  readonly #slots = new FifoQueue<Slot>();
  #slotBytes = 0;
  /** The longest pause through which the latest input may have waited. */
  #unreadMs = 0;
  /** The first key after MULTI, which stands for the transaction. */
  #queuedKey: Uint8Array | undefined;
  /** The large replies that wait for an earlier one. */
  #waitingBytes = 0;
  /** The size of recent replies. It limits how many commands run at once, to bound their memory. */
  #replyBytes = FIRST_REPLY_BYTES;
  /** A barrier that waits for the earlier replies. */
  #held: ParsedCommand | undefined;
  #isInBarrier = false;
  #writingBytes = 0;
  #isReading = true;
  #hasInputEnded = false;
  /** After a pause, nothing starts until it is known whether the client has closed its end. */
  #isWaking = false;
  #isScheduled = false;
  #isOpen = true;
  #drainTimer: Timer | undefined;
  #stallTimer: Timer | undefined;
  #stalledMs = 0;
  #loginTimer: Timer | undefined;
  #isLoginDue = false;

  constructor(context: ConnectionContext, socket: RedisSocket, logIn: LogIn) {
    const { listener, data } = context;
    this.#context = context;
    this.#socket = socket;
    this.#age = new InputAge(context.pauses, listener.settings.timeoutMs, socket.backlog);
    this.#client = new Client({
      id: ++listener.counts.connections,
      address: socket.address,
      localAddress: socket.localAddress,
      openedMs: listener.clock.monotonicMs(),
      session: data.openSession(),
      channels: new LockChannels(listener.clock, (messages) => {
        if (this.#slots.size > 0 || this.#unsentBytes > 0 || this.#client.isClosing) return;
        for (const message of messages) this.#encode(message);
        this.#schedule();
      }),
      logIn,
      lockedOut: () => this.drain('login_ended'),
    });
    listener.clients.add(this.#client);
    this.#watchLogin();
  }

  /** Whether a command has started and has no reply yet. */
  get isBusy(): boolean {
    return this.#slots.size > 0;
  }

  /** Takes input, which must not change afterwards. */
  receive(chunk: Uint8Array): void {
    if (this.#hasInputEnded || this.#client.isClosing) return;
    const followsOlder = this.#parser.hasInput() || this.#held !== undefined;
    if (this.#age.received(chunk.length, followsOlder) && !this.#isWaking) {
      this.#isWaking = true;
      this.#context.pauses.afterInput(() => {
        this.#isWaking = false;
        this.#schedule();
      });
    }
    this.#unreadMs = this.#context.pauses.unreadMs;
    this.#parser.push(chunk);
    this.#startCommands();
    this.#schedule();
  }

  /** The client will send no more, but may still read. It gets all its replies. */
  endInput(): void {
    this.#hasInputEnded = true;
    this.#age.ended(false);
    this.#schedule();
  }

  /** Stops reading, answers the commands that have started or start soon, and closes. */
  drain(reason: CloseReason): void {
    if (this.#drainTimer !== undefined || this.#client.isClosing) return;
    this.#context.metrics.closed(reason);
    this.#drainTimer = this.#context.listener.clock.after(DRAIN_STARTS_MS, () => {
      this.#client.isClosing = true;
      this.#schedule();
    });
    this.#hasInputEnded = true;
    this.#schedule();
  }

  /** Sends an error after the replies of the commands that have started, and closes. */
  closeWith(reply: Reply, reason: CloseReason): void {
    this.#context.metrics.closed(reason);
    this.#client.isClosing = true;
    this.#finish(this.#addSlot(0), reply);
  }

  /** Closes at once. Also call it when the socket has closed. */
  destroy(): void {
    this.#socket.destroy();
    this.#release();
    this.#context.forget(this);
  }

  get #unsentBytes(): number {
    return this.#writer.sizeBytes + this.#writingBytes;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#context.later(this.#pass);
  }

  /** Runs at most once in a pass of the event loop, so that its replies share one write. */
  readonly #pass = (): void => {
    this.#isScheduled = false;
    if (this.#isOpen) {
      this.#startCommands();
      this.#write();
      this.#watchStall();
      this.#watchLogin();
    }
    if (!this.#client.isClosing || this.#slots.size > 0 || this.#isInBarrier) return;
    this.#client.logOut();
    if (!this.#isOpen || this.#unsentBytes > 0) return;
    this.#release();
    this.#socket.end();
  };

  #startCommands(): void {
    if (this.#isWaking) return;
    const client = this.#client;
    for (let started = 0; !client.isClosing && this.#hasRoom(); started++) {
      if (this.#isLoginDue && this.#slots.size === 0) {
        this.#isLoginDue = false;
        this.#logInOrClose(errorReply(NO_LOGIN), 'no_login');
        break;
      }
      const isLong = started > 0 && started % SLICE_COMMANDS === 0 && this.#context.isSliceOver();
      if (isLong || started === LISTENER_LIMITS.unfinishedCommands) {
        // Other connections may run.
        this.#schedule();
        break;
      }
      const parsed = this.#held ?? this.#parser.next(client.isLoggedIn);
      this.#held = undefined;
      if (parsed === undefined) {
        client.isClosing = this.#hasInputEnded;
        break;
      }
      if (this.#parser.hasInput()) client.parts.session.setGathering(true);
      if (parsed.kind === 'command') this.#start(parsed);
      else this.#stopAt(parsed);
    }
    client.parts.session.setGathering(false);
    // Input is discarded while closing, so that a client which is still writing gets to its reads.
    const isReading = client.isClosing || !(this.#parser.hasInput() || this.#held !== undefined);
    if (isReading === this.#isReading) return;
    this.#age.setReading(isReading);
    this.#socket.setReading((this.#isReading = isReading));
  }

  #hasRoom(): boolean {
    const running = this.#slots.size;
    if (this.#isInBarrier || this.#isBackedUp()) return false;
    if (this.#held !== undefined) return running === 0;
    if (running >= LISTENER_LIMITS.unfinishedCommands) return false;
    if (this.#slotBytes >= LISTENER_LIMITS.unfinishedBytes) return false;
    return running * this.#replyBytes < LISTENER_LIMITS.unsentBytes;
  }

  #isBackedUp(): boolean {
    const isListenerFull = this.#context.metrics.unsentBytes >= LISTENER_LIMITS.listenerUnsentBytes;
    const mayHoldFew = isListenerFull || !this.#client.isLoggedIn;
    return this.#unsentBytes >= (mayHoldFew ? FEW_UNSENT_BYTES : LISTENER_LIMITS.unsentBytes);
  }

  /** Whether running commands have brought far more than `#hasRoom` expected. */
  #isOverfull(): boolean {
    const heldBytes = this.#unsentBytes + this.#waitingBytes;
    const isListenerFull = this.#context.metrics.unsentBytes >= LISTENER_LIMITS.listenerHeldBytes;
    return heldBytes >= (isListenerFull ? FEW_UNSENT_BYTES : LISTENER_LIMITS.heldBytes);
  }

  /** Starts a command, or holds it if it is a barrier and earlier ones are running. */
  #start(parsed: ParsedCommand): void {
    const { commands, metrics } = this.#context;
    const client = this.#client;
    const named = commands.named(parsed.args[0]);
    if (named === undefined && this.#closesOnHttp(parsed)) return;
    if (!client.isLoggedIn && this.#closesOnRefusal()) return;
    const command = parsed.oversized ? OVERSIZED[parsed.oversized] : resolve(named, parsed.args);
    const isBarrier =
      !client.isLoggedIn || (!isErrorReply(command) && this.#isBarrier(command, parsed.args));
    if (isBarrier && this.#slots.size > 0) {
      this.#held = parsed;
      return;
    }
    const slot = this.#addSlot(parsed.sizeBytes, named);
    metrics.received(slot.startMs, named?.name);
    client.lastCommandMs = slot.startMs;
    this.#isInBarrier = isBarrier;
    if (client.isLoggedIn || named?.flags.includes('no_auth') === true) {
      this.#run(command, parsed, slot);
      return;
    }
    // Logins are lazy, so that a client which starts with AUTH is never audited as refused.
    client.logIn().then(
      () => this.#run(command, parsed, slot),
      (error: unknown) =>
        this.#refuse(
          slot,
          isErrorReply(command) ? command : loginFailure(asKvError(error), NO_LOGIN),
        ),
    );
  }

  #isBarrier(command: Command, args: Args): boolean {
    if ('run' in command) return command.isBarrier === true;
    return this.#client.parts.session.isBarrier(command, args);
  }

  #run(command: Command | ErrorReply, { args }: ParsedCommand, slot: Slot): void {
    if (isErrorReply(command)) {
      this.#refuse(slot, command);
      return;
    }
    const { listener } = this.#context;
    const client = this.#client;
    const { session } = client.parts;
    const { staleness } = slot;
    const done = (reply: Reply): void => this.#finish(slot, reply);
    client.lastCommand = command.name;
    slot.args = args;
    if (session.queued === undefined) this.#queuedKey = undefined;
    else this.#queuedKey ??= firstKeyOf(command, args);
    try {
      if (!('run' in command)) {
        const { access, database } = client;
        const namespace = listener.namespaces[database]!;
        const { abandoned } = this.#age;
        session.run({ spec: command, args, access, namespace, staleness, abandoned }, done);
      } else if (session.queued === undefined || command.inMulti === 'runs') {
        const reply = command.run({ args, client, listener, staleness });
        if (reply instanceof Promise)
          reply.then(done, (error: unknown) => done(this.#failure(error)));
        else done(reply);
      } else if (command.inMulti === 'refused') this.#refuse(slot, NOT_IN_MULTI);
      else done(session.queue(() => command.run({ args, client, listener, staleness }), args));
    } catch (error) {
      this.#refuse(slot, this.#failure(error));
    }
  }

  /** Even a bug gets a reply. Its outcome is unknown. */
  #failure(error: unknown): Reply {
    if (error instanceof KvError) return failureReply(error);
    this.#context.log.error('a Redis command failed', { error });
    const { code, message } = asKvError(error);
    return failureReply(new KvError(code, message, { outcome: 'unknown' }));
  }

  #refuse(slot: Slot, reply: Reply): void {
    this.#client.parts.session.noteRefusal();
    this.#finish(slot, reply);
  }

  /** A web page can make a browser post to this port, and the body would run as inline commands. */
  #closesOnHttp({ args: [name] }: ParsedCommand): boolean {
    const word = name && wordOf(name);
    if (word !== 'post' && word !== 'host:') return false;
    this.#context.metrics.closed('protocol');
    this.#client.isClosing = true;
    return true;
  }

  #closesOnRefusal(): boolean {
    const refusal = this.#context.refusal();
    if (refusal !== undefined) this.closeWith(failureReply(refusal), 'not_ready');
    return refusal !== undefined;
  }

  #stopAt({ kind, problem }: ParseProblem): void {
    const protocolError = errorReply(`ERR Protocol error: ${problem}`);
    if (kind === 'malformed') this.closeWith(protocolError, 'protocol');
    else this.#logInOrClose(protocolError, 'protocol');
  }

  /** Limits the time without a login, so that strangers cannot hold the listener's places. */
  #watchLogin(): void {
    const { anonymous, listener } = this.#context;
    const needsLogin = this.#isOpen && !this.#client.isLoggedIn;
    if (needsLogin === (this.#loginTimer !== undefined)) return;
    this.#loginTimer?.cancel();
    this.#loginTimer = undefined;
    this.#isLoginDue = false;
    anonymous.delete(this);
    if (!needsLogin) return;
    anonymous.set(this, listener.clock.monotonicMs());
    this.#loginTimer = listener.clock.after(LISTENER_LIMITS.loginMs, () => {
      this.#isLoginDue = true;
      this.#schedule();
    });
  }

  /** The connection may not need a password, and has not tried yet. */
  #logInOrClose(refusal: Reply, reason: CloseReason): void {
    if (this.#client.isLoggedIn) {
      this.#schedule();
      return;
    }
    if (this.#closesOnRefusal()) return;
    this.#isInBarrier = true;
    void this.#client
      .logIn()
      .catch((thrown: unknown) => {
        const error = asKvError(thrown);
        if (error.code === 'KV_FORBIDDEN') this.closeWith(refusal, reason);
        else this.closeWith(failureReply(error), 'not_ready');
      })
      .then(() => {
        this.#isInBarrier = false;
        this.#schedule();
      });
  }

  #addSlot(sizeBytes: number, command?: Command): Slot {
    const startMs = this.#context.listener.clock.monotonicMs();
    const { staleness } = this.#age;
    const slot = {
      sizeBytes,
      startMs,
      startedIn: this.#context.listener.slow?.namespaces,
      command,
      staleness,
      database: this.#client.database,
      unreadMs: this.#unreadMs,
      args: undefined,
      queuedKey: this.#queuedKey,
      reply: undefined,
      largeBytes: 0,
      isDropped: false,
    };
    this.#slots.push(slot);
    this.#slotBytes += sizeBytes;
    return slot;
  }

  /** Records a result, and encodes the replies that are now in order. It starts no command. */
  #finish(slot: Slot, result: Reply): void {
    if (slot.reply !== undefined) return;
    const { listener, metrics } = this.#context;
    const bytes = replyBytes(result);
    if (bytes > SMALL_REPLY_BYTES) {
      slot.largeBytes = bytes;
      slot.isDropped = this.#isOverfull();
      if (!slot.isDropped) this.#waitingBytes += bytes;
    }
    const reply = slot.isDropped ? droppedReply(slot.command) : result;
    slot.reply = reply;
    const endMs = listener.clock.monotonicMs();
    metrics.finished(endMs - slot.startMs);
    if (listener.slow?.wants(slot.unreadMs + endMs - slot.startMs, endMs) === true)
      this.#recordSlow(slot, reply, endMs);
    if (isErrorReply(reply)) metrics.failed(reply);
    for (let first = this.#slots.peek(); first?.reply !== undefined; first = this.#slots.peek()) {
      this.#slots.shift();
      this.#slotBytes -= first.sizeBytes;
      if (first.isDropped) this.#replyBytes = Math.max(this.#replyBytes, first.largeBytes);
      else this.#waitingBytes -= first.largeBytes;
      if (this.#isOpen) this.#encode(first.reply);
    }
    if (this.#slots.size === 0) this.#isInBarrier = false;
    this.#schedule();
  }

  /** Logins are left out: they are slow by design, and strangers could fill the record with them. */
  #recordSlow(slot: Slot, reply: Reply, endMs: number): void {
    const { command, args, startMs, unreadMs } = slot;
    const { slow, namespaces } = this.#context.listener;
    const client = this.#client;
    if (!command || !args || !client.isLoggedIn || command.flags.includes('no_auth')) return;
    slow?.record({
      startMs,
      startedIn: slot.startedIn,
      endMs,
      unreadMs,
      protocol: 'redis',
      operation: command.name,
      client: client.parts.address,
      clientName: client.name || undefined,
      user: client.access.user,
      namespace: namespaces[slot.database] ?? '',
      key: command.name === 'exec' ? slot.queuedKey : firstKeyOf(command, args),
      sizeBytes: args.reduce(
        (sum, arg) => sum + arg.length,
        replyBytes(reply) - DATA_LIMITS.replyItemBytes,
      ),
      level: '',
      outcome: isErrorReply(reply) ? codeOf(reply) : 'ok',
    });
  }

  #encode(reply: Reply): void {
    const before = this.#writer.sizeBytes;
    this.#writer.add(reply, this.#client.protocol);
    const bytes = this.#writer.sizeBytes - before;
    this.#context.metrics.unsentBytes += bytes;
    this.#replyBytes = Math.max(bytes, this.#replyBytes * 0.875);
  }

  #write(): void {
    const piece = this.#writingBytes > 0 ? undefined : this.#writer.take();
    if (piece === undefined) return;
    this.#writingBytes = piece.length;
    this.#socket.write(piece, this.#sent);
  }

  readonly #sent = (): void => {
    if (!this.#isOpen) return;
    this.#context.metrics.unsentBytes -= this.#writingBytes;
    this.#writingBytes = 0;
    this.#stalledMs = 0;
    const isWaiting = this.#held !== undefined || this.#parser.hasInput() || this.#hasInputEnded;
    if (isWaiting || this.#client.isClosing) this.#schedule();
    this.#write();
  };

  /** Closes a connection that has waited too long for nothing but its client to read. */
  #watchStall(): void {
    if (this.#stallTimer !== undefined) return;
    if (!this.#isBackedUp() && !(this.#client.isClosing && this.#unsentBytes > 0)) {
      this.#stalledMs = 0;
      return;
    }
    // The pass also notices when other connections have made room in the listener.
    this.#stallTimer = this.#context.listener.clock.after(STALL_CHECK_MS, () => {
      this.#stallTimer = undefined;
      this.#stalledMs += STALL_CHECK_MS;
      if (this.#stalledMs < LISTENER_LIMITS.stallMs) {
        this.#schedule();
        return;
      }
      const { log, metrics } = this.#context;
      metrics.closed('stalled');
      log.warn('closed a Redis connection that does not read its replies', {
        client: this.#socket.address,
        unsentBytes: this.#unsentBytes,
      });
      this.destroy();
    });
  }

  /** The access is closed once the running commands have ended. */
  #release(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#age.ended(true);
    this.#client.isClosing = true;
    this.#drainTimer?.cancel();
    this.#stallTimer?.cancel();
    this.#watchLogin();
    this.#context.metrics.unsentBytes -= this.#unsentBytes;
    this.#context.listener.clients.delete(this.#client);
    this.#schedule();
  }
}

function droppedReply(command: Command | undefined): ErrorReply {
  const outcome = command?.flags.includes('readonly') === true ? 'not_applied' : 'unknown';
  const message =
    'the reply was dropped because too many large replies are unread; pipeline fewer such commands';
  return failureReply(new KvError('KV_OVERLOADED', message, { outcome }));
}

function tooLarge(what: string, maxBytes: number): ErrorReply {
  const message = `${what} is larger than ${formatSize(maxBytes)}`;
  return errorReply(`ERR KV_VALUE_TOO_LARGE not applied: ${message}`);
}
