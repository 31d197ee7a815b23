const BITS = 16;

/**
 * The calls and effects used by a partial order. Equal sets have equal names. Names are short
 * because they encode only the calls from the first missing one onward.
 */
export class Taken {
  readonly #calls: Uint8Array;
  readonly #effects: Uint16Array;
  /** Index of the first missing call. */
  #first = 0;
  #size = 0;

  constructor(calls: number, effects: number) {
    this.#calls = new Uint8Array(calls);
    this.#effects = new Uint16Array(effects);
  }

  /** Number of calls taken. */
  get size(): number {
    return this.#size;
  }

  addCall(call: number): void {
    this.#calls[call] = 1;
    this.#size += 1;
    while (this.#calls[this.#first] === 1) this.#first += 1;
  }

  removeCall(call: number): void {
    this.#calls[call] = 0;
    this.#size -= 1;
    if (call < this.#first) this.#first = call;
  }

  /** How many times the effect was used. */
  uses(effect: number): number {
    return this.#effects[effect]!;
  }

  use(effect: number, times: 1 | -1): void {
    this.#effects[effect]! += times;
  }

  /** Encodes the set of calls as the first missing index and a bitmap of the later calls. */
  nameOfCalls(highest: number): string {
    let name = `${this.#first}:`;
    for (let from = this.#first + 1; from <= highest; from += BITS) {
      let bits = 0;
      for (let i = 0; i < BITS; i += 1) bits |= (this.#calls[from + i] ?? 0) << i;
      name += String.fromCharCode(bits);
    }
    return name;
  }

  /** A copy of the effects' use counts. */
  usedEffects(): Uint16Array {
    return this.#effects.slice();
  }

  /** Whether every effect was used at least as often as in `other`. */
  usesAll(other: Uint16Array): boolean {
    for (let i = 0; i < other.length; i += 1) if (this.#effects[i]! < other[i]!) return false;
    return true;
  }
}
