import type { StoredRecord } from '../../../core/version/record.js';
import { byteText } from '../../../stdx/byte-text.js';
import { stepOf, transactionIn, type Command } from './commands.js';
import type { Draft } from './draft.js';

// A full disk takes a write that leaves less data than there was, such as Redis's HDEL or EXPIRE.
// Only its ballot can tell, because that reads the values which the write replaces.

interface RecordsBefore {
  readonly command: Command;
  readonly records: ReadonlyMap<Uint8Array, StoredRecord | undefined>;
}

/** Whether a command writes values, but only in place of ones that its conditions require. */
export function mayShrink(command: Command): boolean {
  const { conditions = [], writes = [] } = transactionIn(command) ?? {};
  const values = writes.filter(({ kind }) => kind !== 'delete');
  const present = conditions.filter(({ kind }) => kind !== 'absent');
  const required = new Set(present.map(({ key }) => byteText(key)));
  return values.length > 0 && values.every(({ key }) => required.has(byteText(key)));
}

/** The records of the keys that a command writes. Call it before the draft runs the command. */
export function recordsBefore(command: Command, draft: Draft): RecordsBefore {
  const writes = transactionIn(command)?.writes ?? [];
  return { command, records: new Map(writes.map(({ key }) => [key, draft.recordOf(key)])) };
}

/**
 * Whether every value that a command has written, or put into an intent, has shrunk. A value shrinks
 * if it gets shorter or expires sooner, and neither its length nor its life grows.
 */
export function onlyShrinks({ command, records }: RecordsBefore, draft: Draft): boolean {
  const step = stepOf(command);
  const intent = step?.kind === 'intend' ? draft.lockTable.intentOf(step.attempt) : undefined;
  const intended = new Map(intent?.writes.map((write) => [byteText(write.key), write]));
  return [...records].every(([key, before]) => {
    const record = draft.recordOf(key);
    const isWritten = record !== before && record?.tombstone === false;
    const after = isWritten ? record : intended.get(byteText(key));
    if (after?.value === undefined) return true;
    if (before === undefined) return false;
    const end = after.expiresAtMs ?? Infinity;
    const endBefore = before.expiresAtMs ?? Infinity;
    const grownBytes = after.value.length - before.value.length;
    return grownBytes <= 0 && end <= endBefore && (grownBytes < 0 || end < endBefore);
  });
}
