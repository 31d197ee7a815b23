import { asKvError, KvError } from '../../core/errors.js';
import { BackupOutage } from '../../restore/io/backup-outage.js';

/** An error on its way from a job to the first process. */
export interface JobFailure extends Pick<KvError, 'code' | 'message' | 'hints'> {
  readonly isOutage?: boolean;
}

export function failureOf(error: unknown): JobFailure {
  const { code, message, hints } = asKvError(error);
  return { code, message, hints, isOutage: error instanceof BackupOutage };
}

export function errorOf({ code, message, hints, isOutage }: JobFailure): KvError {
  return new (isOutage ? BackupOutage : KvError)(code, message, { hints });
}
