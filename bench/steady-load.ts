import { randomBytes, randomInt } from 'node:crypto';
import type { KvClient } from '../src/client/client.js';
import { KvError } from '../src/core/errors.js';
import { eachAtOnce } from '../src/stdx/at-once.js';
import { concatBytes, utf8Encode } from '../src/stdx/bytes.js';
import { Histogram } from '../src/stdx/histogram.js';

/** Numbered keys with incompressible values of a fixed size. */
export class DataSet {
  readonly keys: number;
  readonly #prefix: string;
  readonly #valueBytes: number;
  readonly #noise: Uint8Array;

  constructor(prefix: string, keys: number, valueBytes: number) {
    this.keys = keys;
    this.#prefix = prefix;
    this.#valueBytes = valueBytes;
    this.#noise = new Uint8Array(randomBytes(NOISE_BYTES + valueBytes));
  }

  key(n: number): Uint8Array {
    return Buffer.from(`${this.#prefix}:${n % this.keys}`);
  }

  value(n: number): Uint8Array {
    const at = (n * 7_919) % NOISE_BYTES;
    return this.#noise.subarray(at, at + this.#valueBytes);
  }

  /** Writes the keys from `first` on to all replicas. */
  async load(client: KvClient, first = 0): Promise<void> {
    const inFlight = this.#valueBytes > 2048 ? 64 : 1024;
    await eachAtOnce(numbers(first, this.keys), inFlight, async (n) => {
      await client.put(this.key(n), this.value(n), { level: 'all', timeoutMs: 60_000 });
    });
  }
}

const NOISE_BYTES = 4 * 1024 * 1024;

function* numbers(from: number, to: number): Generator<number> {
  for (let n = from; n < to; n++) yield n;
}

/** A get of a stored key, a get of a key that was never written, or a put. */
type Kind = 'hit' | 'miss' | 'put';

/** The kinds of operation, which take turns. */
export type Mix = readonly Kind[];

export interface Phase {
  readonly latency: Histogram;
  readonly byKind: Readonly<Record<Kind, Histogram>>;
  failed: number;
}

/**
 * Runs quorum puts and gets at a fixed rate. Latency is measured from each operation's
 * scheduled start.
 */
export class SteadyLoad {
  readonly #client: KvClient;
  readonly #data: DataSet;
  readonly #perSecond: number;
  readonly #inFlight = new Set<Promise<void>>();
  readonly #timer: NodeJS.Timeout;
  readonly #startMs = performance.now();
  #next = 0;
  readonly #mix: Mix;
  /** Differs between runs, so that a run does not find the keys of the last one cached. */
  readonly #first: number;
  #phase = newPhase();

  constructor(
    client: KvClient,
    data: DataSet,
    { perSecond, mix = ['put', 'hit'] }: { readonly perSecond: number; readonly mix?: Mix },
  ) {
    this.#mix = mix;
    this.#first = randomInt(data.keys);
    this.#client = client;
    this.#data = data;
    this.#perSecond = perSecond;
    this.#timer = setInterval(() => {
      this.#due();
    }, 5).unref();
  }

  /** Collects the operations that are due from now until the next call. */
  nextPhase(): Phase {
    this.#phase = newPhase();
    return this.#phase;
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#inFlight);
  }

  #due(): void {
    const dueCount = ((performance.now() - this.#startMs) / 1000) * this.#perSecond;
    while (this.#next < dueCount) {
      const running = this.#one(this.#next, this.#startMs + (this.#next * 1000) / this.#perSecond);
      this.#next += 1;
      this.#inFlight.add(running);
      void running.finally(() => this.#inFlight.delete(running));
    }
  }

  async #one(i: number, dueMs: number): Promise<void> {
    const phase = this.#phase;
    const kind = this.#mix[i % this.#mix.length]!;
    const stored = this.#data.key(this.#first + i * 7_919);
    const key = kind === 'miss' ? concatBytes(stored, utf8Encode('?')) : stored;
    try {
      if (kind === 'put') await this.#client.put(key, this.#data.value(i), { level: 'quorum' });
      else if ((await this.#client.get(key, { level: 'quorum' })).found !== (kind === 'hit'))
        phase.failed += 1;
      for (const latency of [phase.latency, phase.byKind[kind]])
        latency.record(performance.now() - dueMs);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      phase.failed += 1;
    }
  }
}

function newPhase(): Phase {
  const [latency, hit, miss, put] = [
    new Histogram(),
    new Histogram(),
    new Histogram(),
    new Histogram(),
  ];
  return { latency, byKind: { hit, miss, put }, failed: 0 };
}
