import { KvError } from '../../core/errors.js';
import type { Random } from '../../env/random.js';
import type { Transport } from '../../env/transport.js';
import { delegating, withHandler } from './handler-tap.js';

/** Maximum fraction of repair requests to reject. */
const SHARE_MAX = 0.15;

const REJECTED = 'the simulator rejected this repair request';

/** Rejects some repair requests, before or after handling them, so that repairs abort partway. */
export class FailingRepairs {
  readonly #random: Random;
  #share: number;

  constructor(random: Random) {
    this.#random = random;
    this.#share = random.nextFloat() < 0.5 ? 0 : random.nextFloat() * SHARE_MAX;
  }

  /** Stops rejecting requests. */
  stop(): void {
    this.#share = 0;
  }

  /** Wraps a node's transport. */
  watch(transport: Transport): Transport {
    return withHandler(transport, (handler) => ({
      ...delegating(handler),
      repair: async (from, request, remainingMs) => {
        const draw = this.#random.nextFloat();
        if (draw < this.#share / 2) throw refused();
        const reply = await handler.repair(from, request, remainingMs);
        if (draw < this.#share) throw refused();
        return reply;
      },
    }));
  }
}

function refused(): KvError {
  return new KvError('KV_OVERLOADED', REJECTED);
}

/** Whether a node's rejection has failed a scan, whose pages are repair requests too. */
export function isRejectedBy(name: string, { message }: KvError): boolean {
  return message.includes(`${name}: ${REJECTED}`);
}
