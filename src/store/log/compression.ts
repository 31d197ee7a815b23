import { namespaceOfData } from '../../core/version/data-key.js';
import { plainRecord } from '../../core/version/plain-record.js';
import type { BatchOperation, Disk, StorageOptions } from '../../env/storage.js';
import { compress } from '../../stdx/snappy.js';
import { transientBytes } from '../../stdx/transient-bytes.js';
import { noteCompression } from '../format.js';
import { seal, sealU48, unsealU48 } from '../system-keys.js';
import type { CarriedKeys } from './carried-keys.js';
import type { FrameOperation, StoredValue } from './frame.js';
import { headOf, INLINE_BYTES, plainLength, type Place } from './index-entry.js';
import { SAVED_KEY } from './own-keys.js';
import { isDataKey, isRecordKey, isWholeValue } from './record-keys.js';

/** A value stays plain unless it shrinks to this share, because each read must decompress it. */
const MAX_RATIO = 7 / 8;

/** Returns a value as it was written. A damaged compressed value is empty, and so corrupt. */
export function plainValue(
  key: Uint8Array,
  stored: Uint8Array,
  { savedBytes }: Pick<Place, 'savedBytes'>,
): Uint8Array {
  return savedBytes === 0 ? stored : plainRecord({ dataKey: key, record: stored, savedBytes });
}

function sealedBlock(key: Uint8Array, plain: Uint8Array): Uint8Array | undefined {
  const block = compress(plain);
  // With a checksum of its own, it is verified like any value, without decompressing it.
  return block.length > plain.length * MAX_RATIO ? undefined : seal(key, block, transientBytes);
}

export interface CompressionParts extends Pick<StorageOptions, 'compressedNamespaces'> {
  readonly env: { readonly disk: Pick<Disk, 'replaceFile'> };
  readonly carried: Pick<CarriedKeys, 'get'>;
}

/**
 * Decides the form in which the log stores each record, and counts the bytes that this saves. Reads
 * and heads show the record as it was written, so nothing above the log can tell the forms apart.
 */
export class Compression {
  readonly #parts: CompressionParts;
  #savedBytes: number | undefined;
  #isUsed: boolean;

  constructor(parts: CompressionParts) {
    const sealed = parts.carried.get(SAVED_KEY);
    this.#parts = parts;
    this.#savedBytes = sealed && (unsealU48(SAVED_KEY, sealed) ?? 0);
    this.#isUsed = sealed !== undefined;
  }

  /** Undefined while the directory has the format without compression. */
  get savedBytes(): number | undefined {
    return this.#savedBytes;
  }

  /** Whether any namespace has ever asked this store for compression. */
  isUsed(): boolean {
    return (this.#isUsed ||= (this.#parts.compressedNamespaces?.()?.size ?? 0) > 0);
  }

  /** Whether a value should be compressed. Undefined until the node knows its namespaces. */
  wants(key: Uint8Array, plainBytes: number): boolean | undefined {
    if (plainBytes < INLINE_BYTES || !this.isUsed() || !isDataKey(key)) return false;
    return this.#parts.compressedNamespaces?.()?.has(namespaceOfData(key));
  }

  /** Returns the change that stores a batch's operation. */
  readonly frameOperation = (operation: BatchOperation): FrameOperation => {
    const { key } = operation;
    if (operation.type === 'del')
      return isRecordKey(key)
        ? { kind: 'remove', key, removal: operation.removal }
        : { kind: 'remove-raw', key };
    const { value, isNew, within } = operation;
    if (!isRecordKey(key)) return { kind: 'put-raw', key, value };
    const stored = this.#compress(key, value, operation.compressed);
    const original = stored?.original;
    return { kind: 'put', key, value: stored?.value ?? value, original, isNew, within };
  };

  /** Returns the compressed form, if it is wanted and worthwhile. */
  #compress(key: Uint8Array, plain: Uint8Array, compressed?: Uint8Array): StoredValue | undefined {
    if (this.wants(key, plain.length) !== true) return undefined;
    const value = compressed ?? sealedBlock(key, plain);
    return (
      value && { value, original: { head: headOf(plain), savedBytes: plain.length - value.length } }
    );
  }

  /** Returns the other form of an intact value of the log, if it should have that. */
  converted(key: Uint8Array, stored: Uint8Array, place: Place): StoredValue | undefined {
    if (place.savedBytes === 0) return this.#compress(key, stored);
    const plainBytes = plainLength(place);
    if (this.wants(key, plainBytes) !== false) return undefined;
    const value = plainValue(key, stored, place);
    return isWholeValue(key, value, plainBytes) ? { value } : undefined;
  }

  /**
   * Adds the new count of saved bytes to a frame. The first such frame must wait until `FORMAT` names
   * compression, or an older release could misread its values.
   */
  count(frame: {
    readonly operations: FrameOperation[];
    addedSavings(): number;
  }): Promise<void> | undefined {
    if (!this.isUsed()) return undefined;
    const before = this.#savedBytes;
    const after = (this.#savedBytes = Math.max(0, (before ?? 0) + frame.addedSavings()));
    if (after !== before)
      frame.operations.push({ kind: 'put-raw', key: SAVED_KEY, value: sealU48(SAVED_KEY, after) });
    return before === undefined ? noteCompression(this.#parts.env.disk) : undefined;
  }
}
