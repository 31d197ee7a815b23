import { randomInt } from 'node:crypto';
import type { KeyDraftBasis } from '../data/key-draft.js';
import type { ScriptJob } from '../scripts/script-runner.js';
import { encodeArgs } from './lua-codec.js';

/** A job as it crosses to a thread. */
export interface PackedJob extends Pick<
  ScriptJob,
  'basis' | 'keyCount' | 'isReadOnly' | 'looksAhead'
> {
  /** KEYS, ARGV, the source and the seed, in the engine's encoding. */
  readonly args: Uint8Array;
  /** The source, as a view of `args`. */
  readonly body: Uint8Array;
}

/** Puts the arguments into one buffer, which crosses much faster than many. */
export function packJob(job: ScriptJob): PackedJob {
  const { body, args, keyCount, basis, isReadOnly, looksAhead } = job;
  const seed = Buffer.from(basis === undefined ? '' : `${randomInt(2 ** 31)}`);
  const packed = encodeArgs([...args, body, seed]);
  const bodyEnd = packed.length - 4 - seed.length;
  return {
    args: packed,
    body: packed.subarray(bodyEnd - body.length, bodyEnd),
    keyCount,
    basis: basis && detached(basis),
    isReadOnly,
    looksAhead,
  };
}

/** Sending a view would copy the whole buffer behind it. */
function detached(basis: KeyDraftBasis): KeyDraftBasis {
  const entries = [...basis.entries].map(
    ([name, entry]) => [name, entry && { ...entry, stored: new Uint8Array(entry.stored) }] as const,
  );
  return {
    ...basis,
    entries: new Map(entries),
  };
}
