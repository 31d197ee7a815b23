import { KvError } from '../core/errors.js';

/** A file of an ordered map. */
export interface DamagedFile {
  readonly folder: string;
  readonly name: string;
}

/**
 * Permanent damage to a store: part of it is missing or unreadable. Other disk failures may be
 * transient.
 */
export class StoreDamage extends KvError {
  readonly file: DamagedFile | undefined;

  constructor(message: string, cause?: unknown, file?: DamagedFile) {
    super('KV_STORE_FAILED', message, { cause });
    this.file = file;
  }

  /** The name of the damaged table, if it is one of this folder. */
  tableIn(folder: string): string | undefined {
    const { file } = this;
    return file?.folder === folder && file.name.endsWith('.ldb') ? file.name : undefined;
  }
}

/** A map would open, but without some of its latest synced writes. */
export class WriteLogDamage extends StoreDamage {}
