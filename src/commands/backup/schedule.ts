import { Flags } from '@oclif/core';
import { viewerBackupCaller } from '../../cli/backup/backup-calls.js';
import { nodeDirArg } from '../../cli/backup/backup-flags.js';
import { scheduleLines } from '../../cli/backup/render-backup.js';
import { SCHEDULE_FLAGS, scheduleOf, setsSchedule } from '../../cli/backup/schedule-flags.js';
import { ClientCommand } from '../../cli/client-command.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import {
  changeLines,
  warnOfLosses,
  LOSS_FLAGS,
  type SettingTexts,
} from '../../cli/setting-change.js';
import type { BackupSchedule as Schedule } from '../../core/backup/schedule.js';
import { badUsage } from '../../core/errors.js';
import { exactDuration } from '../../stdx/duration.js';
import { exactSize } from '../../stdx/size.js';

/** Shows or sets the backup schedule. */
export default class BackupSchedule extends ClientCommand {
  static override readonly summary = 'show or set the backup schedule and its retention';

  static override readonly description = `The schedule is a cluster setting, and each run is like \`kv backup create\`. A new schedule, or a new directory, starts a backup at once. Older scheduled backups are deleted only after a new one succeeds; manual backups are never deleted.

Whatever you leave out keeps its value, also after --off. A shorter --every needs --keep, because the same number of backups then covers less time.

Without arguments, prints the schedule.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> /mnt/nfs/kv --every 1d --at 02:30 --keep 14',
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --at 04:00',
    '<%= config.bin %> <%= command.id %> --off',
  ];

  static override readonly args = {
    dir: nodeDirArg({ description: 'directory on each node, or s3://BUCKET/PREFIX' }),
  };

  static override readonly flags = {
    ...SCHEDULE_FLAGS,
    off: Flags.boolean({ summary: 'stop scheduled backups, and keep the existing ones' }),
    ...LOSS_FLAGS,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(BackupSchedule);
    const isSetting = setsSchedule(args.dir, flags);
    if (isSetting && flags.off) throw badUsage('--off takes no directory or other settings');
    const { cluster, viewedFrom, scheduled, before, latest } = await this.withClient(
      flags,
      async (client) => {
        const status = await client.status();
        const send = await viewerBackupCaller(client, status);
        const shown = await send({ action: 'status' });
        const current = shown.scheduled?.schedule;
        const known = current === undefined ? shown.latest : { schedule: current };
        const found = { ...status, before: current, latest: known };
        if (!isSetting)
          return { ...found, ...(flags.off ? await send({ action: 'unschedule' }) : shown) };
        const schedule = scheduleOf(args.dir, flags, known);
        if (known?.schedule !== undefined)
          await warnOfLosses(this, scheduleLosses(known.schedule, schedule), flags);
        // `scheduleOf` has checked any new -n.
        return { ...found, ...(await send({ action: 'schedule', schedule, withOtherData: true })) };
      },
    );
    const previous = isSetting || flags.off ? { schedule: before ?? null } : undefined;
    const lines = previous ? formerLines(before, scheduled?.schedule) : [];
    const advice = isSetting ? ['kv backup status'] : [];
    if (scheduled === undefined)
      advice.push(latest?.schedule ? 'kv backup schedule --on' : 'kv help backup schedule');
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
