import { randomUUID } from 'node:crypto';
import type { ReadOptions, ReadResult, WriteResult } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import type { TraceView } from '../../core/views/trace-views.js';
import { namesText } from '../../stdx/wording.js';
import { ClientCommand, type ConnectionFlags } from '../client-command.js';
import type { BatchEnd, BatchJob } from '../data/batch.js';
import { EXIT, Interrupted } from '../errors/exit-codes.js';
import { cleanText, showKey } from '../output/show-key.js';
import { eachKey, type Settled } from './each-key.js';
import { givenFlags, type Token } from './given-flags.js';
import { DONE, operationError, type Operation } from './operation-error.js';

/** A key and its result. */
export interface Finished<T> {
  readonly key: Uint8Array;
  readonly result: T;
}

/** A command that reads or writes keys, prints their traces and names the key in errors. */
export abstract class OperationCommand extends ClientCommand {
  protected abstract readonly kind: Operation['kind'];
  /** --trace was given. */
  #traces = false;
  /** The given flags that identify the data. */
  protected given: readonly string[] = [];
  /** Arguments after the key that repeat the operation; undefined if they cannot be typed. */
  protected operands: readonly string[] | undefined = [];
  #id: Operation['id'];

  /** Applies the flags that all operations share, and returns their client options. */
  protected optionsFrom(
    flags: {
      readonly namespace: string | undefined;
      readonly consistency: string | undefined;
      readonly trace: boolean;
    },
    raw: readonly Token[],
  ): ReadOptions {
    this.#traces = flags.trace;
    this.given = givenFlags(raw);
    return {
      namespace: flags.namespace,
      level: flags.consistency,
      trace: flags.trace || this.verbose,
    };
  }

  /** Returns the write's id. Without --id it generates one, so that a failure can offer a retry. */
  protected useId(given: string | undefined): string {
    this.#id = { text: given ?? randomUUID(), isGiven: given !== undefined };
    return this.#id.text;
  }

  /** Returns the JSON fields that describe --id. */
  protected idFacts({ repeated = false, idExpiresAtMs }: WriteResult): {
    readonly id?: string;
    readonly repeated?: boolean;
    readonly idExpiresAt?: string;
  } {
    if (this.#id?.isGiven !== true || idExpiresAtMs === undefined) return {};
    return { id: this.#id.text, repeated, idExpiresAt: new Date(idExpiresAtMs).toISOString() };
  }

  protected override async catch(thrown: Error): Promise<void> {
    if (thrown instanceof Interrupted && this.#id?.isGiven === false)
      await super.catch(
        new Interrupted(
          `the write may have taken effect; repeat it only with --id ${this.#id.text}`,
        ),
      );
    else await super.catch(thrown);
  }

  /**
   * Calls `run` for every key.
   * @throws KvError if any key fails, listing the keys that succeeded
   */
  protected async runAll<T extends ReadResult | WriteResult>(
    keys: readonly Uint8Array[],
    level: string | undefined,
    run: (key: Uint8Array) => Promise<T>,
  ): Promise<readonly Finished<T>[]> {
    const settled = await eachKey(keys, run);
    const done = settled.filter((one) => one.kind === 'done');
    for (const { key, result } of done) {
      await this.#showTrace(key, result.trace);
      if (result.kind === 'written') await this.#showId(result);
    }
    if (done.length === settled.length) return done;
    for (const one of settled)
      if (one.kind === 'failed' && one.error instanceof KvError)
        await this.#showTrace(one.key, one.error.trace);
    const { kind, given, operands } = this;
    throw settledError(settled, { kind, level, given, operands, id: this.#id });
  }

  /** Runs `--batch` on the file in `files`, or on standard input. */
  protected async runBatch(
    flags: ConnectionFlags,
    files: readonly (string | undefined)[],
    job: BatchJob,
  ): Promise<void> {
    if (files[1] !== undefined)
      throw new KvError('KV_USAGE', '--batch takes one file, or none to read standard input');
    if (this.writes) this.unreadExit = EXIT.unread;
    const [{ Batch }, { Input }, { settleFirst }] = await Promise.all([
      import('../data/batch.js'),
      import('../data/input.js'),
      import('../data/settle-first.js'),
    ]);
    const input = await Input.open(files[0] ?? '-');
    const write = (text: string): Promise<void> => this.output.data(text);
    // A closed pipe ends the process before the writes in flight have settled.
    process.exitCode = this.unreadExit;
    const { exit, note } = await settleFirst<BatchEnd>(
      (use) => this.withClient(flags, use),
      (client, signal) => new Batch(job, { client, signal, write, nowMs: Date.now }).run(input),
    ).finally(async () => {
      input.close();
      for (const warning of input.warnings) await this.note(cleanText(`warning: ${warning}`));
    });
    process.exitCode = exit;
    if (note !== undefined) await this.note(cleanText(note));
  }

  /** Returns the KEY argument, which only `--batch` can omit. @throws KvError KV_USAGE */
  protected requireKey<T>(given: T | undefined): T {
    if (given === undefined) throw new KvError('KV_USAGE', 'missing KEY');
    return given;
  }

  async #showId(result: WriteResult): Promise<void> {
    const { repeated, idExpiresAt } = this.idFacts(result);
    if (idExpiresAt === undefined || this.wantsJson) return;
    if (repeated === true) await this.note('this id was already applied: showing the first result');
    await this.note(`the id is remembered until ${idExpiresAt}`);
  }

  /**
   * Prints the full trace with --trace, or its first line with -v. JSON output includes it in the
   * result.
   */
  async #showTrace(key: Uint8Array, trace: TraceView | undefined): Promise<void> {
    if (trace === undefined || this.wantsJson) return;
    const { renderTrace, summariseTrace } = await import('./render-trace.js');
    const render = this.#traces ? renderTrace : summariseTrace;
    await this.output.note(render(trace, key, this.noteOptions));
  }
}

type Failed = Extract<Settled<unknown>, { kind: 'failed' }>;

/**
 * Builds one error for a set of operations with failures. Uses the first unknown outcome, or else
 * the first failure. With several keys, lists them by outcome.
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
    retryAfterMs: error.retryAfterMs,
    cause: first.error,
  });
}

function isUnknown({ error }: Failed): boolean {
  return error instanceof KvError && error.outcome === 'unknown';
}

/** Formats a line such as `deleted: a b c`, unless there are no keys. */
function keysLine(what: string, those: readonly Pick<Failed, 'key'>[]): readonly string[] {
  if (those.length === 0) return [];
  return [`${what}: ${namesText(those.map(({ key }) => showKey(key)))}`];
}
