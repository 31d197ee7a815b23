import { LIMITS } from '../core/limits.js';
import { DATA_KEYS } from '../core/version/data-key.js';
import type { NodeEnv } from '../env/env.js';
import type { RecordStorage } from '../env/storage.js';
import type { PacerEnv } from '../pacing/pacer.js';

/** The last measurement of the records' size on disk. It is renewed in the background. */
export class MeasuredSize {
  readonly #env: PacerEnv & Pick<NodeEnv, 'log'>;
  readonly #storage: Pick<RecordStorage, 'approximateSize'>;
  readonly #writtenBytes: () => number;
  #last = { diskBytes: 0, atWritten: 0, atMs: 0 };
  #isRefreshing = false;

  constructor(
    env: PacerEnv & Pick<NodeEnv, 'log'>,
    storage: Pick<RecordStorage, 'approximateSize'>,
    writtenBytes: () => number,
  ) {
    this.#env = env;
    this.#storage = storage;
    this.#writtenBytes = writtenBytes;
  }

  /** The size, and the bytes that the store had written when it was measured. */
  get last(): { readonly diskBytes: number; readonly atWritten: number } {
    return this.#last;
  }

  refreshIfStale(): void {
    const ageMs = this.#env.clock.monotonicMs() - this.#last.atMs;
    if (this.#isRefreshing || ageMs < LIMITS.loadRefreshMs) return;
    this.#isRefreshing = true;
    this.measure().catch((error: unknown) => {
      this.#isRefreshing = false;
      this.#env.log.warn('could not measure the size of the store', { error });
    });
  }

  async measure(): Promise<void> {
    const atWritten = this.#writtenBytes();
    const diskBytes = await this.#storage.approximateSize(DATA_KEYS);
    this.#last = { diskBytes, atWritten, atMs: this.#env.clock.monotonicMs() };
    this.#isRefreshing = false;
  }
}
