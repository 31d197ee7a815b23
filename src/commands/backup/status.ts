import { findBackup } from '../../cli/backup/backup-calls.js';
import { absenceWarnings, jobLines, scheduleLines } from '../../cli/backup/render-backup.js';
import { ClientCommand } from '../../cli/client-command.js';
import { missingWarnings } from '../../cli/output/envelope.js';
import { document } from '../../cli/output/lines.js';
import { backupJob } from '../../wording/job-progress.js';

/** Shows the running or latest backup. */
export default class BackupStatus extends ClientCommand {
  static override readonly summary = 'show the running or latest backup, and the schedule';

  static override readonly description =
    'A running backup survives restarts. The driving node remembers how a backup ended until that node restarts. `kv backup list` shows what a directory holds.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(BackupStatus);
    const { status, found, missing } = await this.withClient(flags, (client, signal) =>
      findBackup(client, signal),
    );
    const job = found?.job;
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: { job, scheduled: status.backup, progress: job && backupJob(job) },
      partial: missing,
      warnings: [
        ...missingWarnings(missing),
        ...absenceWarnings(job?.state === 'done' ? job.absent : []),
      ],
      text: (options) =>
        document([
          ...(job === undefined ? ['no backup is running'] : [...jobLines(job, options), '']),
          ...scheduleLines(status.backup, status.atMs, options),
        ]),
    });
  }
}
