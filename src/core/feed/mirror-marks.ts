import { byteText } from '../../stdx/byte-text.js';
import type { KeyChange } from './feed-messages.js';

/** A mirror marks its target by deleting keys with this prefix. */
export const MARK_PREFIX = '\0kv-mirror ';

export function hasMarkPrefix(key: Uint8Array): boolean {
  return key[0] === 0 && byteText(key).startsWith(MARK_PREFIX);
}

/** Marks are not data, so a feed delivers them only if its prefix asks for them. */
export function withoutMarks<C extends Pick<KeyChange, 'key' | 'deleted'>>(
  changes: readonly C[],
): readonly C[] {
  return changes.filter(({ key, deleted }) => !deleted || !hasMarkPrefix(key));
}
