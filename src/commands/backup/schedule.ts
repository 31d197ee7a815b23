import { Flags } from '@oclif/core';
import { viewerBackupCaller } from '../../cli/backup/backup-calls.js';
import { nodeDirArg } from '../../cli/backup/backup-flags.js';
import { costLines, costWarnings, historyCost } from '../../cli/backup/history-cost.js';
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
import { backupsKept, type BackupSchedule as Schedule } from '../../core/backup/schedule.js';
import { badUsage } from '../../core/errors.js';
import { exactDuration } from '../../stdx/duration.js';
import { exactSize } from '../../stdx/size.js';

/** Shows or sets the backup schedule. */
export default class BackupSchedule extends ClientCommand {
  static override readonly summary = 'show or set the backup schedule and its retention';

  static override readonly description = `The schedule is a cluster setting, and each run is like \`kv backup create\`. A new schedule, or a new directory, starts a backup at once. Older scheduled backups are deleted only after a new one succeeds; manual backups are never deleted.

Whatever you leave out keeps its value, also after --off. A shorter --every needs --keep, because the same number of backups then covers less time.

--history guarantees that \`kv restore --at\` works for every moment of that time, up to the latest backup. Each node keeps what it has overwritten until a backup has it, and retention keeps as many backups as that needs. --dry-run estimates the cost. A node that runs short of space gives up its history first, and an alert names the gap.

Without arguments, prints the schedule.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> /mnt/nfs/kv --every 1d --at 02:30 --keep 14',
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --at 04:00',
    '<%= config.bin %> <%= command.id %> --history 24h --dry-run',
    '<%= config.bin %> <%= command.id %> --off',
  ];

  static override readonly args = {
    dir: nodeDirArg({ description: 'directory on each node, or s3://BUCKET/PREFIX' }),
  };

  static override readonly flags = {
    ...SCHEDULE_FLAGS,
    off: Flags.boolean({ summary: 'stop scheduled backups, and keep the existing ones' }),
    'dry-run': Flags.boolean({ summary: 'show the change and its cost, without making it' }),
    ...LOSS_FLAGS,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(BackupSchedule);
    const isSetting = setsSchedule(args.dir, flags);
    if (isSetting && flags.off) throw badUsage('--off takes no directory or other settings');
    const isChange = isSetting || flags.off;
    const dryRun = isChange && flags['dry-run'];
    const found = await this.withClient(flags, async (client) => {
      const status = await client.status();
      const send = await viewerBackupCaller(client, status);
      const shown = await send({ action: 'status' });
      const before = shown.scheduled?.schedule;
      const latest = before === undefined ? shown.latest : { schedule: before };
      const schedule = isSetting ? scheduleOf(args.dir, flags, latest) : undefined;
      if (schedule !== undefined && latest?.schedule !== undefined)
        await warnOfLosses(this, scheduleLosses(latest.schedule, schedule), flags);
      // `scheduleOf` has checked any new -n.
      const change = schedule && ({ action: 'schedule', schedule, withOtherData: true } as const);
      const result = isChange && !dryRun ? await send(change ?? { action: 'unschedule' }) : shown;
      return { status, before, schedule, latest, ...result };
    });
    const { status, before, schedule, scheduled, latest } = found;
    const after = dryRun ? schedule : scheduled?.schedule;
    const cost = historyCost(after, status.nodes);
    const previous = isChange ? { schedule: before ?? null } : undefined;
    const lines = isChange ? formerLines(before, after, dryRun) : [];
    const advice = isSetting ? ['kv backup status'] : [];
    if (scheduled === undefined)
      advice.push(latest?.schedule ? 'kv backup schedule --on' : 'kv help backup schedule');
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: dryRun ? { dryRun, schedule, previous, cost } : { scheduled, previous, cost },
      warnings: costWarnings(cost),
      text: (options) =>
        document([
          ...lines,
          ...(dryRun ? [] : scheduleLines(scheduled, Date.now(), options)),
          ...costLines(cost),
          ...(dryRun ? ['dry run: nothing was changed'] : adviceLines(advice, options)),
        ]),
    });
  }
}

function textsOf({ order, everyMs, offsetMs, keep, historyMs }: Schedule): SettingTexts {
  return {
    dir: order.dir,
    every: exactDuration(everyMs),
    at: new Date(offsetMs).toISOString().slice(11, 16),
    keep: String(keep),
    history: historyMs === undefined ? 'none' : exactDuration(historyMs),
    to: order.to ?? 'none',
    namespace: order.namespaces.join() || 'all',
    rate: exactSize(order.bytesPerSecond),
  };
}

function formerLines(
  before: Schedule | undefined,
  after: Schedule | undefined,
  dryRun: boolean,
): readonly string[] {
  const verb = dryRun ? 'would change' : 'changed';
  const listed = (schedule: Schedule): string =>
    `(${Object.entries(textsOf(schedule))
      .map((pair) => pair.join(' '))
      .join(', ')})`;
  if (before === undefined) {
    if (after === undefined) return [];
    return changeLines({ schedule: 'off' }, { schedule: dryRun ? listed(after) : 'on' }, { verb });
  }
  if (after !== undefined) return changeLines(textsOf(before), textsOf(after), { verb });
  return changeLines({ schedule: listed(before) }, { schedule: 'off' }, { verb });
}

/** Retention counts backups, so more frequent ones also push the old ones out. */
function scheduleLosses(before: Schedule, after: Schedule): readonly string[] {
  const { historyMs = 0 } = before;
  const shorter = `a shorter --history deletes the backups that only the former ${exactDuration(historyMs)} needed`;
  const ofHistory = (after.historyMs ?? 0) < historyMs ? [shorter] : [];
  if (after.keep >= before.keep && after.keep * after.everyMs >= before.keep * before.everyMs)
    return ofHistory;
  const count = backupsKept(after);
  const flagsOf = ({ everyMs, keep }: Schedule): string =>
    `--every ${exactDuration(everyMs)} --keep ${keep}`;
  return [
    `changing ${flagsOf(before)} to ${flagsOf(after)} deletes all scheduled backups but the newest ${count}, which will cover ${exactDuration(count * after.everyMs)}`,
    ...ofHistory,
  ];
}
