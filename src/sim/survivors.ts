import type { Random } from '../env/random.js';

/** A batch of an ordered map, a page or the length of a log file, or the name that a file gets or loses. */
export type CrashPiece = 'batch' | 'page' | 'length' | 'name';

/** Whether a piece of what was not yet durable got to the disk before a crash; asked for one after the other, in the order of the changes. */
export type Survivors = (piece: CrashPiece) => boolean;

/** Leaves any part of what was not durable: nearly all, nearly nothing, or anything between. */
export function drawnSurvivors(random: Random): Survivors {
  const share = random.nextFloat();
  return () => random.nextFloat() < share;
}
