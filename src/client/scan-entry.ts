import type { Sibling } from '../core/operations.js';
import type { ScannedKey } from '../core/scan/scan-messages.js';
import type { Version } from '../core/version/version.js';
import { refuseUnassigned } from './appended-key.js';
import { FoundValue, keyTextOf } from './get-result.js';

const READ = { kind: 'read', found: true, coordinator: '', tookMs: 0, trace: undefined } as const;

/** A stored key, or a write of the transaction that scans. */
export type ShownKey = Omit<ScannedKey, 'version'> & {
  readonly version: Version | undefined;
  readonly isAppend?: boolean;
};

/** A key that a scan found. `text()`, `json()` and `bytes()` work as on the result of `get`. */
export class ScanEntry<V = Version> {
  /** @throws TypeError in `t.scan`, for an append of the same transaction */
  readonly key: Uint8Array;
  /** Empty with `keysOnly`. With several siblings, this is the newest. */
  readonly value: Uint8Array;
  /** Length of the value, even with `keysOnly`. */
  readonly sizeBytes: number;
  /** In `t.scan`, a write of the same transaction has none yet. */
  readonly version: V;
  /** Expiry time in ms since the Unix epoch; undefined if the value does not expire. */
  readonly expiresAtMs: number | undefined;
  /** In a `siblings` namespace, all concurrent values, oldest first. Undefined with `keysOnly`. */
  readonly siblings: readonly Sibling[] | undefined;
  /** In a `siblings` namespace, pass this to `put` or `delete` to replace those values. */
  readonly context: Uint8Array | undefined;
  readonly #shown: ShownKey;
  readonly #keysOnly: boolean;

  /** @internal */
  constructor(found: ShownKey, keysOnly: boolean) {
    this.key = found.key;
    this.value = found.value;
    this.sizeBytes = found.sizeBytes;
    this.version = found.version as V;
    this.expiresAtMs = found.expiresAtMs;
    this.siblings = found.siblings;
    this.context = found.context;
    this.#shown = found;
    this.#keysOnly = keysOnly;
    if (found.isAppend === true)
      Object.defineProperty(this, 'key', { get: refuseUnassigned, enumerable: false });
  }

  /** Returns the key as a string. @throws TypeError if it is not UTF-8 */
  keyText(): string {
    return keyTextOf(this.key);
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
    const { key, value, version, expiresAtMs, siblings } = this.#shown;
    return new FoundValue(key, value, { value, version, expiresAtMs, siblings, ...READ });
  }
}
