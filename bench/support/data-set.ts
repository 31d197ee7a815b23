import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { KvClient } from '../../src/client/client.js';
import { eachAtOnce } from '../../src/stdx/at-once.js';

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
    this.#noise = new Uint8Array(
      createHash('shake128', { outputLength: NOISE_BYTES + valueBytes })
        .update(prefix)
        .digest(),
    );
  }

  key(n: number): Uint8Array {
    return Buffer.from(`${this.#prefix}:${n % this.keys}`);
  }

  value(n: number): Uint8Array {
    const at = (n * 7_919) % NOISE_BYTES;
    return this.#noise.subarray(at, at + this.#valueBytes);
  }

  /** Writes the keys from `first` on, by default to all replicas. */
  async load(
    client: KvClient,
    first = 0,
    level: 'all' | 'quorum' | 'serial' = 'all',
  ): Promise<void> {
    const inFlight = this.#valueBytes > 2048 ? 64 : 1024;
    await eachAtOnce(numbers(first, this.keys), inFlight, async (n) => {
      await client.put(this.key(n), this.value(n), { level, timeoutMs: 60_000 });
    });
  }
}

const NOISE_BYTES = 4 * 1024 * 1024;

function* numbers(from: number, to: number): Generator<number> {
  for (let n = from; n < to; n++) yield n;
}

/** Incompressible keys of 1,000 bytes, with which a small store's index outgrows a node's caches. */
export class LongKeys extends DataSet {
  readonly #padding = createHash('shake128', { outputLength: NOISE_BYTES + 1_000 }).digest();

  override key(n: number): Uint8Array {
    const at = ((n % this.keys) * 7_919) % NOISE_BYTES;
    return Buffer.concat([super.key(n), this.#padding.subarray(at)], 1_000);
  }
}

/** Values that are pieces of real files, which take turns. */
export class Documents extends DataSet {
  readonly paths: readonly string[];
  readonly #files: readonly Buffer[];
  readonly #valueBytes: number;

  constructor(
    prefix: string,
    { keys, valueBytes }: { readonly keys: number; readonly valueBytes: number },
    paths: readonly string[],
  ) {
    super(prefix, keys, 0);
    this.paths = paths;
    this.#valueBytes = valueBytes;
    this.#files = paths.map((path) => readFileSync(path));
    const short = paths.find((_, at) => this.#files[at]!.length < valueBytes);
    if (short !== undefined) throw new Error(`${short} is shorter than a value: lower --size`);
  }

  override value(n: number): Uint8Array {
    const file = this.#files[n % this.#files.length]!;
    const at = (n * 7_919) % (file.length - this.#valueBytes + 1);
    return file.subarray(at, at + this.#valueBytes);
  }
}
