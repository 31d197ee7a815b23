import type { ReadResult, WriteResult } from '../client/client.js';
import type { TraceView } from '../core/views/trace-views.js';
import { ClientCommand } from './client-command.js';
import { eachKey } from './each-key.js';
import type { Operation } from './operation-error.js';
import { settledError } from './settled-error.js';

/** One key and what became of it. */
export interface Finished<T> {
  readonly key: Uint8Array;
  readonly result: T;
}

/** A command that reads or writes keys: runs them all, shows their traces, and names the key in its errors. */
export abstract class OperationCommand extends ClientCommand {
  protected abstract readonly kind: Operation['kind'];
  /** --trace was given. */
  protected traces = false;
  /** Flags that say which data is meant, as they were given. */
  protected given: readonly string[] = [];
  /** What stands after the key to do the same again; undefined when it cannot be typed. */
  protected operands: readonly string[] | undefined = [];

  /** Runs `run` for every key. @throws KvError that says which keys were done when some were not */
  protected async runAll<T extends ReadResult | WriteResult>(
    keys: readonly Uint8Array[],
    level: string | undefined,
    run: (key: Uint8Array) => Promise<T>,
  ): Promise<readonly Finished<T>[]> {
    const settled = await eachKey(keys, run);
    const done = settled.filter((one) => one.kind === 'done');
    for (const { key, result } of done) await this.#showTrace(key, result.trace);
    if (done.length === settled.length) return done;
    const { kind, given, operands } = this;
    throw settledError(settled, { kind, level, given, operands });
  }

  /** The whole trace with --trace, its first line with -v; in JSON it is part of the result. */
  async #showTrace(key: Uint8Array, trace: TraceView | undefined): Promise<void> {
    if (trace === undefined || this.wantsJson) return;
    const { renderTrace, summariseTrace } = await import('./render/trace.js');
    const render = this.traces ? renderTrace : summariseTrace;
    await this.output.note(render(trace, key, this.noteLook));
  }
}
