/** The oldest keys that one look asks for, so that a purge that never comes adds little load. */
const KEYS_PER_LOOK = 64;

interface Watched {
  readonly key: string;
  readonly expiresAtMs: number;
}

/** Follows a few keys from their expiry to their purge. */
export class PurgeWatch {
  /** For each purged key, the time from its expiry to the look that no longer found it. */
  readonly delaysMs: number[] = [];
  readonly #isPurged: (key: string) => Promise<boolean>;
  readonly #watched = new Set<Watched>();
  #longestMs = 0;

  constructor(isPurged: (key: string) => Promise<boolean>) {
    this.#isPurged = isPurged;
  }

  /** The longest time after its expiry at which a look still found a key. */
  get longestMs(): number {
    return this.#longestMs;
  }

  add(key: string, expiresAtMs: number): void {
    this.#watched.add({ key, expiresAtMs });
  }

  async look(nowMs: number): Promise<void> {
    for (const one of [...this.#watched].slice(0, KEYS_PER_LOOK)) {
      const delayMs = nowMs - one.expiresAtMs;
      if (delayMs < 0) return;
      if (await this.#isPurged(one.key)) {
        this.delaysMs.push(delayMs);
        this.#watched.delete(one);
      } else this.#longestMs = Math.max(this.#longestMs, delayMs);
    }
  }
}
