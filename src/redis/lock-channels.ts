import type { Clock, Timer } from '../env/clock.js';
import { byteText } from '../stdx/byte-text.js';
import { utf8Encode } from '../stdx/bytes.js';
import { errorReply, type Reply } from './reply.js';

const WAKE_MS = 100;
const CHANNELS_MAX = 32;
const CHANNEL_BYTES_MAX = 4_096;
/** The message that makes the waiters of each kind of channel try again. */
const WAKE_UPS = [
  ['redisson_lock__channel:', '0'],
  ['redisson_rwlock:', '1'],
  ['redisson_sc:', '1'],
] as const;

/** Returns the wake-up of a channel on which Redisson waits for a lock or a semaphore. */
export function wakeUpOf(channel: Uint8Array): string | undefined {
  if (channel.length > CHANNEL_BYTES_MAX) return undefined;
  const name = byteText(channel);
  return WAKE_UPS.find(([prefix]) => name.startsWith(prefix))?.[1];
}

/**
 * The lock channels of one connection. Redisson cannot wait for a lock without subscribing, and takes
 * a message only as a reason to try again. So a timer can send them: it needs no message between
 * nodes, and tells the client nothing about any key.
 */
export class LockChannels {
  readonly #clock: Clock;
  readonly #push: (messages: readonly Reply[]) => void;
  readonly #messages = new Map<string, Reply>();
  #timer: Timer | undefined;

  constructor(clock: Clock, push: (messages: readonly Reply[]) => void) {
    this.#clock = clock;
    this.#push = push;
  }

  /** Runs `subscribe` or `unsubscribe`, or their forms for a cluster, which start with `s`. */
  run(command: string, channel: Uint8Array): Reply {
    const name = byteText(channel);
    const wakeUp = wakeUpOf(channel);
    if (wakeUp === undefined || command.endsWith('unsubscribe')) this.#messages.delete(name);
    else if (this.#messages.size >= CHANNELS_MAX && !this.#messages.has(name))
      return errorReply(`ERR a connection can wait for at most ${CHANNELS_MAX} locks`);
    else {
      const kind = utf8Encode(command === 'subscribe' ? 'message' : 'smessage');
      // A slice would keep its whole input alive.
      const items = [kind, new Uint8Array(channel), utf8Encode(wakeUp)];
      this.#messages.set(name, { kind: 'push', items });
      this.#timer ??= this.#clock.after(WAKE_MS, this.#wake);
    }
    return { kind: 'push', items: [utf8Encode(command), channel, this.#messages.size] };
  }

  clear(): void {
    this.#messages.clear();
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  readonly #wake = (): void => {
    this.#timer = this.#messages.size > 0 ? this.#clock.after(WAKE_MS, this.#wake) : undefined;
    this.#push([...this.#messages.values()]);
  };
}
