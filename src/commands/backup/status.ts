import { latestJobs } from '../../cli/backup/backup-calls.js';
import { absenceWarnings, jobLines, scheduleLines } from '../../cli/backup/render-backup.js';
import { ClientCommand } from '../../cli/client-command.js';
import { missingWarnings } from '../../cli/envelope.js';
import { document } from '../../cli/render/lines.js';

/** Shows the running or latest backup. */
export default class BackupStatus extends ClientCommand {
  static override readonly summary = 'show the running or latest backup, and the schedule';

  static override readonly description =
    'A node remembers the backups that it drove until it restarts. `kv backup list` shows what a directory holds.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(BackupStatus);
    const { status, answers, missing } = await this.withClient(flags, latestJobs);
    const jobs = answers.flatMap((one) => one.job ?? []).sort((a, b) => a.upToMs - b.upToMs);
    const job = jobs.find(({ state }) => state === 'running') ?? jobs.at(-1);
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: { job, scheduled: status.backup },
      partial: missing,
      warnings: [
        ...missingWarnings(missing),
        ...absenceWarnings(job?.state === 'done' ? job.absent : []),
      ],
      text: (look) =>
        document([
          ...(job === undefined ? ['no backup is running'] : [...jobLines(job, look), '']),
          ...scheduleLines(status.backup, status.atMs, look),
        ]),
    });
  }
}
