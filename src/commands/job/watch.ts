import { ClientCommand } from '../../cli/client-command.js';
import { EXIT } from '../../cli/errors/exit-codes.js';
import { JOB_ARG, serveJob } from '../../cli/job/job-verbs.js';

/** Watches a job until it finishes. */
export default class JobWatch extends ClientCommand {
  static override readonly summary = 'watch a job until it finishes';

  static override readonly description = `Prints progress to standard error, or with -o ndjson as one document per update to standard output. Exits with 0 if the job completes, 1 if it is cancelled, and 75 if it fails or stops. This also works for the last eight finished plans. Ctrl-C detaches and exits with 130.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> p-12',
    '<%= config.bin %> <%= command.id %> r-7c1e -o ndjson',
  ];

  static override readonly args = JOB_ARG;

  protected override readonly follows = true;
  protected override unreadExit = EXIT.unread;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobWatch);
    await serveJob(this, flags, { verb: 'watch', id: args.job });
  }
}
