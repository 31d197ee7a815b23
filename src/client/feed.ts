import { KvError } from '../core/errors.js';
import { decodeFeedCursor } from '../core/feed/feed-cursor.js';
import { FEED_LIMITS } from '../core/feed/feed-limits.js';
import type { ChangesRequest, ChangesResult, KeyChange } from '../core/feed/feed-messages.js';
import type { Sibling } from '../core/operations.js';
import type { Version } from '../core/version/version.js';
import { fetchChanges, throwIfCancelled, type PageSource } from './cluster/scan-failover.js';
import { FoundValue, keyTextOf } from './get-result.js';
import {
  bytesOf,
  check,
  checkOptions,
  FLAG,
  FUNCTION,
  objectWith,
  refuseOptions,
  TEXT,
  type BytesLike,
} from './input/arguments.js';
import { READ_OPTIONS, type ReadOptions } from './options.js';

/** The options of `changes`. */
export interface ChangesOptions extends Pick<ReadOptions, 'namespace' | 'signal'> {
  /** Only keys that start with this. */
  readonly prefix?: BytesLike | undefined;
  /** Continues an earlier feed, which must have had the same namespace, prefix and worker. */
  readonly cursor?: string | undefined;
  /** Without a cursor: first delivers every key, and then what changed since that began. */
  readonly snapshot?: boolean | undefined;
  /** Without a cursor: starts at the oldest change that the nodes keep, instead of now. */
  readonly history?: boolean | undefined;
  /** Waits for new changes, which is the default. With `false`, the loop ends once it has caught up. */
  readonly follow?: boolean | undefined;
  /** Takes one of `count` equal shares of the keys. `index` counts from 1. */
  readonly worker?: { readonly index: number; readonly count: number } | undefined;
  /** The time for each page. Without it, a feed that follows waits for an outage to end. */
  readonly timeoutMs?: number | undefined;
  /** Called before each new attempt. With it, a feed that follows waits whenever it has a cursor. */
  readonly onRetry?: ((error: KvError) => void) | undefined;
}

/** One page of a feed. It may be empty, and its cursor is worth saving even then. */
export interface ChangesPage {
  readonly changes: readonly Change[];
  /** Continues after this page. */
  readonly cursor: string;
  /** Every write that was acknowledged before the loop began has been delivered. */
  readonly isCaughtUp: boolean;
}

const READ = { kind: 'read', found: true, coordinator: '', tookMs: 0, trace: undefined } as const;

/** The state of a key after a change. */
export class Change {
  readonly key: Uint8Array;
  /** The key was deleted, or its value has expired. */
  readonly deleted: boolean;
  /** Undefined for a deletion. With several siblings, this is the newest. */
  readonly value: Uint8Array | undefined;
  /** Undefined only for a deletion whose tombstone has been purged. */
  readonly version: Version | undefined;
  /** When the value expires or has expired, in ms since the Unix epoch. */
  readonly expiresAtMs: number | undefined;
  /** In a `siblings` namespace, all concurrent values, oldest first. */
  readonly siblings: readonly Sibling[] | undefined;
  /** In a `siblings` namespace, pass this to `put` or `delete` to replace those values. */
  readonly context: Uint8Array | undefined;
  /** Save it once this change is handled. A feed that starts from it may repeat some changes. */
  readonly cursor: string;

  /** @internal */
  constructor(change: KeyChange, cursor: string) {
    this.key = change.key;
    this.deleted = change.deleted;
    this.value = change.deleted ? undefined : change.value;
    this.version = change.version;
    this.expiresAtMs = change.expiresAtMs;
    this.siblings = change.siblings;
    this.context = change.context;
    this.cursor = cursor;
  }

  /** Returns the key as a string. @throws TypeError if it is not UTF-8 */
  keyText(): string {
    return keyTextOf(this.key);
  }

  /** Returns the value as a string, or undefined for a deletion. @throws TypeError if it is not UTF-8 */
  text(): string | undefined {
    return this.#found()?.text();
  }

  /** Parses the value as JSON. Returns undefined for a deletion. @throws SyntaxError */
  json<T = unknown>(): T | undefined {
    return this.#found()?.json<T>();
  }

  /** Returns the stored bytes. @throws KvError KV_SIBLINGS if the key has several values */
  bytes(): Uint8Array | undefined {
    return this.#found()?.bytes();
  }

  #found(): FoundValue | undefined {
    const { key, value, version, expiresAtMs, siblings } = this;
    return value && new FoundValue(key, value, { value, version, expiresAtMs, siblings, ...READ });
  }
}

const SHARES = check(
  `a whole number from 1 to ${FEED_LIMITS.workers}`,
  (given) => Number.isInteger(given) && Number(given) >= 1 && Number(given) <= FEED_LIMITS.workers,
);

