import type { Random } from '../env/random.js';

/**
 * A unit that a crash keeps or loses: a storage batch, or a log file's page, length or directory
 * entry.
 */
export type CrashPiece = 'batch' | 'page' | 'length' | 'name';

/**
 * Decides whether an unsynced piece reached the disk before a crash. Called for each piece in the
 * order of the changes.
 */
export type Survivors = (piece: CrashPiece) => boolean;

/** Keeps a random fraction of the unsynced pieces, from almost none to almost all. */
export function drawnSurvivors(random: Random): Survivors {
  const share = random.nextFloat();
  return () => random.nextFloat() < share;
}
