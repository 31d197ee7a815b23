import { randomInt } from 'node:crypto';
import { Tally } from '../../../src/cli/bench/tally.js';
import type { KvClient } from '../../../src/client/client.js';
import type { KvError } from '../../../src/core/errors.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import type { DataSet } from '../../support/data-set.js';
import { isRight, type Expected } from './expected.js';

/** Each mode has a namespace of its name, and a third of the keys. */
export const MODES = ['lww', 'serial', 'siblings'] as const;
type Mode = (typeof MODES)[number];
/** Of ten writes, one is a delete and two have a TTL. */
const DELETE_TURN = 0;
const TTL_TURNS = [3, 7];
/** Much shorter than the time between two writes of a key, so that most such values expire. */
const TTL_MS = 30_000;
const AT_ONCE = 32;
const PATIENT = { timeoutMs: 60_000 };

interface Key extends Expected {
  readonly name: string;
  readonly namespace: Mode;
  isBusy: boolean;
}

type CallOptions = Partial<{ timeoutMs: number; level: 'all' }>;

/**
 * Overwrites, deletes and reads keys, and checks every read. A new key takes the place of one that has
 * expired, except in `siblings` mode, where its tombstone would stay for the whole grace period.
 */
export class Workload {
  wrongReads = 0;
  /** The times of calls, such as `serial write`. A write of siblings includes the read of its context. */
  byMode = new Tally();
  readonly #client: KvClient;
  readonly #data: DataSet;
  readonly #keys: Key[];
  /** The expired keys that were replaced. They must stay absent through their purge. */
  readonly #retired: Key[] = [];
  readonly #report: (line: string) => void;
  #writes = 0;

  /** `data` must have more keys than there are calls in flight. */
  constructor(
    client: KvClient,
    data: DataSet,
    { report, modes }: { readonly report: (line: string) => void; readonly modes: readonly Mode[] },
  ) {
    this.#client = client;
    this.#data = data;
    this.#report = report;
    this.#keys = Array.from({ length: data.keys }, (_, n) => newKey(n, modes[n % modes.length]!));
  }

  get newKeys(): number {
    return this.#retired.length;
  }

  async fill(): Promise<void> {
    await eachAtOnce(this.#keys, AT_ONCE, (key) => this.#write(key, PATIENT));
  }

  async call(kind: 'read' | 'write'): Promise<void> {
    let at: number;
    do at = randomInt(this.#keys.length);
    while (this.#keys[at]!.isBusy);
    if (kind === 'write') this.#replaceIfExpired(at);
    const key = this.#keys[at]!;
    key.isBusy = true;
    const startMs = performance.now();
    try {
      await (kind === 'read' ? this.#read(key, {}) : this.#write(key, {}));
      this.byMode.of(`${key.namespace} ${kind}`).record(performance.now() - startMs);
    } finally {
      key.isBusy = false;
    }
  }

  /** Reads every key, from all replicas where its mode has levels. Returns how many reads failed. */
  async verify(): Promise<number> {
    let unread = 0;
    await eachAtOnce([...this.#keys, ...this.#retired], AT_ONCE, async (key) => {
      const options: CallOptions = key.namespace === 'serial' ? {} : { level: 'all' };
      await this.#read(key, options).catch((error: unknown) => {
        unread += 1;
        this.#report(`cannot read ${key.name} in ${key.namespace}: ${String(error)}`);
      });
    });
    return unread;
  }

  #replaceIfExpired(at: number): void {
    const key = this.#keys[at]!;
    const { endMs = 0, ttlMs = Infinity } = key.last ?? {};
    if (key.namespace === 'siblings' || Date.now() < endMs + ttlMs) return;
    this.#keys[at] = newKey(this.#keys.length + this.#retired.length, key.namespace);
    this.#retired.push(key);
  }

  /** Returns the context of a key in siblings mode. */
  async #read(key: Key, options: CallOptions): Promise<Uint8Array | undefined> {
    const { name, namespace } = key;
    const startMs = Date.now();
    const read = await this.#client.get(name, { namespace, ...options });
    const values = read.found ? read.values.map((one) => one.bytes()) : [];
    if (!isRight(key, values, { startMs, endMs: Date.now() })) {
      this.wrongReads += 1;
      const { value, ...times } = key.last ?? {};
      const last = `${value === undefined ? 'delete' : 'put'} ${JSON.stringify(times)}`;
      this.#report(`WRONG: ${name} in ${namespace} has ${values.length} values after ${last}`);
    }
    return read.context;
  }

  async #write(key: Key, patience: CallOptions): Promise<void> {
    const { name, namespace } = key;
    const isNew = key.last === undefined;
    const context = namespace === 'siblings' && !isNew ? await this.#read(key, {}) : undefined;
    const number = this.#writes++;
    const isDelete = number % 10 === DELETE_TURN && !isNew;
    const value = isDelete ? undefined : this.#data.value(number);
    const ttlMs = TTL_TURNS.includes(number % 10) ? TTL_MS : undefined;
    const options = { namespace, context, ...patience };
    const startMs = Date.now();
    try {
      await (value === undefined
        ? this.#client.delete(name, options)
        : this.#client.put(name, value, { ttlMs, ...options }));
      key.last = { value, ttlMs, startMs, endMs: Date.now() };
    } catch (error) {
      // The build under test has its own class of errors.
      if ((error as KvError).outcome !== 'not_applied')
        key.doubtful.push({ value, ttlMs, startMs, endMs: Infinity });
      throw error;
    }
  }
}

function newKey(number: number, namespace: Mode): Key {
  return { name: `soak:${number}`, namespace, last: undefined, doubtful: [], isBusy: false };
}
