import type { ChangesResult, KeyChange } from '../../core/feed/feed-messages.js';
import type { Change, ChangesResponse } from '../../generated/kv/v1/kv.js';
import { siblingsToMessage } from './mode-message.js';
import { entryFromMessage } from './scan-message.js';
import { versionToBytes } from './version-bytes.js';

export function changesToMessage({
  changes,
  cursor,
  isCaughtUp,
  clusterId,
}: ChangesResult): ChangesResponse {
  return { changes: changes.map(changeToMessage), cursor, caughtUp: isCaughtUp, clusterId };
}

/** @throws KvError if the page is malformed */
export function changesFromMessage({
  changes,
  cursor,
  caughtUp,
  clusterId,
}: ChangesResponse): ChangesResult {
  return { changes: changes.map(changeFromMessage), cursor, isCaughtUp: caughtUp, clusterId };
}

function changeToMessage(change: KeyChange): Change {
  const { key, deleted, value, expiresAtMs, context } = change;
  const version = versionToBytes(change.version);
  return {
    key,
    deleted,
    value,
    version,
    expiresAtMs,
    siblings: siblingsToMessage(change),
    context,
  };
}

function changeFromMessage(change: Change): KeyChange {
  const { deleted } = change;
  const hasVersion = change.version.length > 0;
  const given = hasVersion ? change : { ...change, version: new Uint8Array(16) };
  const { key, value, version, expiresAtMs, siblings, context } = entryFromMessage({
    sizeBytes: 0,
    ...given,
  });
  return {
    key,
    deleted,
    value,
    version: hasVersion ? version : undefined,
    expiresAtMs,
    siblings,
    context,
  };
}
