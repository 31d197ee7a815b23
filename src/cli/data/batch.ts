import type { KvClient } from '../../client/client.js';
import type { GetOptions, PutOptions } from '../../client/options.js';
import { KvError } from '../../core/errors.js';
import { parseVersion } from '../../core/version/version.js';
import { encodeKey, type KeyEncoding } from '../../host/key-encoding.js';
import { assert } from '../../stdx/assert.js';
import { fromHex } from '../../stdx/bytes.js';
import { quoted } from '../../stdx/nearest.js';
import { countOf } from '../../stdx/wording.js';
import { EXIT, failureOf, Interrupted } from '../errors/exit-codes.js';
import { deleteKey } from '../keys/delete-key.js';
import { listedKeyAdvice } from '../keys/listed-key.js';
import { getItem, writeWarnings, writtenItem } from '../output/results.js';
import { openBatch, type BatchSource } from './batch-source.js';
import { clusterClock } from './cluster-clock.js';
import { CONDITIONS, ExtraFields } from './extra-fields.js';
import { invalidInput, RowError } from './file-errors.js';
import type { Input } from './input.js';
import { decodingAdvice, storeOf } from './other-stores.js';
import { Pipeline, type RowOutcome, type Task } from './pipeline.js';
import {
  decodeBytes,
  jsonLine,
  RECORD_FIELDS,
  recordKey,
  recordValue,
  requiredText,
  STORED_FIELDS,
} from './records.js';
import { retryWhileLimited } from './retry-while-limited.js';
import type { Fields, Row } from './rows.js';
import { fingerprintOf } from './seen-keys.js';

/** Fewer reads run at once, because each may return a large value. */
const AT_ONCE = { get: 128, put: 1024, delete: 1024 };
const LINE_FIELDS = new Set([...RECORD_FIELDS, ...CONDITIONS, 'id']);
/** The fields whose misspelling would change what a line does. Too many names resemble `id`. */
const USED_FIELDS = {
  get: ['encoding'],
  delete: ['encoding', 'context', ...CONDITIONS],
  put: [...STORED_FIELDS, 'context', ...CONDITIONS],
};

/** An operation to run for every line of the input. */
export interface BatchJob {
  readonly kind: 'get' | 'put' | 'delete';
  readonly encoding: KeyEncoding;
  /** The options from the flags. A line's own fields override them. */
  readonly options: PutOptions & GetOptions;
}

interface BatchEnv {
  readonly client: KvClient;
  readonly signal: AbortSignal;
  readonly nowMs: () => number;
  readonly write: (text: string) => Promise<void>;
}

/** The exit code of a finished batch, and a note if any line failed. */
export interface BatchEnd {
  readonly exit: number;
  readonly note: string | undefined;
}

interface LineResult {
  readonly item: object;
  readonly exit: number;
}

/** Runs `--batch`: one operation per input line, and one line of JSON for each, in order. */
export class Batch {
  readonly #job: BatchJob;
  readonly #env: BatchEnv;
  /** The keys of rows in flight, for their error lines. */
  readonly #keys = new Map<Row, Uint8Array>();
  #source: BatchSource | undefined;
  #isFirst = true;
  #clock: Promise<() => number> | undefined;
  #lines = 0;
  #failed = 0;
  #firstFailure: string | undefined;
  #failureExit: number | undefined;
  #resultExit: number = EXIT.done;
  #mayHaveWritten = false;

  constructor(job: BatchJob, env: BatchEnv) {
    this.#job = job;
    this.#env = env;
  }

