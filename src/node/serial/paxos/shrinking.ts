import type { StoredRecord } from '../../../core/version/record.js';
import { byteText } from '../../../stdx/byte-text.js';
import type { Command } from './commands.js';
import type { Draft } from './draft.js';

// A full disk takes a write that leaves less data than there was, such as Redis's HDEL or EXPIRE.
// Only its ballot can tell, because that reads the values which the write replaces.

type RecordsBefore = ReadonlyMap<Uint8Array, StoredRecord | undefined>;

/** Whether a command writes values, but only in place of ones that its conditions require. */
export function mayShrink(command: Command): boolean {
  if (command.kind !== 'write') return false;
  const values = command.writes.filter(({ kind }) => kind !== 'delete');
  const present = command.conditions.filter(({ kind }) => kind !== 'absent');
  const required = new Set(present.map(({ key }) => byteText(key)));
  return values.length > 0 && values.every(({ key }) => required.has(byteText(key)));
}

/** The records of the keys that a command writes. Call it before the draft runs the command. */
export function recordsBefore(command: Command, draft: Draft): RecordsBefore {
  const writes = command.kind === 'write' ? command.writes : [];
  return new Map(writes.map(({ key }) => [key, draft.recordOf(key)]));
}

/** Whether each value that the draft has written since is shorter or ends sooner, and is neither longer nor later. */
export function onlyShrinks(records: RecordsBefore, draft: Draft): boolean {
  return [...records].every(([key, before]) => {
    const after = draft.recordOf(key);
    if (after === before || after?.tombstone !== false) return true;
    if (before === undefined) return false;
    const end = after.expiresAtMs ?? Infinity;
    const endBefore = before.expiresAtMs ?? Infinity;
    const grownBytes = after.value.length - before.value.length;
    return grownBytes <= 0 && end <= endBefore && (grownBytes < 0 || end < endBefore);
  });
}
