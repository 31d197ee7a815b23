import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { isWrite, type ClientRequest } from '../../core/operations.js';
import type { Random } from '../../env/random.js';
import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import type { EndedOperation } from '../data-centres/ended-operation.js';
import type { SimProcess } from '../sim-process.js';
import type { HistoryResult } from './history.js';
import type { KeySpace } from './key-space.js';
import { chooseOperation } from './operation-choice.js';
import type { HistoryRecorder, Intent, OpenOperation } from './recorder.js';

export interface SimClientParts {
  readonly name: string;
  readonly client: KvClient;
  readonly process: SimProcess;
  readonly keys: KeySpace;
  readonly recorder: HistoryRecorder;
  readonly random: Random;
  /** Mean time between the end of an operation and the next one, in ms. */
  readonly thinkMs: number;
  readonly dcs: number;
  readonly onEnd: (operation: EndedOperation) => void;
}

/** Some values are large enough to fill a whole message or batch. */
const LARGE_BYTES = 20_000;
const LARGE_SHARE = 0.02;
const BURST_SHARE = 0.1;

/** A client that runs seeded random operations, one at a time, until stopped. */
export class SimClient {
  readonly #parts: SimClientParts;
  #operations = 0;
  #stopped = false;
  /** The pending operation. */
  #open: OpenOperation | undefined;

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

  /** The pending operation, if any. */
  open(): OpenOperation | undefined {
    return this.#open;
  }

  /** Records the version that the client library gives each outgoing write. */
  onRequest(request: ClientRequest): void {
    if (!isWrite(request) || this.#open === undefined) return;
    this.#open.stamped ??= request.version;
    this.#open.lastStamped = request.version ?? this.#open.lastStamped;
  }

  /** Runs and records one operation. */
  async run(intent: Intent): Promise<HistoryResult> {
    const { recorder, onEnd } = this.#parts;
    const open = recorder.begin(intent);
    this.#open = open;
    const ended = await this.#call(intent);
    const result = ended instanceof KvError ? failureOf(ended) : ended;
    recorder.end(open, result);
    const versions =
      result.kind === 'failed' || result.version === undefined ? [] : [result.version];
    const { client, kind, key, level, startMs, id } = open;
    const about = { client, kind, namespace: 'default', key, level, startMs, id };
    onEnd({ result: ended instanceof KvError ? ended : versions, ...about });
    this.#open = undefined;
    return result;
  }

  #next(): void {
    const { process, random, thinkMs } = this.#parts;
    const burst = random.nextFloat() < BURST_SHARE;
    process.after(burst ? 0 : random.nextFloat() * 2 * thinkMs, () => {
      if (this.#stopped) return;
      const { keys, name, dcs } = this.#parts;
      this.#operations += 1;
      const intent = chooseOperation({ keys, client: name, number: this.#operations, dcs }, random);
      // `run` handles KvError. Any other error is a bug and stops the simulation.
      void this.run(intent).then(() => {
        this.#next();
      });
    });
  }

  async #call(intent: Intent): Promise<HistoryResult | KvError> {
    try {
      return await this.#send(intent);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return error;
    }
  }

  async #send({ kind, key, level, value, ttlMs }: Intent): Promise<HistoryResult> {
    const { client } = this.#parts;
    const bytes = utf8Encode(key);
    switch (kind) {
      case 'put': {
        const { version } = await client.put(bytes, this.#payload(value ?? ''), { level, ttlMs });
        return { kind: 'written', version };
      }
      case 'delete': {
        const { version } = await client.delete(bytes, { level });
        return { kind: 'written', version };
      }
      case 'get': {
        const read = await client.get(bytes, { level });
        const found = read.value === undefined ? undefined : valueIn(read.value);
        return {
          kind: 'read',
          found: read.found,
          value: found,
          version: read.version,
          expiresAtMs: read.expiresAtMs,
        };
      }
      case 'exists': {
        const { found, version, expiresAtMs } = await client.exists(bytes, { level });
        return { kind: 'read', found, value: undefined, version, expiresAtMs };
      }
    }
  }

  /** Appends `|` and padding of random length. The padding starts with its own length. */
  #payload(value: string): Uint8Array {
    const { random } = this.#parts;
    const large = random.nextFloat() < LARGE_SHARE;
    const length = Math.max(1, Math.floor(random.nextFloat() * (large ? LARGE_BYTES : 200)));
    return utf8Encode(`${value}|${paddingOf(length)}`);
  }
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
