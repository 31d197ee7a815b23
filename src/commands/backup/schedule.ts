import { basename } from 'node:path';
import { Flags, type Interfaces } from '@oclif/core';
import { viewerBackupCaller } from '../../cli/backup/backup-calls.js';
import { nodeDirArg, SPEC_FLAGS, specOf, timeOfDayFlag } from '../../cli/backup/backup-flags.js';
import { scheduleLines } from '../../cli/backup/render-backup.js';
import { ClientCommand } from '../../cli/client-command.js';
import { durationFlag } from '../../cli/flags.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import {
  changeLines,
  warnOfLosses,
  LOSS_FLAGS,
  type SettingTexts,
} from '../../cli/setting-change.js';
import { BACKUP_LIMITS } from '../../core/backup/backup-spec.js';
import type { BackupCall } from '../../core/backup/backup-views.js';
import { checkSchedule, type BackupSchedule as Schedule } from '../../core/backup/schedule.js';
import { badUsage } from '../../core/errors.js';
import { exactDuration } from '../../stdx/duration.js';
import { exactSize } from '../../stdx/size.js';

const FLAGS = {
  every: durationFlag({ summary: 'time between backups, such as 6h or 1d' }),
  at: timeOfDayFlag({
    summary: 'time of day, in UTC, that the backups align with [default: 00:00]',
  }),
  keep: Flags.integer({
    helpValue: 'COUNT',
    summary: `scheduled backups to keep [default: ${BACKUP_LIMITS.keep.default}, or the current number if higher]`,
  }),
  ...SPEC_FLAGS,
  off: Flags.boolean({ summary: 'stop scheduled backups, and keep the existing ones' }),
  ...LOSS_FLAGS,
};

/** Shows or sets the backup schedule. */
export default class BackupSchedule extends ClientCommand {
  static override readonly summary = 'show or set the backup schedule and its retention';

  static override readonly description = `The schedule is a cluster setting, and each run is like \`kv backup create\`. Setting it replaces the whole schedule and starts a backup at once. Older scheduled backups are deleted only after a new one succeeds; manual backups are never deleted. If the new schedule keeps fewer backups, or covers less time, the command warns.

Without arguments, prints the schedule.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> /mnt/nfs/kv --every 1d --at 02:30 --keep 14',
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --off',
  ];

  static override readonly args = {
    dir: nodeDirArg({ description: 'directory on each node, or s3://BUCKET/PREFIX' }),
  };

  static override readonly flags = FLAGS;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(BackupSchedule);
    let call = callOf(args.dir, flags);
    const { cluster, viewedFrom, scheduled, before } = await this.withClient(
      flags,
      async (client) => {
        const status = await client.status();
        const send = await viewerBackupCaller(client, status);
        const shown = await send({ action: 'status' });
        const former = shown.scheduled?.schedule;
        if (call.action === 'schedule' && flags.keep === undefined) {
          // A forgotten --keep must not delete backups.
          const keep = former?.keep ?? 0;
          if (keep > call.schedule.keep) {
            call = { action: 'schedule', schedule: { ...call.schedule, keep } };
            await this.note(`still keeping ${keep} backups; to delete older ones, lower --keep`);
          }
        }
        if (call.action === 'schedule' && former !== undefined)
          await warnOfLosses(this, scheduleLosses(former, call.schedule), flags);
        return {
          before: former,
          ...status,
          ...(call.action === 'status' ? shown : await send(call)),
        };
      },
    );
    const previous = call.action === 'status' ? undefined : { schedule: before ?? null };
    const lines = previous ? formerLines(before, scheduled?.schedule) : [];
    const advice = call.action === 'schedule' ? ['kv backup status'] : [];
    if (call.action === 'status' && scheduled === undefined) advice.push('kv help backup schedule');
    await this.print({
      cluster,
      viewedFrom,
      result: { scheduled, previous },
      text: (options) =>
        document([
          ...lines,
          ...scheduleLines(scheduled, Date.now(), options),
          ...adviceLines(advice, options),
        ]),
    });
  }
}

function textsOf({ order, everyMs, offsetMs, keep }: Schedule): SettingTexts {
  return {
    dir: order.dir,
    every: exactDuration(everyMs),
    at: new Date(offsetMs).toISOString().slice(11, 16),
    keep: String(keep),
    to: order.to ?? 'none',
    namespace: order.namespaces.join() || 'all',
    rate: exactSize(order.bytesPerSecond),
  };
}

function formerLines(before: Schedule | undefined, after: Schedule | undefined): readonly string[] {
  if (before === undefined) return after ? ['schedule changed from off to on'] : [];
  if (after !== undefined) return changeLines(textsOf(before), textsOf(after));
  const parts = Object.entries(textsOf(before)).map((pair) => pair.join(' '));
  return changeLines({ schedule: `(${parts.join(', ')})` }, { schedule: 'off' });
}

/** Retention counts backups, so more frequent ones also push the old ones out. */
function scheduleLosses(before: Schedule, after: Schedule): readonly string[] {
  if (after.keep >= before.keep && after.keep * after.everyMs >= before.keep * before.everyMs)
    return [];
  const flagsOf = ({ everyMs, keep }: Schedule): string =>
    `--every ${exactDuration(everyMs)} --keep ${keep}`;
  return [
    `changing ${flagsOf(before)} to ${flagsOf(after)} deletes all scheduled backups but the newest ${after.keep}, which will cover ${exactDuration(after.keep * after.everyMs)}`,
  ];
}

/** @throws KvError KV_USAGE */
function callOf(
  dir: string | undefined,
  flags: Interfaces.InferredFlags<typeof FLAGS>,
): BackupCall {
  const { every: everyMs, at, keep, off, to, namespace, rate } = flags;
  if ([dir, everyMs, at, keep, to, namespace, rate].every((value) => value === undefined))
    return { action: off ? 'unschedule' : 'status' };
  if (off) throw badUsage('--off takes no directory or other settings');
  if (dir === undefined || everyMs === undefined) {
    const stop = basename(dir ?? '') === 'off' ? '; to stop it, use --off' : '';
    throw badUsage(`a schedule needs a directory and --every, such as --every 1d${stop}`);
  }
  const schedule = {
    order: specOf(dir, flags),
    everyMs,
    offsetMs: (at ?? 0) % everyMs,
    keep: keep ?? BACKUP_LIMITS.keep.default,
  };
  checkSchedule(schedule);
  return { action: 'schedule', schedule };
}
