import { read } from 'node:fs';
import { beginIo } from '../../../../host/pending-io.js';
import { nextTurn } from '../../../../host/turn.js';
import { FileDamage, type FileCheck } from './file-check.js';

/**
 * Runs a check on an open file. It reads into `buffer`, which must hold `PART_BYTES`, or else into
 * new arrays.
 */
export async function runCheck<T>(
  check: FileCheck<T>,
  descriptor: number,
  buffer?: Uint8Array,
): Promise<T> {
  let step = check.next(new Uint8Array(0));
  while (step.done !== true) {
    const { offset, length } = step.value;
    const part = buffer?.subarray(0, length) ?? new Uint8Array(length);
    if (length === 0) await nextTurn();
    else await readWhole(descriptor, part, offset);
    step = check.next(part);
  }
  return step.value;
}

/** Fills `part` from a position in a file. @throws FileDamage if the file ends too early */
export function readWhole(descriptor: number, part: Uint8Array, offset: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const readFrom = (at: number): void => {
      const io = beginIo();
      read(descriptor, part, at, part.length - at, offset + at, (error, bytes) => {
        io.end();
        if (error !== null) reject(error);
        else if (bytes === 0) reject(new FileDamage('is truncated'));
        else if (at + bytes < part.length) readFrom(at + bytes);
        else resolve();
      });
    };
    readFrom(0);
  });
}
