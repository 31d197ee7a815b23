import { followBackup, latestJobs } from '../../cli/backup/backup-calls.js';
import { jobLines } from '../../cli/backup/render-backup.js';
import { ClientCommand } from '../../cli/client-command.js';
import { missingWarnings } from '../../cli/envelope.js';
import { document } from '../../cli/render/lines.js';

/** Cancels the running backup. */
export default class BackupCancel extends ClientCommand {
  static override readonly summary = 'cancel the running backup';

  static override readonly description =
    'The nodes remove what it wrote. Earlier backups are not affected. A cancelled scheduled backup counts as failed and is retried.';

  static override readonly examples = ['<%= config.bin %> <%= command.id %>'];

  async run(): Promise<void> {
    const { flags } = await this.parse(BackupCancel);
    const { status, missing, job } = await this.withClient(flags, async (client, signal) => {
      const found = await latestJobs(client);
      const driver = found.answers.find((one) => one.job?.state === 'running');
      if (driver?.job === undefined) return { ...found, job: undefined };
      await driver.ask({ action: 'cancel', id: driver.job.id });
      return { ...found, job: await followBackup(driver.ask, driver.job, { signal }) };
    });
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: { job },
      partial: missing,
      warnings: missingWarnings(missing),
      text: (look) => {
        if (job === undefined) return 'no backup is running\n';
        return job.state === 'cancelled'
          ? `cancelled backup ${job.id}\n`
          : document(jobLines(job, look));
      },
    });
  }
}
