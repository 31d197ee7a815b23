import { findBackup, followBackup } from '../../cli/backup/backup-calls.js';
import { jobLines, keptLines } from '../../cli/backup/render-backup.js';
import { ClientCommand } from '../../cli/client-command.js';
import { missingWarnings } from '../../cli/output/envelope.js';
import { document } from '../../cli/output/lines.js';
import { backupJob } from '../../wording/job-progress.js';

/** Cancels the running backup. */
export default class BackupCancel extends ClientCommand {
  /** An older form of `kv job cancel`. */
  static override readonly hidden = true;

  static override readonly summary = 'cancel the running backup';

  static override readonly description =
    'The nodes remove its links, and keep its copies for the next backup; `kv backup delete` removes them. Earlier backups are not affected. A cancelled scheduled backup counts as failed and is retried.';

  static override readonly examples = ['<%= config.bin %> <%= command.id %>'];

  async run(): Promise<void> {
    const { flags } = await this.parse(BackupCancel);
    const { status, missing, job } = await this.withClient(flags, async (client, signal) => {
      const { found, ...nodes } = await findBackup(client, signal);
      if (found?.job.state !== 'running') return { ...nodes, job: undefined };
      const watch = { command: this, flags, client, signal };
      const started = { status: nodes.status, job: found.job };
      return { ...nodes, job: await followBackup(watch, started, { action: 'cancel' }) };
    });
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: { job, progress: job && backupJob(job) },
      partial: missing,
      warnings: missingWarnings(missing),
      text: (options) => {
        if (job === undefined) return 'no backup is running\n';
        return job.state === 'cancelled'
          ? document([`cancelled backup ${job.id}`, ...keptLines(job)])
          : document(jobLines(job, options));
      },
    });
  }
}
