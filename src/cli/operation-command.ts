import type { ReadResult, WriteResult } from '../client/client.js';
import { KvError } from '../core/errors.js';
import type { TraceView } from '../core/views/trace-views.js';
import { ClientCommand } from './client-command.js';
import { eachKey, type Settled } from './each-key.js';
import { DONE, operationError, type Operation } from './operation-error.js';
import { showKey } from './show-key.js';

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

/** Keys that are named of those that went the same way. */
const NAMED = 8;

type Failed = Extract<Settled<unknown>, { kind: 'failed' }>;

/**
 * The error of operations of which some failed: that of a key of which nobody knows whether it was written, else of the first that
 * failed. Of several keys it says which were done, which may be, and which not.
 */
export function settledError(
  settled: readonly Settled<unknown>[],
  operation: Omit<Operation, 'key'>,
): unknown {
  const failed = settled.filter((one) => one.kind === 'failed');
  const first = failed.find(isUnknown) ?? failed[0];
  if (!(first?.error instanceof KvError)) return first?.error;
  const error = operationError(first.error, { ...operation, key: first.key });
  if (settled.length === 1) return error;
  const done = settled.filter((one) => one.kind === 'done');
  const verb = DONE[operation.kind];
  const lines = [
    ...keysLine(verb, done),
    ...keysLine(`may be ${verb}`, failed.filter(isUnknown)),
    ...keysLine(
      `not ${verb}`,
      failed.filter((one) => !isUnknown(one)),
    ),
  ];
  const isPartlyWritten = verb !== 'read' && done.length > 0;
  return new KvError(error.code, [error.message, ...lines].join('\n'), {
    outcome: isPartlyWritten ? 'unknown' : error.outcome,
    replicas: error.replicas,
    hints: error.hints,
    cause: first.error,
  });
}

function isUnknown({ error }: Failed): boolean {
  return error instanceof KvError && error.outcome === 'unknown';
}

/** `deleted: a b c`, or nothing when there are none. */
function keysLine(what: string, those: readonly Pick<Failed, 'key'>[]): readonly string[] {
  if (those.length === 0) return [];
  const names = those.slice(0, NAMED).map(({ key }) => showKey(key));
  const more = those.length > NAMED ? ` and ${those.length - NAMED} more` : '';
  return [`${what}: ${names.join(' ')}${more}`];
}
