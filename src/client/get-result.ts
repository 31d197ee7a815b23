import type { ClientResult } from '../core/operations.js';
import type { Version } from '../core/version/version.js';
import type { TraceView } from '../core/views/trace-views.js';
import { toHex, utf8DecodeStrict } from '../stdx/bytes.js';
import { shortened } from '../stdx/nearest.js';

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
class ReadAnswer {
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

  constructor(result: ReadResult) {
    this.version = result.version;
    this.expiresAtMs = result.expiresAtMs;
    this.coordinator = result.coordinator;
    this.tookMs = result.tookMs;
    this.trace = result.trace;
  }
}

/** The result for a key that has a value. */
export class FoundValue extends ReadAnswer {
  readonly found = true;
  readonly value: Uint8Array;
  readonly #key: Uint8Array;

  constructor(key: Uint8Array, value: Uint8Array, result: ReadResult) {
    super(result);
    this.value = value;
    this.#key = key;
  }

  /** Returns the value as a string. @throws TypeError if it is not UTF-8 */
  text(): string {
    const text = utf8DecodeStrict(this.value);
    if (text !== undefined) return text;
    throw new TypeError(`the value of ${shown(this.#key)} is not UTF-8 text: use bytes()`);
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
      throw new SyntaxError(`the value of ${shown(this.#key)} is not JSON: ${cause.message}`, {
        cause,
      });
    }
  }

  /** Returns the stored bytes. */
  bytes(): Uint8Array {
    return this.value;
  }
}

/** The result for a key that has no value. */
export class NoValue extends ReadAnswer {
  readonly found = false;
  readonly value = undefined;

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

/** Wraps a raw read result for `get`. */
export function getResult(key: Uint8Array, result: ReadResult): GetResult {
  if (!result.found) return new NoValue(result);
  return new FoundValue(key, result.value ?? new Uint8Array(0), result);
}

/** Formats a key for an error message. */
function shown(key: Uint8Array): string {
  const text = utf8DecodeStrict(key);
  return text === undefined ? `0x${shortened(toHex(key))}` : JSON.stringify(shortened(text));
}
