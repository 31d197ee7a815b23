/** Collects the keys whose reads begin together, as under `Promise.all`, and reads them in one call. */
export class ReadGroup<T> {
  readonly result: Promise<T>;
  readonly #keys: Uint8Array[] = [];
  #isOpen = true;

  constructor(read: (keys: readonly Uint8Array[]) => T | Promise<T>) {
    this.result = Promise.resolve().then(() => {
      this.#isOpen = false;
      return read(this.#keys);
    });
  }

  /** Whether it still takes keys. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Returns the key's position in the group. */
  add(key: Uint8Array): number {
    return this.#keys.push(key) - 1;
  }
}
