import { STORE_LIMITS } from '../core/store-limits.js';
import type { Clock, Timer } from '../env/clock.js';
import type { RecordStorage } from '../env/storage.js';
import { keepsRemoval } from './log/record-keys.js';
import type { PendingMutation } from './mutation.js';
import { closing } from './store-refusals.js';

/** How often waiting upkeep asks for its turn. */
const ASK_MS = 50;

interface UpkeepGateParts {
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
  readonly storage: Pick<RecordStorage, 'logUpkeep'>;
  readonly writer: {
    readonly queueBytes: number;
    enqueue(pending: PendingMutation, priority: 'background'): void;
  };
}

/** Whether a background change is upkeep, which takes space only to free more: a removal, a sweep or a purge. */
export function isUpkeep(pending: PendingMutation): boolean {
  if (pending.kind === 'swap') return pending.expected !== 'corrupt';
  if (pending.kind !== 'system' || pending.operations.length === 0) return false;
  return pending.operations.every(({ type, key }) => type === 'del' && keepsRemoval(key));
}

/**
 * Holds upkeep in front of the writer during the collector's turn (see `isCollectorsTurn`), so that it
 * holds up no other write. Upkeep that has waited too long is answered as `overloaded`.
 */
export class UpkeepGate {
  readonly #parts: UpkeepGateParts;
  readonly #waiting: PendingMutation[] = [];
  #waitingBytes = 0;
  #timer: Timer | undefined;

  constructor(parts: UpkeepGateParts) {
    this.#parts = parts;
  }

  /** Passes a background change to the writer, in upkeep's turn unless it heals a record. */
  pass(pending: PendingMutation): void {
    const { clock, writer } = this.#parts;
    const heals = pending.kind === 'swap' && !isUpkeep(pending);
    if (heals || (this.#timer === undefined && this.#isOpen()))
      writer.enqueue(pending, 'background');
    else if (this.#waitingBytes >= STORE_LIMITS.writerBackgroundQueueBytes)
      pending.done({ kind: 'overloaded' });
    else {
      this.#waiting.push(pending);
      this.#waitingBytes += pending.sizeBytes;
      if (this.#timer === undefined) this.#ask(clock.monotonicMs() + STORE_LIMITS.backgroundSwapMs);
    }
  }

  close(): void {
    for (const { done } of this.#takeAll()) done({ kind: 'failed', error: closing() });
  }

  #isOpen(): boolean {
    const { storage, writer } = this.#parts;
    return storage.logUpkeep().admitsUpkeep(writer.queueBytes);
  }

  #ask(untilMs: number): void {
    const { clock, writer } = this.#parts;
    this.#timer = clock.after(ASK_MS, () => {
      let passed = 0;
      for (; passed < this.#waiting.length && this.#isOpen(); passed++) {
        const pending = this.#waiting[passed]!;
        this.#waitingBytes -= pending.sizeBytes;
        writer.enqueue(pending, 'background');
      }
      this.#waiting.splice(0, passed);
      if (this.#waiting.length > 0 && clock.monotonicMs() < untilMs) this.#ask(untilMs);
      else for (const { done } of this.#takeAll()) done({ kind: 'overloaded' });
    });
  }

  #takeAll(): readonly PendingMutation[] {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#waitingBytes = 0;
    return this.#waiting.splice(0);
  }
}