const CHANGES_OPTIONS = {
  namespace: READ_OPTIONS.namespace,
  signal: READ_OPTIONS.signal,
  timeoutMs: READ_OPTIONS.timeoutMs,
  prefix: bytesOf,
  cursor: TEXT,
  snapshot: FLAG,
  history: FLAG,
  follow: FLAG,
  onRetry: FUNCTION,
  worker: objectWith('{ index, count }', { index: SHARES, count: SHARES }),
};

const RETRY_MS = 500;

/**
 * The changes of a namespace. It fetches a page only when the previous one is used up, so a loop
 * may be slow. A second loop continues where the first one ended.
 *
 * @example
 * for await (const change of kv.changes({ prefix: 'order:' })) console.log(change.keyText(), change.json());
 */
export class Feed implements AsyncIterable<Change> {
  readonly #source: PageSource;
  readonly #options: ChangesOptions;
  readonly #request: Omit<ChangesRequest, 'cursor' | 'continues'>;
  #cursor: string | undefined;

  /** @throws TypeError for a wrong option, KvError KV_USAGE for a damaged cursor @internal */
  constructor(source: PageSource, options: ChangesOptions) {
    checkOptions<ChangesOptions>(options, CHANGES_OPTIONS);
    const { snapshot, history, worker } = options;
    if (snapshot === true && history === true)
      throw new TypeError('snapshot and history are two ways to start: choose one');
    if (worker && worker.index > worker.count)
      throw new TypeError('worker.index counts from 1, and must be at most worker.count');
    this.#source = source;
    this.#options = { ...options };
    this.#cursor = options.cursor ?? undefined;
    if (this.#cursor !== undefined) decodeFeedCursor(this.#cursor);
    this.#request = {
      namespace: options.namespace ?? source.options.namespace ?? 'default',
      prefix: bytesOf('prefix', options.prefix ?? ''),
      worker: worker?.index ?? 1,
      workers: worker?.count ?? 1,
      start: snapshot === true ? 'snapshot' : history === true ? 'history' : 'now',
      follow: options.follow ?? true,
    };
  }

  /** Continues after the last change or page that a loop received. Undefined before the start. */
  get cursor(): string | undefined {
    return this.#cursor;
  }

  /**
   * Fixes the start of a new feed and returns its cursor, so that a later loop gets every write
   * from now on. Otherwise the feed starts with the loop. @throws KvError
   */
  async ready(options?: never): Promise<string> {
    refuseOptions(options);
    return (this.#cursor ??= (await this.#fetch('', false)).cursor);
  }

  /** @throws KvError KV_CHANGES_GAP if changes may be missing, KV_CANCELLED when `signal` aborts */
  async *[Symbol.asyncIterator](): AsyncGenerator<Change, void, undefined> {
    for await (const { changes, cursor } of this.#pages()) {
      for (const change of changes) {
        throwIfCancelled(this.#options.signal);
        this.#cursor = change.cursor;
        yield change;
      }
      this.#cursor = cursor;
    }
  }

  /** Yields whole pages, including empty ones. @throws KvError as a loop over the changes does */
  async *pages(options?: never): AsyncGenerator<ChangesPage, void, undefined> {
    refuseOptions(options);
    for await (const page of this.#pages()) {
      this.#cursor = page.cursor;
      yield page;
    }
  }

  async *#pages(): AsyncGenerator<ChangesPage, void, undefined> {
    let start = this.#cursor ?? '';
    for (let continues = false, isCaughtUp = false; ; continues = true) {
      const { changes, cursor, ...page } = await this.#fetch(start, continues);
      // Only the last change of a page may move the cursor past it.
      const cursorOf = (at: number): string => (at === changes.length - 1 ? cursor : start);
      isCaughtUp ||= page.isCaughtUp;
      yield {
        changes: changes.map((one, at) => new Change(one, cursorOf(at))),
        cursor,
        isCaughtUp,
      };
      if (isCaughtUp && !this.#request.follow) return;
      start = cursor;
    }
  }

  async #fetch(cursor: string, continues: boolean): Promise<ChangesResult> {
    const { signal, timeoutMs, onRetry } = this.#options;
    const request = { cursor, continues, ...this.#request };
    const isPatient = onRetry ? cursor !== '' : continues && (timeoutMs ?? undefined) === undefined;
    const waits = request.follow && isPatient;
    for (;;) {
      try {
        return await fetchChanges(this.#source, request, {
          signal,
          timeoutMs: timeoutMs ?? FEED_LIMITS.pageMs,
        });
      } catch (error) {
        if (!waits || !(error instanceof KvError) || !isOutage(error) || this.#source.isClosed())
          throw error;
        onRetry?.(error);
        await this.#source.retryLoop.pause(RETRY_MS, signal);
      }
    }
  }
}

/**
 * Whether a consumer that follows should wait for the error to pass. When all clocks are stepped
 * together, each node takes its own for the wrong one until it has heard from its peers.
 */
export function isOutage({ code, row }: KvError): boolean {
  return (row.retryable && code !== 'KV_CANCELLED') || code === 'KV_CLOCK_SKEW';
}
