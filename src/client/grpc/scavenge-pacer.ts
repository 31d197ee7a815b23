/** Heap bytes for each buffer byte. With a young generation of 16 MiB, a scavenge follows each 5 MiB. */
const HEAP_PER_BUFFER_BYTE = 3;
/** Small enough for V8 to allocate it in the young generation. */
const STEP_BYTES = 64 * 1024;
const SLOT_BYTES = 8;
/** What an operation allocates on the heap anyway. Small values therefore need no pacing. */
const OPERATION_HEAP_BYTES = 4 * 1024;
/** Enough for the replies to a full window of small operations. */
const CREDIT_BYTES = 1024 * 1024;
const WINDOW_MS = 1_000;
/** Above this many bytes in a window, pacing costs more CPU time than the collections that it saves. */
const WINDOW_MAX_BYTES = 48 * 1024 * 1024;

/**
 * Makes V8 free dead buffers by scavenges, which take about a millisecond (ADR 0015).
 *
 * V8 scavenges when the young generation is full, but the contents of buffers lie outside it and
 * count towards the next full collection. With a small heap, 8 MiB of them between two scavenges can
 * start one. The pacer brings the next scavenge forward by allocating arrays that die at once.
 * Unlike a V8 flag, this changes nothing for the program while the client is idle.
 */
export class ScavengePacer {
  /** Keeps the compiler from removing the allocation. */
  protected garbage: unknown;
  #pendingBytes = 0;
  #windowEndMs = 0;
  #windowBytes = 0;
  #wasBusy = false;

  /** Reports the start of an operation. */
  started(): void {
    this.#pendingBytes = Math.max(-CREDIT_BYTES, this.#pendingBytes - OPERATION_HEAP_BYTES);
  }

  /** Reports buffers that will soon be garbage. */
  allocated(bufferBytes: number, nowMs: number): void {
    if (nowMs >= this.#windowEndMs) {
      this.#wasBusy = this.#windowBytes > WINDOW_MAX_BYTES;
      this.#windowEndMs = nowMs + WINDOW_MS;
      this.#windowBytes = 0;
    }
    this.#windowBytes += bufferBytes;
    if (this.#wasBusy || this.#windowBytes > WINDOW_MAX_BYTES) return;
    this.#pendingBytes += HEAP_PER_BUFFER_BYTE * bufferBytes;
    for (; this.#pendingBytes >= STEP_BYTES; this.#pendingBytes -= STEP_BYTES)
      this.garbage = new Array<unknown>(STEP_BYTES / SLOT_BYTES);
    this.garbage = undefined;
  }
}
