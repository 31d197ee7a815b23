import type { ReadResult, WriteResult } from '../../client/client.js';
import { expected, KvError } from '../../core/errors.js';
import type { ClientRequest } from '../../core/operations.js';
import type { Random } from '../../env/random.js';
import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import type { EndedOperation } from '../data-centres/ended-operation.js';
import type { SimProcess } from '../sim-process.js';
import type { HistoryResult } from './history.js';
import type { KeySpace, SimKey } from './key-space.js';
import { chooseOperation } from './operation-choice.js';
import type { HistoryRecorder, Intent, OpenOperation } from './recorder.js';

type Level = Pick<Intent, 'level'>;
type Read = Pick<Intent, 'level' | 'maxStaleMs'>;

/** The calls of the client library that the workload uses. */
export interface KeyOperations {
  get(key: Uint8Array, options: Read): Promise<ReadResult>;
  exists(key: Uint8Array, options: Read): Promise<ReadResult>;
  put(
    key: Uint8Array,
    value: Uint8Array,
    options: Pick<Intent, 'level' | 'ttlMs'> & { readonly signal?: AbortSignal | undefined },
  ): Promise<WriteResult>;
  delete(key: Uint8Array, options: Level): Promise<WriteResult>;
}

export interface SimClientParts {
  readonly name: string;
  readonly client: KeyOperations;
  /** Whether `client` makes unary calls instead of using the library. */
  readonly isUnary: boolean;
  /** Whether some reads accept a cached copy. */
  readonly caches: boolean;
  readonly process: SimProcess;
  readonly keys: KeySpace;
  readonly recorder: HistoryRecorder;
  readonly random: Random;
  /** Mean time between the end of an operation and the next one, in ms. */
  readonly thinkMs: number;
  /** The longest padding of a usual value. */
  readonly shortBytes?: number | undefined;
  readonly dcs: number;
  readonly onEnd: (operation: EndedOperation) => void;
}

/** Some values are large enough to fill a whole message or batch. */
const LARGE_BYTES = 20_000;
const LARGE_SHARE = 0.02;
const BURST_SHARE = 0.1;
/** Of this many puts, the client dies in the middle of one, if that one is direct. */
const DEATH_EVERY = 10;
/** Longer than the error that the check allows for drift, in most cases. */
const EXPIRED_FOR_MS = 30;

/** A client that runs seeded random operations, one at a time except in bursts, until stopped. */
export class SimClient {
  readonly #parts: SimClientParts;
  #operations = 0;
  #stopped = false;
  /** The pending operations, oldest first. */
  readonly #open: OpenOperation[] = [];
  #headSinceMs = 0;
  #puts = 0;
  /** The put in which the client will die, and how many of its parts may still leave. */
  #doomed: { readonly value: Uint8Array; readonly end: AbortController; left: number } | undefined;

  constructor(parts: SimClientParts) {
    this.#parts = parts;
  }

  get name(): string {
    return this.#parts.name;
  }

  get process(): SimProcess {
    return this.#parts.process;
  }

  start(): void {
    this.#next();
  }

  /** Stops issuing operations. A pending one continues. */
  stop(): void {
    this.#stopped = true;
  }

