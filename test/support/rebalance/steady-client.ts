import type { KvClient } from '../../../src/client/client.js';
import { KvError } from '../../../src/core/errors.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import { majority } from '../../../src/core/metadata/voters.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { decodeRecord } from '../../../src/core/version/record-codec.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { KEYS, type ChangingCluster } from '../cluster/changing-cluster.js';

/** Virtual time between two keys. */
const EVERY_MS = 400;

/** Returns the value that a key has before the client starts. */
export function firstValueOf(key: string): string {
  return `first ${key}`;
}

/**
 * A client that reads and overwrites keys in sequence at quorum, and tracks the valid values of
 * each.
 */
export class SteadyClient {
  /**
   * The valid values per key, oldest first: the last one acknowledged or read, then writes with
   * unknown outcomes.
   */
  readonly #values = new Map(KEYS.map((key) => [key, [firstValueOf(key)]]));
  readonly #cluster: ChangingCluster;
  #parts: ReturnType<ChangingCluster['client']> | undefined;
  #written = 0;
  #state: 'working' | 'stopping' | 'idle' = 'idle';
  /** The first read that returned a stale or never-written value. */
  wrong: string | undefined;

  constructor(cluster: ChangingCluster) {
    this.#cluster = cluster;
  }

  /** Runs the client until `stop`. Does nothing if it is already running. */
  start(): void {
    if (this.#state === 'working') return;
    this.#state = 'working';
    // Any error other than a KvError fails the test as an unhandled rejection.
    void this.#work();
  }

  /** Resolves when the last operation has finished. */
  async stop(): Promise<void> {
    if (this.#state === 'working') this.#state = 'stopping';
    await this.#cluster.until(() => this.#state === 'idle');
  }

  /** Inspects the disks and describes a write that some quorum would miss, if there is one. */
  lost(): string | undefined {
    const target = this.#cluster.running()[0]!.machine.name;
    const lost = KEYS.find((key) => {
      const owners = this.#cluster.replicas(target, key);
      const lacking = owners.filter((owner) => !this.#isOn(owner, key));
      return lacking.length >= majority(owners.length);
    });
    return lost && `a quorum of owners lacks ${this.#valuesOf(lost).join(' and ')} of ${lost}`;
  }

  #isOn(owner: string, key: string): boolean {
    const bytes = utf8Encode(key);
    const dataKey = encodeDataKey({
      namespace: DEFAULT_NAMESPACE.id,
      token: tokenOf(bytes),
      key: bytes,
    });
    const found = this.#cluster.machine(owner).disk.valueOf(SHARD_FOLDER, dataKey);
    if (found === undefined) return false;
    const record = decodeRecord(dataKey, found);
    assert(typeof record === 'object', 'unexpected corrupt record');
    return this.#valuesOf(key).includes(utf8Decode(record.value));
  }

  async #work(): Promise<void> {
    this.#parts ??= this.#cluster.client('c1');
    const { client, process } = this.#parts;
    while (this.#state === 'working') {
      const key = KEYS[this.#written % KEYS.length]!;
      await this.#read(client, key);
      await this.#write(client, key, `${this.#written++}`);
      await new Promise<void>((resolve) => process.after(EVERY_MS, resolve));
    }
    this.#state = 'idle';
  }

  async #read(client: KvClient, key: string): Promise<void> {
    const result = await client.get(utf8Encode(key)).catch(failureOf);
    if (result === undefined) return;
    const value = result.value === undefined ? 'nothing' : utf8Decode(result.value);
    const values = this.#valuesOf(key);
    if (!values.includes(value)) this.wrong ??= `${key} was ${value}, not ${values.join(' or ')}`;
    // No later read may return an older value.
    values.splice(0, values.indexOf(value));
  }

  async #write(client: KvClient, key: string, value: string): Promise<void> {
    const values = this.#valuesOf(key);
    values.push(value);
    const result = await client.put(utf8Encode(key), utf8Encode(value)).catch(failureOf);
    if (result !== undefined) values.splice(0, values.indexOf(value));
  }

  #valuesOf(key: string): string[] {
    const values = this.#values.get(key);
    assert(values !== undefined, `${key} is one of the keys`);
    return values;
  }
}

/** Ignores a KvError. Operations may fail with an unknown outcome while a node is down. */
function failureOf(error: unknown): undefined {
  if (!(error instanceof KvError)) throw error;
}
