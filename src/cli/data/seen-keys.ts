import { murmur3_x86_32 } from '../../stdx/murmur3.js';

/** Limits the table to 128 MiB. Later keys are looked up but not remembered. */
const KEYS_MAX = 8_000_000;

/** Returns a positive 53-bit hash of a key. */
export function fingerprintOf(key: Uint8Array): number {
  return (murmur3_x86_32(key, 1) >>> 11) * 2 ** 32 + (murmur3_x86_32(key, 0x9e3779b9) >>> 0) + 1;
}

/** A set of fingerprints for counting duplicate keys. It never decides what is written. */
export class SeenKeys {
  #slots = new Float64Array(1024);
  #size = 0;

  /** Adds a fingerprint, and returns whether it was already there. */
  repeats(fingerprint: number): boolean {
    const at = this.#slotOf(fingerprint);
    if (this.#slots[at] === fingerprint) return true;
    if (this.#size === KEYS_MAX) return false;
    this.#slots[at] = fingerprint;
    this.#size += 1;
    if (2 * this.#size > this.#slots.length) {
      const old = this.#slots;
      this.#slots = new Float64Array(2 * old.length);
      for (const one of old) if (one !== 0) this.#slots[this.#slotOf(one)] = one;
    }
    return false;
  }

  #slotOf(fingerprint: number): number {
    const mask = this.#slots.length - 1;
    let at = fingerprint & mask;
    while (this.#slots[at] !== 0 && this.#slots[at] !== fingerprint) at = (at + 1) & mask;
    return at;
  }
}
