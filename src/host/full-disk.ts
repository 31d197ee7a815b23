import { systemErrorCode } from './file-errors.js';

const ADVICE = {
  space:
    'The disk is full: free some space or inodes, enlarge the volume, or move the data directory to a larger one. A node accepts writes only while free space exceeds --disk-reserve.',
  quota: 'The disk quota is used up: raise it, or remove other files that count against it.',
};

/** Says what an operation has run out of. LevelDB reports that only as text. */
export function lackedRoom(error: unknown): keyof typeof ADVICE | undefined {
  if (!(error instanceof Error)) return undefined;
  const code = systemErrorCode(error);
  if (code === 'EDQUOT' || /quota exceeded/i.test(error.message)) return 'quota';
  return code === 'ENOSPC' || /no space left on device/i.test(error.message) ? 'space' : undefined;
}

/** Returns advice for a disk-full error, or undefined for any other error. */
export function fullDiskAdvice(error: unknown): string | undefined {
  const lacked = lackedRoom(error);
  return lacked && ADVICE[lacked];
}

/** Adds what to do to the message of an error that a full disk or the descriptor limit caused. */
export function withLimitAdvice(message: string, error: unknown): string {
  const advice = /too many open files|file table overflow/i.test(message)
    ? 'The data is not damaged: raise `ulimit -n` for the node.'
    : fullDiskAdvice(error);
  return advice === undefined ? message : `${message}. ${advice}`;
}
