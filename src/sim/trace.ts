import { rotateLeft } from '../stdx/prng.js';

/**
 * A running hash of a simulation's events. Runs with equal hashes executed the same steps. It uses
 * two 32-bit lanes of the Murmur3 mixing step and does not depend on the engine's floating-point
 * library.
 */
export class Trace {
  #low = 0x9747b28c;
  #high = 0x5bd1e995;

  /** Adds the low 32 bits of an integer. */
  number(value: number): void {
    this.#low = mix(this.#low, value | 0, 0xcc9e2d51);
    this.#high = mix(this.#high, value | 0, 0x85ebca6b);
  }

  /** Adds a time with a resolution of 2^-20 ms. */
  time(ms: number): void {
    const whole = Math.floor(ms);
    this.number(whole);
    this.number((ms - whole) * 0x10_0000);
  }

  text(text: string): void {
    this.number(text.length);
    for (let i = 0; i < text.length; i++) this.number(text.charCodeAt(i));
  }

  /** Sixteen hexadecimal digits. */
  hash(): string {
    return [this.#high, this.#low]
      .map((lane) => (lane >>> 0).toString(16).padStart(8, '0'))
      .join('');
  }
}

function mix(lane: number, value: number, factor: number): number {
  const scrambled = Math.imul(rotateLeft(Math.imul(value, factor), 15), 0x1b873593);
  return (Math.imul(rotateLeft(lane ^ scrambled, 13), 5) + 0xe6546b64) | 0;
}
