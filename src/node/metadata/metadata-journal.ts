import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { assertVoterAdvances, type VoterState } from '../../core/metadata/voter.js';
import { pause } from '../../env/pause.js';
import type { Storage } from '../../env/storage.js';
import { Semaphore } from '../../stdx/semaphore.js';
import { midSentence } from '../../stdx/wording.js';
import type { ContextParts } from '../services.js';
import { changesBetween } from './metadata-store.js';

/** The write delay under buggify. A ballot tolerates two such writes in a row, but not three. */
const SLOW_PERSIST_MS = 200;

export interface JournalOptions extends ContextParts<'clock' | 'buggify'> {
  readonly storage: Storage;
  /** The result of `loadMetadata`. */
  readonly stored: VoterState;
  /**
   * Called when a write fails. The state on disk is unknown, so the node must make no more
   * promises.
   */
  readonly onFailed: (error: KvError) => void;
}

/** The next state, and the result to return once it is durable. */
export interface JournalStep<T> {
  readonly state: VoterState;
  readonly result: T;
}

/** Serialises changes to the voter state and makes each one durable before any caller sees it. */
export class MetadataJournal {
  readonly #options: JournalOptions;
  readonly #turn = new Semaphore({ permits: 1, maxWaiting: LIMITS.metadataWaiting });
  #state: VoterState;
  #failed: KvError | undefined;

  constructor(options: JournalOptions) {
    this.#options = options;
    this.#state = options.stored;
  }

  /** Returns the latest durable state. */
  state(): VoterState {
    return this.#state;
  }

  /** Returns the error that prevents further writes, if any. */
  failure(): KvError | undefined {
    return this.#failed;
  }

  /**
   * Applies `change` to the state and resolves when the result is durable.
   * @throws KvError KV_STORE_FAILED, which is permanent, KV_OVERLOADED, or any error from `change`
   */
  async update<T>(
    change: (state: VoterState) => JournalStep<T> | Promise<JournalStep<T>>,
  ): Promise<T> {
    return await this.#turn.run(async () => {
      if (this.#failed !== undefined) throw this.#failed;
      const { state, result } = await change(this.#state);
      assertVoterAdvances(this.#state, state);
      await this.#persist(state);
      this.#state = state;
      return result;
    }, overloaded);
  }

  async #persist(state: VoterState): Promise<void> {
    const batch = changesBetween(this.#state, state);
    if (batch.length === 0) return;
    const { storage, clock, buggify } = this.#options;
    try {
      if (buggify('metadata.slow-persist')) await pause(clock, SLOW_PERSIST_MS);
      await storage.write(batch, { sync: true });
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      this.#failed = new KvError(
        'KV_STORE_FAILED',
        `the metadata log cannot be written: ${midSentence(error.message)}`,
        { cause: error },
      );
      this.#options.onFailed(this.#failed);
      throw this.#failed;
    }
  }
}

function overloaded(): KvError {
  return new KvError('KV_OVERLOADED', 'too many metadata requests are waiting for the disk');
}
