import * as snappy from '../../../../stdx/snappy.js';
import { FileDamage, PART_BYTES, PAUSE, type FileCheck } from './file-check.js';

/** Decompresses a Snappy-compressed LevelDB block in one step. @throws FileDamage */
export function uncompress(input: Uint8Array): Uint8Array {
  return snappy.uncompress(input) ?? refuseBlock();
}

/** Decompresses a block that may be large. @throws FileDamage */
export function* uncompressed(input: Uint8Array): FileCheck<Uint8Array> {
  if (snappy.uncompressedLength(input) <= PART_BYTES) return uncompress(input);
  for (const steps = snappy.uncompressInSteps(input); ; yield PAUSE) {
    const step = steps.next();
    if (step.done === true) return step.value ?? refuseBlock();
  }
}

function refuseBlock(): never {
  throw new FileDamage('has a block that cannot be decompressed');
}
