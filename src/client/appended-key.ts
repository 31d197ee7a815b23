import { keyTextOf } from './get-result.js';

/** The key of an append. It is known once the transaction has committed. */
export class AppendedKey {
  /** @throws TypeError before the commit, and if that run of the function did not commit */
  get key(): Uint8Array {
    return refuseUnassigned();
  }

  /** Returns the key as a string. @throws TypeError as `key` does, or if it is not UTF-8 */
  keyText(): string {
    return keyTextOf(this.key);
  }

  // Without these two, a function could store "[object Object]" or "{}" in place of the key.
  toString(): string {
    return this.keyText();
  }

  toJSON(): string {
    return this.keyText();
  }

  /** @internal */
  assign(key: Uint8Array): this {
    return Object.defineProperty(this, 'key', { value: key, enumerable: true });
  }
}

/** @throws TypeError always */
export function refuseUnassigned(): never {
  throw new TypeError(
    'an append has no key until it commits: return the result of t.append from the function, and use its key afterwards',
  );
}
