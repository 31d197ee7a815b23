import type { BatchOperation, Storage } from '../../env/storage.js';

/** Size at which a batch is full. The operations of a larger one would outlive scavenges. */
const BATCH_BYTES = 128 * 1024;

/**
 * Groups index changes into a few unsynced batches. Changes lost in a crash are still in the log.
 */
export class IndexBatch {
  readonly #index: Storage;
  #operations: BatchOperation[] = [];
  #bytes = 0;

  constructor(index: Storage) {
    this.#index = index;
  }

  get isFull(): boolean {
    return this.#bytes >= BATCH_BYTES;
  }

  add(operation: BatchOperation): void {
    this.#operations.push(operation);
    this.#bytes += operation.key.length + (operation.type === 'put' ? operation.value.length : 0);
  }

  async write(): Promise<void> {
    if (this.#operations.length === 0) return;
    await this.#index.write(this.#operations, { sync: false });
    this.#operations = [];
    this.#bytes = 0;
  }
}
