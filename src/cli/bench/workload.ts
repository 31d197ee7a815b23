import type { KvClient } from '../../client/client.js';
import type { GetResult } from '../../client/get-result.js';
import type { ReadOptions } from '../../client/options.js';
import type { Random } from '../../env/random.js';
import { Verifier, WRONG_READS, type WrongRead } from './verifier.js';

type Kind = 'read' | 'scan' | 'write' | 'insert' | 'modify';

export const DISTRIBUTIONS = ['uniform', 'zipfian', 'latest'] as const;

interface Mix {
  readonly read: Kind;
  readonly write: Kind;
  readonly writeShare: number;
  readonly distribution: (typeof DISTRIBUTIONS)[number];
}

/** The load that kv is designed for, and the core workloads of YCSB. */
export const MIXES = {
  default: { read: 'read', write: 'write', writeShare: 1 / 6, distribution: 'uniform' },
  a: { read: 'read', write: 'write', writeShare: 0.5, distribution: 'zipfian' },
  b: { read: 'read', write: 'write', writeShare: 0.05, distribution: 'zipfian' },
  c: { read: 'read', write: 'write', writeShare: 0, distribution: 'zipfian' },
  d: { read: 'read', write: 'insert', writeShare: 0.05, distribution: 'latest' },
  e: { read: 'scan', write: 'insert', writeShare: 0.05, distribution: 'zipfian' },
  f: { read: 'read', write: 'modify', writeShare: 0.5, distribution: 'zipfian' },
} as const satisfies Record<string, Mix>;

export interface WorkloadSpec extends Mix {
  readonly namespace: string;
  readonly mode: 'lww' | 'serial' | 'siblings';
  readonly keys: number;
  readonly valueBytes: number;
  readonly readLevel?: string | undefined;
  readonly writeLevel?: string | undefined;
  /** Whether the levels promise fresh reads. If not, a missing or stale value is no failure. */
  readonly isFresh: boolean;
  /** This process's number from 0, if several share the keys. */
  readonly worker?: number;
  readonly workers?: number;
}

/** Only keys with one hash tag are ordered, so a mix with scans gives this many keys the same. */
const KEYS_PER_TAG = 100;
/** How many of its own inserts a process remembers for the `latest` distribution. */
const RECENT_INSERTS = 65_536;
/** A prime that scatters the popular keys. */
const KEY_STRIDE = 1_000_003;

/** The operations of a mix on numbered keys. A wrong read rejects with a code of `WRONG_READS`. */
export class Workload {
  readonly #client: KvClient;
  readonly #spec: WorkloadSpec;
  readonly #random: Random;
  readonly #verifier: Verifier;
  readonly #reading: ReadOptions;
  readonly #writing: ReadOptions;
  readonly #recent: number[] = [];
  #inserts = 0;
  #inserted = 0;

  constructor(client: KvClient, spec: WorkloadSpec, random: Random) {
    this.#client = client;
    this.#spec = spec;
    this.#random = random;
    this.#verifier = new Verifier(spec.keys, spec.valueBytes, spec.worker ?? 0);
    this.#reading = { namespace: spec.namespace, level: spec.readLevel };
    this.#writing = { namespace: spec.namespace, level: spec.writeLevel };
  }

  /** Writes a key's first value. Each key below `keys` needs one before `operate` is called. */
  async preload(key: number, options?: ReadOptions): Promise<void> {
    const value = this.#verifier.value(key);
    await this.#client.put(this.#nameOf(key), value, { ...this.#writing, ...options });
  }

  /** Spreads the writes evenly among the operations. */
  readonly kindOf = (n: number): Kind => {
    const { read, write, writeShare } = this.#spec;
    return Math.floor((n + 1) * writeShare) > Math.floor(n * writeShare) ? write : read;
  };

