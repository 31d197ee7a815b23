import type { StorageOptions } from '../env/storage.js';

/**
 * Tuning for the store's ordered map. A large write buffer reduces write amplification, and small
 * tables keep each table write short (ADR 0016). The buffer uses memory only while
 * there are writes.
 */
export const STORE_OPTIONS: StorageOptions = {
  cacheBytes: 32 * 1024 * 1024,
  writeBufferBytes: 64 * 1024 * 1024,
  maxFileBytes: 4 * 1024 * 1024,
};
