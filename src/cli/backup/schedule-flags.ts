import { basename } from 'node:path';
import { Flags, type Interfaces } from '@oclif/core';
import { BACKUP_LIMITS } from '../../core/backup/backup-spec.js';
import type { LatestSchedule } from '../../core/backup/backup-views.js';
import { checkSchedule, type BackupSchedule } from '../../core/backup/schedule.js';
import { badUsage } from '../../core/errors.js';
import { exactDuration } from '../../stdx/duration.js';
import { durationFlag } from '../flags.js';
import { SPEC_FLAGS, specOf, timeOfDayFlag } from './backup-flags.js';

/** The flags that set a schedule. */
export const SCHEDULE_FLAGS = {
  every: durationFlag({ summary: 'time between backups, such as 6h or 1d' }),
  at: timeOfDayFlag({
    summary: 'time of day, in UTC, that the backups align with [default: 00:00]',
  }),
  keep: Flags.integer({
    helpValue: 'COUNT',
    summary: `scheduled backups to keep [default: ${BACKUP_LIMITS.keep.default}]`,
  }),
  history: durationFlag({
    summary: 'guarantee that every moment of this time can be restored, such as 24h',
  }),
  'no-history': Flags.boolean({ summary: 'end that guarantee', exclusive: ['history'] }),
  ...SPEC_FLAGS,
  'no-copy': Flags.boolean({ summary: 'end the copies of --to', exclusive: ['to'] }),
  'all-namespaces': Flags.boolean({ summary: 'end the limit of -n', exclusive: ['namespace'] }),
  on: Flags.boolean({ summary: 'resume scheduled backups' }),
};

type ScheduleFlags = Partial<Interfaces.InferredFlags<typeof SCHEDULE_FLAGS>>;

/** Whether the arguments set a schedule. */
export function setsSchedule(dir: string | undefined, flags: ScheduleFlags): boolean {
  const { every, at, keep, history, to, namespace, rate, on } = flags;
  const given = [dir, every, at, keep, history, to, namespace, rate, on];
  const ended = [flags['no-history'], flags['no-copy'], flags['all-namespaces']];
  return [...given, ...ended].some((one) => one !== undefined);
}

/**
 * Returns the latest schedule with the given changes. Only an explicit `--keep` lets it cover less time.
 * @throws KvError KV_USAGE
 */
export function scheduleOf(
  given: string | undefined,
  flags: ScheduleFlags,
  latest: LatestSchedule | undefined,
): BackupSchedule {
  const former = latest?.schedule;
  const dir = given ?? former?.order.dir;
  const everyMs = flags.every ?? former?.everyMs;
  const word = basename(given ?? '');
  if (flags.every === undefined && (word === 'off' || word === 'on'))
    throw badUsage(`to turn the schedule ${word}, use --${word}`);
  if (dir === undefined || everyMs === undefined)
    throw badUsage('a schedule needs a directory and --every, such as --every 1d');
  if (latest === undefined && flags.keep === undefined)
    throw badUsage(
      'the cluster cannot tell how many backups an earlier schedule kept: give --keep, and --to if you want copies',
    );
  const schedule = {
    order: specOf(dir, flags, {
      ...former?.order,
      ...(flags['no-copy'] === true && { to: undefined }),
      ...(flags['all-namespaces'] === true && { namespaces: [] }),
    }),
    everyMs,
    offsetMs: (flags.at ?? former?.offsetMs ?? 0) % everyMs,
    keep: flags.keep ?? former?.keep ?? BACKUP_LIMITS.keep.default,
    historyMs: flags['no-history'] === true ? undefined : (flags.history ?? former?.historyMs),
  };
  checkSchedule(schedule);
  if (former !== undefined && flags.keep === undefined) refuseLessTime(former, schedule);
  return schedule;
}

/** Retention counts backups, so more frequent ones push the old ones out. */
function refuseLessTime(former: BackupSchedule, { everyMs, keep }: BackupSchedule): void {
  if (everyMs >= former.everyMs) return;
  const coveredMs = keep * former.everyMs;
  const needed = Math.ceil(coveredMs / everyMs);
  const same = needed > BACKUP_LIMITS.keep.max ? '' : `--keep ${needed} to cover as much, or `;
  throw badUsage(
    `at --every ${exactDuration(everyMs)}, ${keep} backups cover ${exactDuration(keep * everyMs)} instead of ${exactDuration(coveredMs)}: add ${same}--keep ${keep} to delete the older ones`,
  );
}
