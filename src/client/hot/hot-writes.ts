import { KvError } from '../../core/errors.js';
import type { ClientResult } from '../../core/operations.js';
import type { OperationCall, OperationContext } from '../operations/operation-context.js';
import { runOperation } from '../operations/operation.js';
import { steadyRoute } from '../policies/route-policy.js';
import type { ClientConnection } from '../transport.js';
import { KeyMarks, type Mark } from './key-marks.js';

/**
 * Runs a client's writes. Once a write has shared a flight, the next ones of its key go to the first
 * responsive replica. All clients then meet in one coordinator's flights, instead of superseding
 * each other from several.
 */
export class HotWrites {
  readonly #context: OperationContext;
  readonly #marks: KeyMarks;

  constructor(context: OperationContext) {
    this.#context = context;
    this.#marks = new KeyMarks(context.clock);
  }

  /** Calls `done` exactly once. */
  send(call: OperationCall, done: (result: ClientResult | KvError) => void): void {
    const mark = this.#marks.find(call.request);
    const routed = mark === undefined ? call : { route: () => this.#route(mark), ...call };
    runOperation(this.#context, routed, (result) => {
      if (!(result instanceof KvError) && result.isHot === true) this.#marks.add(call.request);
      done(result);
    });
  }

  #route({ key, namespace }: Mark): ClientConnection | undefined {
    const { sources } = this.#context;
    return sources.map && steadyRoute(sources.map.replicasOf(key, namespace), sources, 0);
  }
}
