import { WORKERS_MAX } from '../../core/backup/restore-state.js';
import type { Share } from '../../core/backup/snapshot.js';
import { badUsage } from '../../core/errors.js';
import { shortened } from '../../stdx/nearest.js';

const JOBS_MAX = 64;

interface ShareFlags {
  readonly worker?: string | undefined;
  readonly jobs?: string | undefined;
  readonly 'temp-dir'?: string | undefined;
}

/** Reads `--worker` and `--jobs`. @throws KvError KV_USAGE */
export function shareOf({ worker: text = '1/1', jobs = '1', ...flags }: ShareFlags): Share {
  const [worker = 0, workers = 0] = /^(\d+)\/(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (worker < 1 || worker > workers || workers > WORKERS_MAX)
    throw badUsage(
      `--worker: ${JSON.stringify(shortened(text))} is not a share: use I/N with I from 1 to N and N up to ${WORKERS_MAX}, such as 3/300`,
    );
  if (!/^\d+$/.test(jobs) || Number(jobs) < 1 || Number(jobs) > JOBS_MAX)
    throw badUsage(
      `--jobs: ${JSON.stringify(shortened(jobs))} is not a whole number from 1 to ${JOBS_MAX}`,
    );
  if (workers > 1 && flags['temp-dir'] === undefined)
    throw badUsage(
      'workers exchange their sorted keys through files: add --temp-dir with a directory that all of them share',
    );
  return { worker, workers, job: 0, jobs: Number(jobs) };
}