  /** Starts an operation on this key beside the pending ones. */
  startOn(key: SimKey, { mayWrite }: { readonly mayWrite: boolean }): void {
    this.#parts.process.run(() => {
      if (this.#stopped) return;
      let intent = this.#choose(key);
      while (!mayWrite && (intent.kind === 'put' || intent.kind === 'delete'))
        intent = this.#choose(key);
      void this.run(intent);
    });
  }

  /** The oldest pending operation, if any. */
  open(): OpenOperation | undefined {
    return this.#open[0];
  }

  /** When the last operation ahead of `open()` ended. Time in the library's queue has no limit. */
  get headSinceMs(): number {
    return this.#headSinceMs;
  }

  /** Records the version that the client library gives each outgoing write. */
  onRequest(request: ClientRequest): void {
    if (request.kind !== 'put' && request.kind !== 'delete') return;
    const pending = this.#pending(request.kind, utf8Decode(request.key));
    const open =
      request.kind === 'put' && pending.length > 1
        ? pending.find(({ value }) => value === valueIn(request.value))
        : pending[0];
    if (open === undefined) return;
    open.stamped ??= request.version;
    open.lastStamped = request.version ?? open.lastStamped;
  }

  /**
   * Whether the client dies before it sends this part of a direct write. The cluster then hears no
   * more of the write, and its outcome is unknown. The workload goes on, as a new process would.
   */
  diesAt(request: ClientRequest): boolean {
    const doomed = this.#doomed;
    if (request.direct === undefined || request.kind !== 'put') return false;
    if (request.value !== doomed?.value || doomed.left-- > 0) return false;
    this.#parts.process.after(0, () => doomed.end.abort());
    return true;
  }

  /** Runs and records one operation. */
  async run(intent: Intent): Promise<HistoryResult> {
    const { recorder, onEnd } = this.#parts;
    const open = recorder.begin(intent);
    this.#open.push(open);
    const ended = await this.#call(intent);
    const result = ended instanceof KvError ? failureOf(ended) : ended;
    recorder.end(open, result);
    const version = result.kind === 'failed' ? undefined : result.version;
    // A copy may be older than the replicas' last repair or purge.
    const versions = version === undefined || open.maxStaleMs !== undefined ? [] : [version];
    const { client, kind, key, level, startMs, id } = open;
    const about = { client, kind, namespace: 'default', key, level, startMs, id };
    onEnd({ result: ended instanceof KvError ? ended : versions, ...about });
    if (open === this.#open[0]) this.#headSinceMs = open.end?.ms ?? 0;
    this.#open.splice(this.#open.indexOf(open), 1);
    if (result.kind === 'read' && result.found) this.#repeatAtExpiry(intent, result.expiresAtMs);
    return result;
  }

  /** Repeats a cached read when its value has just expired, and its copy is still young enough. */
  #repeatAtExpiry(intent: Intent, expiresAtMs = Infinity): void {
    const { process } = this.#parts;
    const leftMs = expiresAtMs - process.wallMs();
    if (leftMs <= 0 || leftMs + EXPIRED_FOR_MS >= (intent.maxStaleMs ?? 0)) return;
    process.after(leftMs + EXPIRED_FOR_MS, () => {
      if (!this.#stopped) void this.run(intent);
    });
  }

  #next(): void {
    const { process, random, thinkMs } = this.#parts;
    const burst = random.nextFloat() < BURST_SHARE;
    process.after(burst ? 0 : random.nextFloat() * 2 * thinkMs, () => {
      if (this.#stopped) return;
      const intent = this.#choose(this.#parts.keys.choose(random));
      // `run` handles KvError. Any other error is a bug and stops the simulation.
      void this.run(intent).then(() => {
        this.#next();
      });
    });
  }

  #choose(key: SimKey): Intent {
    const { name, dcs, caches, isUnary, random } = this.#parts;
    this.#operations += 1;
    const chooser = { key, client: name, number: this.#operations, dcs, caches };
    let intent = chooseOperation(chooser, random);
    // Nothing would show which of two deletes a request belongs to.
    while (intent.kind === 'delete' && this.#pending('delete', key.name).length > 0)
      intent = chooseOperation(chooser, random);
    return isUnary ? { isUnary, ...intent } : intent;
  }

  #pending(kind: string, key: string): readonly OpenOperation[] {
    return this.#open.filter((open) => open.kind === kind && open.key === key);
  }

  async #call(intent: Intent): Promise<HistoryResult | KvError> {
    try {
      return await this.#send(intent);
    } catch (error) {
      return expected(error);
    }
  }

  async #send({ kind, key, level, value, ttlMs, maxStaleMs }: Intent): Promise<HistoryResult> {
    const { client } = this.#parts;
    const bytes = utf8Encode(key);
    switch (kind) {
      case 'put': {
        const payload = this.#payload(value ?? '');
        const signal = this.#doom(payload);
        return writtenOf(await client.put(bytes, payload, { level, ttlMs, signal }));
      }
      case 'delete':
        return writtenOf(await client.delete(bytes, { level }));
      case 'get':
      case 'exists':
        return readOf(await client[kind](bytes, { level, maxStaleMs }));
    }
  }

  #doom(value: Uint8Array): AbortSignal | undefined {
    if (++this.#puts % DEATH_EVERY !== 0) return undefined;
    const left = 1 + ((this.#puts / DEATH_EVERY) % 2);
    this.#doomed = { value, end: new AbortController(), left };
    return this.#doomed.end.signal;
  }

  /** Appends `|` and padding of random length. The padding starts with its own length. */
  #payload(value: string): Uint8Array {
    const { random, shortBytes = 200 } = this.#parts;
    const large = random.nextFloat() < LARGE_SHARE;
    const length = Math.max(1, Math.floor(random.nextFloat() * (large ? LARGE_BYTES : shortBytes)));
    return utf8Encode(`${value}|${paddingOf(length)}`);
  }
}

function writtenOf({ version, overwrittenBy }: WriteResult): HistoryResult {
  return { kind: 'written', version, ...(overwrittenBy && { overwrittenBy }) };
}

function readOf({ found, value, version, expiresAtMs, ageMs }: ReadResult): HistoryResult {
  const read = { found, value: value && valueIn(value), version, expiresAtMs };
  return { kind: 'read', ...read, ...(ageMs === undefined ? {} : { ageMs }) };
}

function failureOf({ outcome, code }: KvError): HistoryResult {
  return { kind: 'failed', outcome: outcome === 'unknown' ? 'unknown' : 'not_applied', code };
}

function paddingOf(length: number): string {
  return String(length).padEnd(length, '.');
}

/**
 * Strips the padding. If the padding is damaged, returns the whole text, which the checker reports
 * as never written.
 */
function valueIn(payload: Uint8Array): string {
  const text = utf8Decode(payload);
  const bar = text.indexOf('|');
  const padding = text.slice(bar + 1);
  return padding !== '' && padding === paddingOf(padding.length) ? text.slice(0, bar) : text;
}
