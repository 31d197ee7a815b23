import type { Hello, WriteRequest } from '../../core/messages.js';
import { tokenOf } from '../../core/ring/token.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import { decodeRecord } from '../../core/version/record-codec.js';
import type { Random } from '../../env/random.js';
import type { DataCall, PeerHandler, Transport } from '../../env/transport.js';
import type { NodeRun } from '../node-run.js';
import type { SimProcess } from '../sim-process.js';
import { delegating, withHandler } from './handler-tap.js';

/** Fraction of purges that are followed by an older write. */
const SHARE = 0.7;
const WITHIN_MS = 15_000;

/** A write that a node has acknowledged. */
interface Confirmed {
  readonly from: Hello;
  readonly call: DataCall;
}

/**
 * Replays an old write to a node after it purges the tombstone that covered it. The write arrives
 * as a normal write, a hint or a read repair, as if the network or a paused sender had delayed it.
 * It must have no effect.
 */
export class LateCopies {
  readonly #random: Random;
  /** The last value written, by machine and key. */
  readonly #confirmed = new Map<string, Confirmed>();
  readonly #running = new Map<string, { readonly process: SimProcess; handler: PeerHandler }>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Wraps a node's transport to record the writes it acknowledges. */
  watch({ machine: { name }, process }: NodeRun, transport: Transport): Transport {
    return withHandler(transport, (handler) => {
      this.#running.set(name, { process, handler });
      return {
        ...delegating(handler),
        data: (from, call, done) => {
          handler.data(from, call, (reply) => {
            if (reply.kind === 'written' && call.forwardTo === undefined)
              this.#remember(name, { from, call });
            done(reply);
          });
        },
      };
    });
  }

  /** Called when a node purges a tombstone for this key. */
  purged(name: string, key: Uint8Array): void {
    const confirmed = this.#confirmed.get(nameOf(name, key));
    const running = this.#running.get(name);
    if (this.#random.nextFloat() >= SHARE || confirmed === undefined || running === undefined)
      return;
    const call = this.#rewritten(confirmed.call);
    running.process.after(this.#random.nextFloat() * WITHIN_MS, () => {
      running.handler.data(confirmed.from, call, () => undefined);
    });
  }

  #remember(name: string, confirmed: Confirmed): void {
    const { request } = confirmed.call;
    if (request.kind === 'write' && isValue(request))
      this.#confirmed.set(nameOf(name, request.key), confirmed);
  }

  #rewritten({ request, remainingMs }: DataCall): DataCall {
    if (request.kind !== 'write') return { request, remainingMs };
    const draw = this.#random.nextFloat();
    const as = draw < 1 / 3 ? { background: true } : { repair: draw < 2 / 3 };
    return { request: { ...request, ...as }, remainingMs };
  }
}

function isValue({ namespace, key, record }: WriteRequest): boolean {
  const decoded = decodeRecord(encodeDataKey({ namespace, token: tokenOf(key), key }), record);
  return typeof decoded === 'object' && !decoded.tombstone;
}

function nameOf(name: string, key: Uint8Array): string {
  return `${name} ${key.toHex()}`;
}
