import { KvError } from '../../core/errors.js';
import type { Sibling } from '../../core/operations.js';
import type { ScannedKey, ScanResult } from '../../core/scan/scan-messages.js';
import {
  ScanResponse,
  Siblings,
  type ScanEntry,
  type Sibling as SiblingMessage,
} from '../../generated/kv/v1/kv.js';
import { keptBytes } from '../../stdx/transient-bytes.js';
import { responseSlab } from './frame-slabs.js';
import { siblingsToMessage } from './mode-message.js';
import { ProtoWriter } from './proto-writer.js';
import { versionFromBytes } from './version-bytes.js';

/** Serialises a ScanResponse for a gRPC server; see `responseSlab`. */
export function encodeScanResponse(page: ScanResult): Buffer {
  const writer = new ProtoWriter(responseSlab());
  for (const entry of page.entries) writeEntry(writer, entry);
  writer.string(2, page.cursor);
  writer.string(3, page.startCursor);
  writer.double(4, page.progress);
  writer.string(5, page.clusterId);
  if (page.isSnapshot !== undefined) writer.uintAlways(6, Number(page.isSnapshot));
  if (page.reverse === true) writer.uint(7, 1);
  if (page.cutMs !== undefined) writer.uintAlways(8, page.cutMs);
  return writer.finish();
}

/** Decodes a ScanResponse from parts that each hold whole fields. */
export function decodeScanResponse(parts: readonly Uint8Array[]): ScanResponse {
  const entries: ScanEntry[] = [];
  const page: { -readonly [K in keyof ScanResponse]: ScanResponse[K] } = {
    entries,
    cursor: '',
    startCursor: '',
    progress: 0,
    clusterId: '',
  };
  for (const bytes of parts) {
    const part = ScanResponse.decode(bytes);
    for (const entry of part.entries) entries.push(entry);
    page.cursor ||= part.cursor;
    page.startCursor ||= part.startCursor;
    page.progress ||= part.progress;
    page.clusterId ||= part.clusterId;
    if (part.isSnapshot !== undefined) page.isSnapshot = part.isSnapshot;
    if (part.reverse === true) page.reverse = true;
    if (part.cutMs !== undefined) page.cutMs = part.cutMs;
  }
  return page;
}

/** @throws KvError if the page is malformed */
export function scanFromMessage(page: ScanResponse): ScanResult {
  return { ...page, entries: page.entries.map(entryFromMessage) };
}

function writeEntry(writer: ProtoWriter, entry: ScannedKey): void {
  const start = writer.begin(1);
  writer.bytes(1, entry.key);
  writer.bytes(2, entry.value);
  writer.uint(3, entry.sizeBytes);
  writer.version(4, entry.version);
  if (entry.expiresAtMs !== undefined) writer.uintAlways(5, entry.expiresAtMs);
  const siblings = siblingsToMessage(entry);
  if (siblings !== undefined) writer.bytesAlways(6, Siblings.encode(siblings).finish());
  if (entry.context !== undefined) writer.bytesAlways(7, entry.context);
  writer.end(start);
}

/** @throws KvError if the entry is malformed */
export function entryFromMessage(entry: ScanEntry): ScannedKey {
  const { sizeBytes } = entry;
  const key = keptBytes(entry.key);
  const context = entry.context && keptBytes(entry.context);
  const newest = valueOf(entry);
  const siblings = entry.siblings && [...entry.siblings.older.map(valueOf), newest];
  return { key, sizeBytes, siblings, context, ...newest };
}

function valueOf({ value, version: bytes, expiresAtMs }: SiblingMessage): Sibling {
  const version = versionFromBytes(bytes);
  if (version === undefined) throw new KvError('KV_INTERNAL', 'a scanned key has no version');
  return { value: keptBytes(value), version, expiresAtMs };
}
