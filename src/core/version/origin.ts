import type { Version } from './version.js';

// A value's origin is the version time of the oldest content that it builds on. `APPEND` or `EXPIRE`
// gives a value a new version but keeps its origin, so that a flush can tell it from a later write.
// The origin takes the place of the writer id. Real ids are random, and almost never this small.

const TWO_32 = 2 ** 32;
const ORIGIN_HI_END = 2 ** 12;

/** Returns the version for a record that builds on content from `originMs`. */
export function withOrigin({ ms, logical }: Version, originMs: number): Version {
  // The writer id 0 marks a decided expiry.
  const stored = Math.max(1, Math.min(originMs, ms));
  return { ms, logical, writerHi: Math.floor(stored / TWO_32), writerLo: stored % TWO_32 };
}

/** Returns the origin of a value in a serial namespace. Without a stored one, that is its own time. */
export function originOf({ ms, writerHi, writerLo }: Version): number {
  return writerHi < ORIGIN_HI_END ? Math.min(ms, writerHi * TWO_32 + writerLo) : ms;
}