  /** @throws KvError or Interrupted if it stops early. Lines without a result were not sent. */
  async run(input: Input): Promise<BatchEnd> {
    const extra = new ExtraFields(input, USED_FIELDS[this.#job.kind], LINE_FIELDS);
    const check = (fields: Fields, line: number): void => {
      const store = this.#isFirst && this.#job.kind === 'put' ? storeOf([fields]) : undefined;
      if (store !== undefined) input.warn('store', decodingAdvice(store));
      this.#isFirst = false;
      extra.check(fields.names, line);
      const isText = this.#job.encoding === 'utf8' && !fields.text('encoding');
      const listed = isText ? listedKeyAdvice(fields.text('key') ?? '') : undefined;
      if (listed !== undefined)
        input.warn('listed', `${listed}, or pipe the scan with --json`, line);
    };
    const pipeline: Pipeline<LineResult> = new Pipeline<LineResult>({
      atOnce: AT_ONCE[this.#job.kind],
      prepare: (row) => this.#prepare(row, pipeline.halted, check),
      report: (settled) => this.#env.write(settled.map((one) => this.#lineOf(one)).join('')),
    });
    const reason = await pipeline.run(this.#rows(input), this.#env.signal);
    if (reason !== undefined) throw this.#stopped(reason);
    const failed = `${this.#failed} of ${countOf(this.#lines, 'line')} failed`;
    return {
      exit: this.#failureExit ?? this.#resultExit,
      note: this.#firstFailure && `${failed}; ${this.#firstFailure}`,
    };
  }

  /** Opens the input inside the pipeline, so that Ctrl-C also ends the wait for a first line. */
  async *#rows(input: Input): AsyncGenerator<readonly Row[]> {
    this.#source = await openBatch(input, this.#job.kind !== 'put');
    yield* this.#source.rows;
  }

  #prepare(
    row: Row,
    halted: AbortSignal,
    check: (fields: Fields, line: number) => void,
  ): Task<LineResult> {
    assert(this.#source !== undefined, 'a row comes from an open source');
    const fields = this.#source.fieldsOf(row);
    const key = recordKey(fields, this.#job.encoding);
    this.#keys.set(row, key);
    check(fields, row.line);
    return {
      lane: fingerprintOf(key),
      run: (signal) => {
        const options = { signal, ...this.#job.options };
        return retryWhileLimited(halted, () =>
          this.#job.kind === 'get' ? this.#get(key, options) : this.#change(key, fields, options),
        );
      },
    };
  }

  async #get(key: Uint8Array, options: GetOptions): Promise<LineResult> {
    const result = await this.#env.client.get(key, options);
    const exit =
      result.values.length > 1 ? EXIT.siblings : result.found ? EXIT.done : EXIT.notFound;
    return { item: getItem(key, this.#job.encoding, result), exit };
  }

  async #change(key: Uint8Array, fields: Fields, defaults: PutOptions): Promise<LineResult> {
    const options = lineOptions(fields, defaults);
    const result = await (this.#job.kind === 'put'
      ? this.#put(key, fields, options)
      : deleteKey(this.#env.client, key, options));
    this.#mayHaveWritten = true;
    const item = writtenItem(key, this.#job.encoding, result);
    const warnings = writeWarnings([result]);
    return { item: warnings.length === 0 ? item : { ...item, warnings }, exit: EXIT.done };
  }

  async #put(key: Uint8Array, fields: Fields, options: PutOptions): ReturnType<KvClient['put']> {
    // A table has an empty `value` beside its siblings, where JSON has none.
    if (fields.isText('siblings') && fields.text('siblings'))
      throw new RowError(
        'the key has several siblings, which a batch cannot write: import the file instead',
      );
    const { client } = this.#env;
    const { value, expiresAtMs, ttlMs = options.ttlMs } = recordValue(fields);
    if (expiresAtMs === undefined) return await client.put(key, value, { ...options, ttlMs });
    if (expiresAtMs <= (await this.#clusterMs())) throw new RowError('expiresAt is in the past');
    return await client.put(key, value, { ...options, ttlMs: undefined, expiresAtMs });
  }

  async #clusterMs(): Promise<number> {
    const { client, nowMs } = this.#env;
    this.#clock ??= client.describe().then((described) => clusterClock(described, nowMs));
    try {
      return (await this.#clock)();
    } catch (error) {
      this.#clock = undefined;
      throw error;
    }
  }

  #lineOf(settled: RowOutcome<LineResult>): string {
    const { row } = settled;
    const key = this.#keys.get(row);
    this.#keys.delete(row);
    this.#lines += 1;
    if (settled.kind === 'done') {
      this.#resultExit = Math.max(this.#resultExit, settled.result.exit);
      return jsonLine(settled.result.item);
    }
    const thrown = settled.error;
    const { error, exit } = failureOf(
      thrown instanceof RowError ? invalidInput(thrown.message) : thrown,
    );
    const { code, message, outcome } = error;
    this.#failed += 1;
    // Exit code 2 promises that nothing was done, but other lines may have been applied.
    this.#failureExit ??= exit === 2 ? EXIT.rejected : exit;
    this.#firstFailure ??= `line ${row.line}: ${message}`;
    this.#mayHaveWritten ||= outcome !== 'not_applied';
    const named = key && encodeKey(key, this.#job.encoding);
    const item = { key: named?.text, encoding: named?.encoding, line: row.line };
    return jsonLine({ ...item, error: { code, message, outcome } });
  }

  #stopped(reason: Error): Error {
    const state = `${countOf(this.#lines - this.#failed, 'line')} succeeded and ${this.#failed} failed; any others were not sent`;
    if (reason instanceof Interrupted) return new Interrupted(state);
    if (!(reason instanceof KvError) || this.#lines === 0) return reason;
    const { code, message, replicas, hints } = reason;
    const outcome = this.#mayHaveWritten ? 'unknown' : 'not_applied';
    return new KvError(code, `${message}\n${state}`, { outcome, replicas, hints, cause: reason });
  }
}

/** Reads a line's conditions, id and context. @throws RowError */
function lineOptions(fields: Fields, defaults: PutOptions): PutOptions {
  // Ignoring a null condition would make the write unconditional.
  for (const name of fields.names) if (CONDITIONS.includes(name)) requiredText(fields, name);
  const parsed = <T>(name: string, parse: (text: string) => T | undefined): T | undefined => {
    const text = fields.text(name);
    const value = text === undefined ? undefined : parse(text);
    if (text === undefined || value !== undefined) return value;
    throw new RowError(`${quoted(text)} is not valid for ${name}`);
  };
  const flag = (text: string): boolean | undefined =>
    text === 'true' || (text === 'false' ? false : undefined);
  const ifVersion = parsed('ifVersion', parseVersion);
  const ifValue = parsed('ifValue', (text) => decodeBytes('value', text));
  return {
    ...defaults,
    ifAbsent: parsed('ifAbsent', flag) ?? defaults.ifAbsent,
    // The client refuses a condition that is present but undefined.
    ...(ifVersion && { ifVersion }),
    ...(ifValue && { ifValue }),
    context: parsed('context', fromHex),
    id: fields.text('id'),
  };
}
