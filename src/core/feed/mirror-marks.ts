import { byteText } from '../../stdx/byte-text.js';
import type { NodeReport } from '../views/node-views.js';
import type { KeyChange } from './feed-messages.js';

/** A mirror marks its target by deleting keys with this prefix. */
export const MARK_PREFIX = '\0kv-mirror ';

/** Live keys with this prefix say that a copy is not at one moment of its source. They share a hash tag. */
export const PARTIAL_MARK = `${MARK_PREFIX}{partial}`;
/** A running mirror renews its partial mark well within this time. */
export const PARTIAL_MARK_STALE_MS = 15_000;

export function isPartialMark(key: Uint8Array): boolean {
  return key[0] === 0 && byteText(key).startsWith(PARTIAL_MARK);
}

/** Returns the namespaces that are partial copies, each with the time of its newest mark. */
export function partialCopiesOf(
  reports: readonly (NodeReport | undefined)[],
): ReadonlyMap<string, number> {
  const rows = reports.flatMap((report) => report?.partialCopies?.rows ?? []);
  rows.sort((a, b) => a.markedAtMs - b.markedAtMs);
  return new Map(rows.map(({ namespace, markedAtMs }) => [namespace, markedAtMs]));
}

export function hasMarkPrefix(key: Uint8Array): boolean {
  return key[0] === 0 && byteText(key).startsWith(MARK_PREFIX);
}

/** Marks are not data, so a feed delivers them only if its prefix asks for them. */
export function withoutMarks<C extends Pick<KeyChange, 'key' | 'deleted'>>(
  changes: readonly C[],
): readonly C[] {
  return changes.filter(({ key, deleted }) => !deleted || !hasMarkPrefix(key));
}
