import { readU16be, readU32be, readU48be } from '../../stdx/bytes.js';
import type { FieldWriter } from '../fields.js';

/** Says that a key changed on one node. It identifies the new record, but does not hold it. */
export interface Note {
  readonly token: number;
  readonly key: Uint8Array;
  /** The time in the record's version, and its checksum. */
  readonly ms: number;
  readonly checksum: number;
  /** The record is a tombstone, or was removed. */
  readonly isDeletion: boolean;
}

/** The checksum in the note of an open append, whose key only stands in for the one that it will get. */
export const OPEN_APPEND = 1;

const HEADER = 16;
const DELETION = 0x8000;

/** Appends `token u32 | ms u48 | checksum u32 | deletion bit and key length u16 | key`. */
export function writeNote(fields: FieldWriter, note: Note): void {
  const { token, ms, checksum, isDeletion, key } = note;
  fields.u32(token).u48(ms).u32(checksum);
  fields.u16(key.length | (isDeletion ? DELETION : 0)).raw(key);
}

/** Decodes consecutive notes. Their keys are views of `bytes`. */
export function readNotes(bytes: Uint8Array): Note[] {
  const notes: Note[] = [];
  for (let at = 0; at + HEADER <= bytes.length;) {
    const length = readU16be(bytes, at + 14);
    const end = at + HEADER + (length & ~DELETION);
    notes.push({
      token: readU32be(bytes, at),
      ms: readU48be(bytes, at + 4),
      checksum: readU32be(bytes, at + 10),
      isDeletion: length >= DELETION,
      key: bytes.subarray(at + HEADER, end),
    });
    at = end;
  }
  return notes;
}

/** Counts notes by their memory: one with a long key counts as several. */
export function weightOf(notes: readonly Note[]): number {
  return notes.reduce((sum, { key }) => sum + 1 + (key.length >>> 7), 0);
}
