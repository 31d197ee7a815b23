import { KvError } from '../../core/errors.js';
import type { ClientRequest, ClientResult } from '../../core/operations.js';
import type { Clock } from '../../env/clock.js';
import { OperationWindow, WindowPlace } from '../../env/operation-window.js';

type Done = (result: ClientResult | KvError) => void;

export interface StarvationGateParts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly isStarved: () => boolean;
  readonly execute: (request: ClientRequest, remainingMs: number, done: Done) => void;
}

/**
 * The gate keeps limiting operations for this long after the last sign of starvation, because the
 * limiting itself may hide the sign.
 */
const LINGER_MS = 3_000;
const FIRST_OPERATIONS = 16;
/** The window shrinks when operations take half of this. */
const PACE_MS = 1_200;
/** The limits of the gate's queue. It needs none for bytes, because each session has its own. */
const QUEUE = { operations: 4_096, bytes: Infinity };

/**
 * Runs few operations at a time while the process lacks processor time, for example under a quota.
 * Started together, they would share that time and all time out, and their retries would too. An
 * operation that has waited for half of its time is refused, which makes its client slow down.
 */
export class StarvationGate {
  readonly #parts: StarvationGateParts;
  readonly #window: OperationWindow;
  readonly #refusal = new KvError(
    'KV_OVERLOADED',
    'overloaded: this node is short of processor time; slow down and retry, or give it more',
  );
  #untilMs = -Infinity;

  constructor(parts: StarvationGateParts) {
    this.#parts = parts;
    this.#window = new OperationWindow(parts.clock, QUEUE, FIRST_OPERATIONS);
  }

  /** Calls `done` exactly once. */
  execute(request: ClientRequest, remainingMs: number, done: Done): void {
    const { clock, isStarved, execute } = this.#parts;
    const window = this.#window;
    const arrivedMs = clock.monotonicMs();
    if (isStarved()) this.#untilMs = arrivedMs + LINGER_MS;
    if (arrivedMs >= this.#untilMs) {
      execute(request, remainingMs, done);
      return;
    }
    const refuse = (): void => {
      window.withdraw(place);
      done(this.#refusal);
    };
    const begin = (): void => {
      const leftMs = arrivedMs + remainingMs - clock.monotonicMs();
      if (leftMs < remainingMs / 2) {
        refuse();
        return;
      }
      execute(request, leftMs, (result) => {
        // Operations have their own deadlines, so the window must not take a failure for silence.
        window.recordReply(undefined);
        window.leave(place);
        done(result);
      });
    };
    const about = { requestBytes: 0, awaitsValue: false, timeoutMs: PACE_MS };
    const place = new WindowPlace({ begin, refuse }, about);
    window.enter(place);
  }
}
