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
 * Overwrites, deletes and reads a fixed set of keys, and checks every read. Nodes keep tombstones
 * for ten days, so with ever new keys a correct store would grow for that long.
 */
export class Workload {
  wrongReads = 0;
  /** The times of calls, such as `serial write`. A write of siblings includes the read of its context. */
  byMode = new Tally();
  readonly #client: KvClient;
  readonly #data: DataSet;
  readonly #keys: readonly Key[];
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
    this.#keys = Array.from({ length: data.keys }, (_, n) => ({
      name: `soak:${n}`,
      namespace: modes[n % modes.length]!,
      last: undefined,
      doubtful: [],
      isBusy: false,
    }));
  }

  async fill(): Promise<void> {
    await eachAtOnce(this.#keys, AT_ONCE, (key) => this.#write(key, PATIENT));
  }

  async call(kind: 'read' | 'write'): Promise<void> {
    let key: Key;
    do key = this.#keys[randomInt(this.#keys.length)]!;
    while (key.isBusy);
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
    await eachAtOnce(this.#keys, AT_ONCE, async (key) => {
      const options: CallOptions = key.namespace === 'serial' ? {} : { level: 'all' };
      await this.#read(key, options).catch((error: unknown) => {
        unread += 1;
        this.#report(`cannot read ${key.name} in ${key.namespace}: ${String(error)}`);
      });
    });
    return unread;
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
