import { KvError } from '../../core/errors.js';
import type { Sibling } from '../../core/operations.js';
import type { ScannedKey, ScanResult } from '../../core/scan/scan-messages.js';
import type {
  ScanEntry,
  ScanResponse,
  Sibling as SiblingMessage,
} from '../../generated/kv/v1/kv.js';
import { keptBytes } from '../../stdx/transient-bytes.js';
import { siblingsToMessage } from './mode-message.js';
import { versionFromBytes, versionToBytes } from './version-bytes.js';

export function scanToMessage(page: ScanResult): ScanResponse {
  return { ...page, entries: page.entries.map(entryToMessage) };
}

/** @throws KvError if the page is malformed */
export function scanFromMessage(page: ScanResponse): ScanResult {
  return { ...page, entries: page.entries.map(entryFromMessage) };
}

function entryToMessage(entry: ScannedKey): ScanEntry {
  const { key, value, sizeBytes, version, expiresAtMs, context } = entry;
  return {
    key,
    value,
    sizeBytes,
    version: versionToBytes(version),
    expiresAtMs,
    siblings: siblingsToMessage(entry),
    context,
  };
}

function entryFromMessage(entry: ScanEntry): ScannedKey {
  const { sizeBytes } = entry;
  const [key, context] = [keptBytes(entry.key), entry.context && keptBytes(entry.context)];
  const newest = valueOf(entry);
  const siblings = entry.siblings && [...entry.siblings.older.map(valueOf), newest];
  return { key, sizeBytes, siblings, context, ...newest };
}

function valueOf({ value, version: bytes, expiresAtMs }: SiblingMessage): Sibling {
  const version = versionFromBytes(bytes);
  if (version === undefined) throw new KvError('KV_INTERNAL', 'a scanned key has no version');
  return { value: keptBytes(value), version, expiresAtMs };
}
