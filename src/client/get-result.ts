import { KvError } from '../core/errors.js';
import type { ClientResult } from '../core/operations.js';
import { quoteBytes } from '../core/quote-bytes.js';
import type { Version } from '../core/version/version.js';
import type { TraceView } from '../core/views/trace-views.js';
import { utf8DecodeStrict } from '../stdx/bytes.js';
import { keepShapes } from '../stdx/keep-shapes.js';

/** The raw result of a read: whether the key has a value, and which node coordinated. */
type ReadResult = Extract<ClientResult, { readonly kind: 'read' }>;

/**
 * The result of `get`. `text()`, `json()` and `bytes()` return `undefined` if the key has no value.
 * `if (result.found)` narrows the type to a result with a value.
 *
 * @example
 * const user = (await kv.get('user:1')).json<User>() ?? newUser();
 */
export type GetResult = FoundValue | NoValue;

/** Fields common to both kinds of result. */
class ReadResultBase {
  readonly kind = 'read';
  /** Version of the value or tombstone; undefined if the key was never written. */
  readonly version: Version | undefined;
  /** Expiry time in ms since the Unix epoch; undefined if the value does not expire. */
  readonly expiresAtMs: number | undefined;
  /** Name of the node that coordinated the read. */
  readonly coordinator: string;
  /** Time spent on the coordinator. */
  readonly tookMs: number;
  /** Per-replica trace, if the `trace` option was set. */
  readonly trace: TraceView | undefined;
  /** With `maxStaleMs`: the age of the cached copy that answered, or 0 if the replicas did. */
  declare readonly ageMs: number | undefined;
  readonly #context: Uint8Array | undefined;

  /** @internal */
  constructor(result: ReadResult) {
    this.version = result.version;
    this.expiresAtMs = result.expiresAtMs;
    this.coordinator = result.coordinator;
    this.tookMs = result.tookMs;
    this.trace = result.trace;
    if (result.ageMs !== undefined) this.ageMs = result.ageMs;
    this.#context = result.context;
  }

  /** In a `siblings` namespace, pass this to `put` or `delete` to replace the values just read. */
  get context(): Uint8Array | undefined {
    return this.#context;
  }
}

/** The result for a key that has a value. */
export class FoundValue extends ReadResultBase {
  readonly found = true;
  /** With several siblings, this is the newest; see `values`. */
  readonly value: Uint8Array;
  readonly #siblings: ReadResult['siblings'];
  readonly #key: Uint8Array;

  /** @internal */
  constructor(key: Uint8Array, value: Uint8Array, result: ReadResult) {
    super(result);
    this.value = value;
    this.#key = key;
    this.#siblings = result.siblings;
  }

  /** All concurrent values, oldest first. Only a `siblings` namespace can have more than one. */
  get values(): readonly FoundValue[] {
    const { kind, found, coordinator, tookMs, trace } = this;
    return (
      this.#siblings?.map(
        (one) =>
          new FoundValue(this.#key, one.value, { kind, found, coordinator, tookMs, trace, ...one }),
      ) ?? [this]
    );
  }

  /** Returns the value as a string. @throws TypeError if it is not UTF-8 */
  text(): string {
    const text = utf8DecodeStrict(this.bytes());
    if (text !== undefined) return text;
    throw new TypeError(`the value of ${quoteBytes(this.#key)} is not UTF-8 text: use bytes()`);
  }

  /**
   * Parses the value as JSON, without validating it against `T`.
   * @throws SyntaxError if it is not JSON
   */
  json<T = unknown>(): T {
    try {
      // Files saved on Windows may start with a byte order mark, which JSON.parse rejects.
      return JSON.parse(this.text().replace(/^\uFEFF/, '')) as T;
    } catch (cause) {
      if (!(cause instanceof SyntaxError)) throw cause;
      // The parser's own message may quote the value, which must not reach a log.
      throw new SyntaxError(`the value of ${quoteBytes(this.#key)} is not JSON: use text()`);
    }
  }

  /**
   * Returns the stored bytes.
   * @throws KvError KV_SIBLINGS if the key has several values, as do `text()` and `json()`
   */
  bytes(): Uint8Array {
    const count = this.#siblings?.length ?? 1;
    if (count <= 1) return this.value;
    throw new KvError(
      'KV_SIBLINGS',
      `${quoteBytes(this.#key)} has ${count} siblings: read them from values, or merge them with update()`,
    );
  }
}

/** The result for a key that has no value. */
export class NoValue extends ReadResultBase {
  readonly found = false;
  readonly value = undefined;

  /** Always empty: the key has no value. */
  get values(): readonly FoundValue[] {
    return [];
  }

  /** Always `undefined`: the key has no value. */
  text(): undefined {
    return undefined;
  }

  /** Always `undefined`: the key has no value. */
  json<T = unknown>(): T | undefined {
    return undefined;
  }

  /** Always `undefined`: the key has no value. */
  bytes(): undefined {
    return undefined;
  }
}

const SAMPLE = { coordinator: '', tookMs: 0.5 } as ReadResult;
keepShapes(new NoValue(SAMPLE), new FoundValue(new Uint8Array(0), new Uint8Array(0), SAMPLE));

/** Wraps a raw read result for `get`. */
export function getResult(key: Uint8Array, result: ReadResult): GetResult {
  if (!result.found) return new NoValue(result);
  return new FoundValue(key, result.value ?? new Uint8Array(0), result);
}

/** Returns a key as a string. @throws TypeError if it is not UTF-8 */
export function keyTextOf(key: Uint8Array): string {
  const text = utf8DecodeStrict(key);
  if (text !== undefined) return text;
  throw new TypeError(`the key ${quoteBytes(key)} is not UTF-8 text: use key`);
}
