import { KvError } from '../core/errors.js';

/**
 * Permanent damage to a store: part of it is missing or unreadable. Other disk failures may be
 * transient.
 */
export class StoreDamage extends KvError {
  constructor(message: string, cause?: unknown) {
    super('KV_STORE_FAILED', message, { cause });
  }
}

/** A map would open, but without some of its latest synced writes. */
export class WriteLogDamage extends StoreDamage {}
