import type { StoredBackup } from '../../host/backup/read-backups.js';
import { restorablePeriods, type RestorablePeriod } from '../restorable-periods.js';

/** A period as `kv backup list` prints it. */
export interface PeriodRow extends Omit<RestorablePeriod, 'fromMs' | 'toMs'> {
  readonly from: string;
  readonly to: string;
}

/** Expects the oldest backup first. */
export function periodRows(backups: readonly StoredBackup[]): readonly PeriodRow[] {
  const finished = backups.flatMap(({ state, summary, parts }) =>
    summary === undefined || state === 'unfinished' ? [] : { state, summary, parts },
  );
  return restorablePeriods(finished).map(({ fromMs, toMs, ...about }) => ({
    from: new Date(fromMs).toISOString(),
    to: new Date(toMs).toISOString(),
    ...about,
  }));
}
