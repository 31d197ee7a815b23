import type { ClientResult } from '../core/operations.js';
import type { Version } from '../core/version/version.js';
import type { TraceView } from '../core/views/trace-views.js';
import { toHex, utf8DecodeStrict } from '../stdx/bytes.js';
import { shortened } from '../stdx/nearest.js';

/** What a read answers: whether the key has a value, and who said so. */
type ReadResult = Extract<ClientResult, { readonly kind: 'read' }>;

/**
 * What `get` answers. `text()`, `json()` and `bytes()` give `undefined` when the key has no value; after
 * `if (result.found)` TypeScript knows that there is one.
 *
 * @example
 * const user = (await kv.get('user:1')).json<User>() ?? newUser();
 */
export type GetResult = FoundValue | NoValue;

/** The part that both answers share. */
class ReadAnswer {
  readonly kind = 'read';
  /** Version of the record, or of the delete, that answered; undefined when the key was never written. */
  readonly version: Version | undefined;
  /** When the value expires, in ms since 1970; undefined when it does not. */
  readonly expiresAtMs: number | undefined;
  /** Name of the node that coordinated the read. */
  readonly coordinator: string;
  /** How long that node took. */
  readonly tookMs: number;
  /** What each replica did, when the option `trace` asked for it. */
  readonly trace: TraceView | undefined;

  constructor(result: ReadResult) {
    this.version = result.version;
    this.expiresAtMs = result.expiresAtMs;
    this.coordinator = result.coordinator;
    this.tookMs = result.tookMs;
    this.trace = result.trace;
  }
}

/** The answer for a key that has a value. */
export class FoundValue extends ReadAnswer {
  readonly found = true;
  readonly value: Uint8Array;
  readonly #key: Uint8Array;

  constructor(key: Uint8Array, value: Uint8Array, result: ReadResult) {
    super(result);
    this.value = value;
    this.#key = key;
  }

  /** The value as a string. @throws TypeError when it is not UTF-8 */
  text(): string {
    const text = utf8DecodeStrict(this.value);
    if (text !== undefined) return text;
    throw new TypeError(`the value of ${shown(this.#key)} is not UTF-8 text: use bytes()`);
  }

  /** The value parsed as JSON; `T` is what the program expects, and is not checked. @throws SyntaxError when it is not JSON */
  json<T = unknown>(): T {
    try {
      // Files saved on Windows begin with a byte order mark, which JSON.parse refuses.
      return JSON.parse(this.text().replace(/^\uFEFF/, '')) as T;
    } catch (cause) {
      if (!(cause instanceof SyntaxError)) throw cause;
      throw new SyntaxError(`the value of ${shown(this.#key)} is not JSON: ${cause.message}`, {
        cause,
      });
    }
  }

  /** The value as it is stored. */
  bytes(): Uint8Array {
    return this.value;
  }
}

/** The answer for a key that has no value. */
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

/** What `get` answers for a key. */
export function getResult(key: Uint8Array, result: ReadResult): GetResult {
  if (!result.found) return new NoValue(result);
  return new FoundValue(key, result.value ?? new Uint8Array(0), result);
}

/** A key as messages show it. */
function shown(key: Uint8Array): string {
  const text = utf8DecodeStrict(key);
  return text === undefined ? `0x${shortened(toHex(key))}` : JSON.stringify(shortened(text));
}
