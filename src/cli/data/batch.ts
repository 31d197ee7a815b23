import type { KvClient } from '../../client/client.js';
import type { GetOptions, PutOptions } from '../../client/options.js';
import type { Snapshot } from '../../client/snapshot.js';
import { badUsage, KvError } from '../../core/errors.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { parseVersion } from '../../core/version/version.js';
import { encodeKey, type KeyEncoding } from '../../host/key-encoding.js';
import { assert } from '../../stdx/assert.js';
import { fromHex } from '../../stdx/bytes.js';
import { quoted } from '../../stdx/nearest.js';
import { countOf } from '../../stdx/wording.js';
import { EXIT, failureOf, Interrupted } from '../errors/exit-codes.js';
import { deleteKey } from '../keys/delete-key.js';
import { idFacts } from '../keys/id-facts.js';
import { getItem, writeWarnings, writtenItem } from '../output/results.js';
import { openBatch, type BatchReading, type BatchSource } from './batch-source.js';
import { clusterClock } from './cluster-clock.js';
import { unlessInvalid } from './columns.js';
import { fieldCheck, namespaceMismatch, without } from './extra-fields.js';
import { invalidInput, RowError } from './file-errors.js';
import type { Input } from './input.js';
import { Pipeline, type RowOutcome, type Task } from './pipeline.js';
import {
  decodeBytes,
  isPrinted,
  jsonLine,
  RECORD_FIELDS,
  recordKey,
  recordValue,
  requiredText,
} from './records.js';
import { retryWhileLimited } from './retry-while-limited.js';
import type { Fields, Row } from './rows.js';
import { fingerprintOf } from './seen-keys.js';

/** Fewer reads run at once, because each may return a large value. */
const AT_ONCE = { get: 128, put: 1024, delete: 1024 };
const CONDITIONS = ['ifAbsent', 'ifVersion', 'ifValue'];

/** An operation to run for every line of the input. */
export interface BatchJob extends BatchReading {
  readonly encoding: KeyEncoding;
  /** The options from the flags. A line's own fields override them. */
  readonly options: PutOptions & GetOptions;
}

interface BatchEnv {
  readonly client: KvClient;
  /** If set, the keys are read from it. */
  readonly snapshot?: Snapshot | undefined;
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
  readonly #namespace: string;
  readonly #checkFields: (fields: Fields) => void;
  /** The lines must name their namespace, because no flag does. */
  #needsNamespace = false;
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
    this.#namespace = job.options.namespace ?? 'default';
    this.#checkFields = fieldCheck([
      ...RECORD_FIELDS,
      ...(job.kind === 'get' ? [] : [...CONDITIONS, 'id']),
    ]);
  }

  /** @throws KvError or Interrupted if it stops early. Lines without a result were not sent. */
  async run(input: Input): Promise<BatchEnd> {
    const pipeline: Pipeline<LineResult> = new Pipeline<LineResult>({
      atOnce: AT_ONCE[this.#job.kind],
      prepare: (row) => this.#prepare(row, pipeline.halted),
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
    const source = (this.#source = await openBatch(input, this.#job));
    let isFirst = true;
    for await (const rows of source.rows) {
      if (isFirst && rows[0] !== undefined) await this.#checkStart(rows[0]);
      isFirst &&= rows.length === 0;
      yield rows;
    }
  }

  /** Refuses the whole batch if its first line is meant for another namespace. @throws KvError */
  async #checkStart(row: Row): Promise<void> {
    const { kind, options } = this.#job;
    const fields = unlessInvalid(() => this.#fieldsOf(row));
    if (kind === 'delete' && options.namespace === undefined) {
      const { namespaces } = await this.#env.client.namespaces();
      this.#needsNamespace = userNamespaces(namespaces).length > 1;
    }
    const problem = fields && this.#namespaceProblem(fields);
    if (problem !== undefined) throw badUsage(`line ${row.line}: ${problem}`);
  }

  #namespaceProblem(fields: Fields): string | undefined {
    if (this.#needsNamespace && !fields.text('namespace'))
      return 'the key names no namespace, and the cluster has several: choose one with -n, such as -n default';
    const mismatch = namespaceMismatch(fields, this.#namespace);
    const also = this.#job.kind === 'get' ? '' : ' and pass --ignore-fields namespace';
    return mismatch && `${mismatch}, or choose another with -n${also}`;
  }

  #fieldsOf(row: Row): Fields {
    assert(this.#source !== undefined, 'a row comes from an open source');
    return without(this.#source.fieldsOf(row), this.#job.ignoredFields ?? []);
  }

  #prepare(row: Row, halted: AbortSignal): Task<LineResult> {
    const fields = this.#fieldsOf(row);
    const key = recordKey(fields, this.#job.encoding);
    this.#keys.set(row, key);
    this.#checkFields(fields);
    const problem = this.#namespaceProblem(fields);
    if (problem !== undefined) throw new RowError(problem);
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
    const { client, snapshot } = this.#env;
    const result = await (snapshot?.get(key, { signal: options.signal }) ??
      client.get(key, options));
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
    const id = options.id === undefined ? undefined : { text: options.id, isGiven: true };
    const item = Object.assign(writtenItem(key, this.#job.encoding, result), idFacts(id, result));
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
    if ((expiresAtMs ?? ttlMs) === undefined && isPrinted(fields))
      return await client.put(key, value, { ...options, expiresAtMs: 'never' });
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
      return jsonLine(Object.assign(settled.result.item, { namespace: this.#namespace }));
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
    const item = {
      key: named?.text,
      encoding: named?.encoding,
      namespace: this.#namespace,
      line: row.line,
    };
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
