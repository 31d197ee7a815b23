/** Reuses one large buffer. Long-lived new ones bring the next full garbage collection closer. */
export class SpareBuffer {
  #spare: ArrayBufferLike | undefined;

  /** Returns bytes of any content. A new buffer has room to grow, which takes no memory until used. */
  take(length: number): Uint8Array {
    const spare = this.#spare;
    this.#spare = undefined;
    const fits = spare !== undefined && spare.byteLength >= length;
    return new Uint8Array(fits ? spare : new ArrayBuffer(length + (length >>> 2)), 0, length);
  }

  /** Takes back the buffer of a view, which nothing may use afterwards. */
  give({ buffer }: Uint8Array): void {
    this.#spare = buffer;
  }

  dropAbove(maxBytes: number): void {
    if ((this.#spare?.byteLength ?? 0) > maxBytes) this.#spare = undefined;
  }
}
