import type { Sibling } from '../core/operations.js';
import { quoteBytes } from '../core/quote-bytes.js';
import type { ScannedKey } from '../core/scan/scan-messages.js';
import type { Version } from '../core/version/version.js';
import { utf8DecodeStrict } from '../stdx/bytes.js';
import { FoundValue } from './get-result.js';

const READ = { kind: 'read', found: true, coordinator: '', tookMs: 0, trace: undefined } as const;

/** A key that a scan found. `text()`, `json()` and `bytes()` work as on the result of `get`. */
export class ScanEntry {
  readonly key: Uint8Array;
  /** Empty with `keysOnly`. With several siblings, this is the newest. */
  readonly value: Uint8Array;
  /** Length of the value, even with `keysOnly`. */
  readonly sizeBytes: number;
  readonly version: Version;
  /** Expiry time in ms since the Unix epoch; undefined if the value does not expire. */
  readonly expiresAtMs: number | undefined;
  /** In a `siblings` namespace, all concurrent values, oldest first. Undefined with `keysOnly`. */
  readonly siblings: readonly Sibling[] | undefined;
  /** In a `siblings` namespace, pass this to `put` or `delete` to replace those values. */
  readonly context: Uint8Array | undefined;
  readonly #keysOnly: boolean;

  /** @internal */
  constructor(found: ScannedKey, keysOnly: boolean) {
    this.key = found.key;
    this.value = found.value;
    this.sizeBytes = found.sizeBytes;
    this.version = found.version;
    this.expiresAtMs = found.expiresAtMs;
    this.siblings = found.siblings;
    this.context = found.context;
    this.#keysOnly = keysOnly;
  }

  /** Returns the key as a string. @throws TypeError if it is not UTF-8 */
  keyText(): string {
    const text = utf8DecodeStrict(this.key);
    if (text !== undefined) return text;
    throw new TypeError(`the key ${quoteBytes(this.key)} is not UTF-8 text: use key`);
  }

  /** Returns the value as a string. @throws TypeError if it is not UTF-8 */
  text(): string {
    return this.#found().text();
  }

  /** Parses the value as JSON, without validating it against `T`. @throws SyntaxError */
  json<T = unknown>(): T {
    return this.#found().json<T>();
  }

  /** Returns the stored bytes. @throws KvError KV_SIBLINGS if the key has several values */
  bytes(): Uint8Array {
    return this.#found().bytes();
  }

  #found(): FoundValue {
    if (this.#keysOnly) throw new TypeError('a scan with keysOnly has no values');
    const { key, value, version, expiresAtMs, siblings } = this;
    return new FoundValue(key, value, { value, version, expiresAtMs, siblings, ...READ });
  }
}
