import { KvError, type ErrorCode } from '../../core/errors.js';
import { asError } from '../../stdx/as-error.js';
import { onAbort } from '../../stdx/on-abort.js';
import { RowError } from './file-errors.js';
import type { Row } from './rows.js';

/** Rows are started and reported in groups. These limits bound the rows in memory. */
const GROUPS_MAX = 8;
const CHARACTERS_MAX = 8 * 1024 * 1024;

/** Errors that concern one key. Any other would fail the next row too, so it stops the run. */
const ROW_CODES: ReadonlySet<ErrorCode> = new Set([
  'KV_USAGE',
  'KV_KEY_INVALID',
  'KV_VALUE_TOO_LARGE',
  'KV_CONDITION_FAILED',
  'KV_ID_REUSED',
  'KV_CONTEXT_INVALID',
  'KV_TOO_MANY_SIBLINGS',
  'KV_CORRUPT',
]);

/** The work for one row. */
export interface Task<T> {
  /** Tasks in the same lane run one after another, in input order. */
  readonly lane: number;
  /** `signal` aborts when a row fails, so that queued requests do not each wait for a timeout. */
  run(signal: AbortSignal): Promise<T>;
}

/** What became of a row. A `rejected` row is at fault itself; a `failed` one stops the run. */
export type RowOutcome<T, R = Row> =
  | { readonly kind: 'done'; readonly row: R; readonly result: T }
  | { readonly kind: 'rejected' | 'failed'; readonly row: R; readonly error: Error };

interface Stages<T, R> {
  /** The maximum number of rows in flight. */
  readonly atOnce: number;
  /** Called in input order. @throws RowError */
  prepare(row: R): Task<T>;
  /** Receives the outcome of every prepared row, in input order. */
  report(settled: readonly RowOutcome<T, R>[]): Promise<void>;
}

/** Runs a task for each row concurrently, while reading ahead by a bounded amount. */
export class Pipeline<T, R extends Row = Row> {
  readonly #stages: Stages<T, R>;
  readonly #lanes = new Map<number, Promise<RowOutcome<T, R>>>();
  readonly #cancel = new AbortController();
  readonly #halted = new AbortController();
  #groups = 0;
  #characters = 0;
  #reported = Promise.resolve();
  #stop: Error | undefined;
  #canReport = true;
  /** Ends the reader's current wait for room. */
  #wake: (() => void) | undefined;
  /** Ends the wait for the reader, which may be blocked on an idle pipe. */
  #abandon: (() => void) | undefined;

  constructor(stages: Stages<T, R>) {
    this.#stages = stages;
  }

  /** Aborts when the run ends early, for any reason. Rows then stop waiting for a rate limit. */
  get halted(): AbortSignal {
    return this.#halted.signal;
  }

  /** Resolves when every started row is reported. Returns the reason if the run ended early. */
  async run(rows: AsyncIterable<readonly R[]>, signal: AbortSignal): Promise<Error | undefined> {
    if (signal.aborted) return asError(signal.reason);
    const unsubscribe = onAbort(signal, () => this.#halt(asError(signal.reason)));
    const unreadable = await new Promise<Error | undefined>((resolve) => {
      this.#abandon = () => resolve(undefined);
      this.#read(rows).then(this.#abandon, (error: unknown) => resolve(asError(error)));
    });
    await this.#reported;
    unsubscribe();
    return this.#stop ?? unreadable;
  }

  async #read(source: AsyncIterable<readonly R[]>): Promise<void> {
    const groupRows = Math.ceil(this.#stages.atOnce / GROUPS_MAX);
    for await (const rows of source) {
      if (rows.length === 0 && this.#stop !== undefined) return;
      for (let from = 0; from < rows.length; from += groupRows) {
        while (this.#groups >= GROUPS_MAX || this.#characters >= CHARACTERS_MAX)
          await new Promise<void>((resolve) => (this.#wake = resolve));
        if (this.#stop !== undefined) return;
        this.#startGroup(rows.slice(from, from + groupRows));
      }
    }
  }

  #startGroup(rows: readonly R[]): void {
    const characters = rows.reduce((sum, { text }) => sum + text.length, 0);
    this.#groups += 1;
    this.#characters += characters;
    const group = Promise.all(rows.map((row) => this.#start(row)));
    this.#reported = this.#reported.then(async () => {
      const settled = await group;
      try {
        if (this.#canReport) await this.#stages.report(settled);
      } catch (error) {
        this.#canReport = false;
        this.#halt(asError(error));
      }
      this.#groups -= 1;
      this.#characters -= characters;
      this.#wake?.();
    });
  }

  #start(row: R): Promise<RowOutcome<T, R>> {
    let task: Task<T>;
    try {
      task = this.#stages.prepare(row);
    } catch (error) {
      return Promise.resolve(this.#failure(row, error));
    }
    const { lane } = task;
    const leave = (outcome: RowOutcome<T, R>): RowOutcome<T, R> => {
      if (this.#lanes.get(lane) === settled) this.#lanes.delete(lane);
      return outcome;
    };
    const { signal } = this.#cancel;
    const running = this.#lanes.get(lane)?.then(() => task.run(signal)) ?? task.run(signal);
    const settled: Promise<RowOutcome<T, R>> = running.then(
      (result) => leave({ kind: 'done', row, result }),
      (error: unknown) => leave(this.#failure(row, error)),
    );
    this.#lanes.set(lane, settled);
    return settled;
  }

  #failure(row: R, thrown: unknown): RowOutcome<T, R> {
    const error = asError(thrown);
    if (error instanceof RowError || (error instanceof KvError && ROW_CODES.has(error.code)))
      return { kind: 'rejected', row, error };
    this.#halt(error);
    this.#cancel.abort();
    return { kind: 'failed', row, error };
  }

  #halt(reason: Error): void {
    this.#stop ??= reason;
    this.#halted.abort();
    this.#abandon?.();
  }
}