  readonly operate = (n: number): Promise<unknown> => {
    const kind = this.kindOf(n);
    if (kind === 'insert') return this.#insert();
    const key = this.#chooseKey();
    if (kind === 'read') return this.#read(key);
    if (kind === 'scan') return this.#scan(key);
    // Without the context of a read, each write would add a sibling.
    return this.#verifier.write(key, (value) =>
      kind === 'modify' || this.#spec.mode === 'siblings'
        ? this.#modify(key, value)
        : this.#client.put(this.#nameOf(key), value, this.#writing),
    );
  };

  async #read(key: number, t?: { get(key: string): Promise<GetResult> }): Promise<GetResult> {
    const watermark = this.#verifier.watermark(key);
    const name = this.#nameOf(key);
    const result = await (t?.get(name) ?? this.#client.get(name, this.#reading));
    this.#reject(key, this.#verifier.check(key, result.values, watermark));
    return result;
  }

  async #modify(key: number, value: Uint8Array): Promise<unknown> {
    const name = this.#nameOf(key);
    if (this.#spec.mode === 'serial')
      return await this.#client.transaction<unknown>(
        name,
        (t) => this.#read(key, t).then(() => t.put(name, value)),
        this.#writing,
      );
    const { context } = await this.#read(key);
    return await this.#client.put(name, value, { context, ...this.#writing });
  }

  async #insert(): Promise<void> {
    const { keys, worker = 0, workers = 1 } = this.#spec;
    const key = keys + this.#inserts++ * workers + worker;
    await this.preload(key);
    this.#recent[this.#inserted++ % RECENT_INSERTS] = key;
  }

  /** Reads 1 to 100 consecutive keys that include `key`. */
  async #scan(key: number): Promise<void> {
    const limit = 1 + Math.floor(this.#random.nextFloat() * KEYS_PER_TAG);
    const first = Math.min(key, key - (key % KEYS_PER_TAG) + KEYS_PER_TAG - limit);
    const from = this.#nameOf(first);
    let expected = first;
    for await (const entry of this.#client.scan({ from, limit, ...this.#reading })) {
      const found = Number(entry.keyText().split(':')[1]);
      this.#reject(found, this.#verifier.check(found, entry.siblings ?? [entry], 0));
      if (found === expected) expected += 1;
    }
    // Inserted keys may have gaps, but the preloaded ones have none.
    if (expected < Math.min(first + limit, this.#spec.keys)) this.#reject(expected, 'MISSING_KEY');
  }

  #reject(key: number, code: WrongRead | undefined): void {
    if (code === undefined) return;
    if (!this.#spec.isFresh && (code === 'MISSING_KEY' || code === 'STALE_VALUE')) return;
    throw Object.assign(new Error(`${this.#nameOf(key)} ${WRONG_READS[code]}`), { code });
  }

  #chooseKey(): number {
    const { keys, distribution } = this.#spec;
    const draw = this.#random.nextFloat();
    if (distribution === 'uniform') return Math.floor(draw * keys);
    if (distribution === 'zipfian') return (zipfRank(draw, keys) * KEY_STRIDE) % keys;
    const recent = this.#recent.length;
    const age = zipfRank(draw, keys + recent);
    if (age >= recent) return keys + recent - 1 - age;
    return this.#recent[(this.#inserted - 1 - age) % RECENT_INSERTS]!;
  }

  #nameOf(key: number): string {
    const prefix = this.#spec.read === 'scan' ? `{${Math.floor(key / KEYS_PER_TAG)}}` : 'key';
    return `${prefix}:${String(key).padStart(10, '0')}`;
  }
}

/**
 * Maps a uniform draw to a rank from 0, with YCSB's exponent of 0.99. It inverts the integral of the
 * weights, so it needs no table. The integral starts where it gives the first rank its exact weight.
 */
function zipfRank(draw: number, count: number): number {
  const low = 0.552 ** 0.01;
  const high = (count + 0.5) ** 0.01;
  return Math.min(count, Math.round((low + draw * (high - low)) ** 100)) - 1;
}
