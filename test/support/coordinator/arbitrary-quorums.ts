import * as fc from 'fast-check';
import type { RecordDigest } from '../../../src/core/messages.js';
import type { Requirement } from '../../../src/node/routing/requirement.js';

/**
 * Satisfiable requirements with one to three groups. Groups may overlap, as they do during a move.
 */
export function arbitraryRequirement(replicas: number): fc.Arbitrary<Requirement> {
  const all = Array.from({ length: replicas }, (_, i) => i);
  const group = fc
    .subarray(all, { minLength: 1 })
    .chain((members) =>
      fc
        .integer({ min: 1, max: members.length })
        .map((needed) => ({ dc: undefined, needed, members })),
    );
  return fc
    .array(group, { minLength: 1, maxLength: 3 })
    .map((groups) => ({ level: 'quorum', groups }));
}

/** Digests from a small set, so that replicas often agree. One version can have two checksums. */
export const arbitraryDigest: fc.Arbitrary<RecordDigest | undefined> = fc.option(
  fc
    .record({ ms: fc.integer({ min: 1, max: 3 }), checksum: fc.integer({ min: 0, max: 1 }) })
    .map(({ ms, checksum }): RecordDigest => ({
      version: { ms, logical: 0, writerHi: 0, writerLo: 1 },
      checksum,
      tombstone: false,
      expiresAtMs: undefined,
      sizeBytes: 1,
    })),
  { nil: undefined },
);
