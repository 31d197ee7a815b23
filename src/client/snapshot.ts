// Lets programs with an older `lib` setting compile `Symbol.asyncDispose` below.
/// <reference lib="esnext.disposable" preserve="true" />
import { expected } from '../core/errors.js';
import type { SnapshotLease } from '../core/snapshot.js';
import { assert } from '../stdx/assert.js';
import type { PageSource } from './cluster/scan-failover.js';
import type { GetResult } from './get-result.js';
import {
  AGE,
  bytesOf,
  checkOptions,
  refuseOptions,
  TEXT,
  type BytesLike,
} from './input/arguments.js';
import { keysOf } from './operations/many-keys.js';
import type { MomentReads } from './operations/moment-reads.js';
import { READ_OPTIONS, type ReadOptions } from './options.js';
import { RANGE_OPTIONS, Scan, type ScanOptions } from './scan.js';

export type SnapshotReadOptions = Pick<ReadOptions, 'timeoutMs' | 'signal'>;

/** The options of `kv.snapshot()`. `timeoutMs` and `signal` apply only to that call. */
export interface SnapshotOptions extends SnapshotReadOptions, Pick<ReadOptions, 'namespace'> {
  /** The snapshot ends after this long without a read or a renewal. Default: 5 minutes; from 1 s to 24 hours. */
  readonly leaseMs?: number | undefined;
  /** Joins the open snapshot that has this token, instead of opening one. */
  readonly token?: string | undefined;
}

export type SnapshotScanOptions = Omit<ScanOptions, 'namespace' | 'level' | 'snapshot'>;

const CALL_OPTIONS = { timeoutMs: READ_OPTIONS.timeoutMs, signal: READ_OPTIONS.signal };
const SNAPSHOT_OPTIONS = {
  ...CALL_OPTIONS,
  namespace: READ_OPTIONS.namespace,
  leaseMs: AGE,
  token: TEXT,
};

interface SnapshotParts {
  readonly reads: MomentReads;
  readonly source: PageSource;
}

/**
 * A `serial` namespace at one moment. Its reads lock nothing, and always give the same results.
 * Close it when done, because the nodes keep every record that is replaced meanwhile.
 *
 * @example
 * await using snapshot = await kv.snapshot();
 * for await (const entry of snapshot.scan({ prefix: 'account:' })) total += Number(entry.text());
 */
export class Snapshot {
  /** Lets other clients join it, with `kv.snapshot({ token })`. */
  readonly token: string;
  /** Its name in `kv job list`. */
  readonly id: string;
  readonly namespace: string;
  /** Its moment, in ms since the Unix epoch. A value that has expired by then is absent. */
  readonly timeMs: number;
  /** It has exactly the writes whose `version.ms` is not above this. */
  readonly cutMs: number;
  readonly #parts: SnapshotParts;
  #mustEnd: boolean;

  private constructor(parts: SnapshotParts, lease: SnapshotLease, options: SnapshotOptions) {
    this.#parts = parts;
    ({ token: this.token, id: this.id, timeMs: this.timeMs, cutMs: this.cutMs } = lease);
    this.namespace = parts.reads.namespaceOf(options);
    this.#mustEnd = (options.token ?? undefined) === undefined;
  }

  /** @throws KvError @internal */
  static async open(parts: SnapshotParts, options: SnapshotOptions): Promise<Snapshot> {
    checkOptions<SnapshotOptions>(options, SNAPSHOT_OPTIONS);
    const { token, leaseMs } = {
      token: options.token ?? undefined,
      leaseMs: options.leaseMs ?? undefined,
    };
    const request = {
      action: token === undefined ? 'open' : 'renew',
      namespace: parts.reads.namespaceOf(options),
      token: token ?? '',
      leaseMs: leaseMs === undefined ? undefined : Math.ceil(leaseMs),
    } as const;
    return new Snapshot(parts, await parts.reads.lease(request, options), options);
  }

  /** Reads a key. @throws KvError, such as KV_SNAPSHOT_ENDED */
  async get(key: BytesLike, options: SnapshotReadOptions = {}): Promise<GetResult> {
    return await this.#parts.reads.get(bytesOf('key', key), this.#readOptions(options), this.token);
  }

  /** Reads any number of keys, and returns the results in the same order. @throws KvManyError if any key fails */
  async getMany(
    keys: Iterable<BytesLike>,
    options: SnapshotReadOptions = {},
  ): Promise<readonly GetResult[]> {
    const given = keysOf(keys);
    const results = await this.#parts.reads.getMany(given, this.#readOptions(options), this.token);
    assert(results !== undefined, 'a read with a token is served');
    return results;
  }

  /** Like the client's `scan`. A cursor continues in this snapshot only if it is passed to this method. */
  scan(options: SnapshotScanOptions = {}): Scan {
    checkOptions<SnapshotScanOptions>(options, RANGE_OPTIONS);
    const source = { ...this.#parts.source, token: this.token };
    return new Scan(
      source,
      { ...options, namespace: this.namespace, level: 'serial' },
      () => undefined,
    );
  }

  /** Starts its lease again, as every read does. @throws KvError KV_SNAPSHOT_ENDED */
  async renew(options?: never): Promise<void> {
    refuseOptions(options);
    await this.#call('renew');
  }

  /** Ends it for all its readers. @throws KvError */
  async end(options?: never): Promise<void> {
    refuseOptions(options);
    this.#mustEnd = false;
    await this.#call('close');
  }

  /** Ends it if this object opened it, and not if it joined. If no node replies, the lease ends it. */
  async close(): Promise<void> {
    if (this.#mustEnd) await this.end().catch(expected);
  }

  /** Calls `close()` at the end of a block that declares `await using snapshot = await kv.snapshot()`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #call(action: 'renew' | 'close'): Promise<SnapshotLease> {
    return this.#parts.reads.lease({ action, namespace: this.namespace, token: this.token }, {});
  }

  #readOptions(options: SnapshotReadOptions): ReadOptions {
    checkOptions<SnapshotReadOptions>(options, CALL_OPTIONS);
    return { ...options, namespace: this.namespace, level: 'serial' };
  }
}
