import { ClientCommand } from '../../cli/client-command.js';
import { JOB_ARG, serveJob } from '../../cli/job/job-verbs.js';

/** Shows one job. */
export default class JobShow extends ClientCommand {
  static override readonly summary = "show a job's progress and what it is waiting for";

  static override readonly description = `Serves plans, repairs, storage jobs, backups, rolling restarts, restores, cleanups and snapshots. In JSON, \`progress\` has the same fields for all of them.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> p-12',
    '<%= config.bin %> <%= command.id %> compact-n2 --json',
  ];

  static override readonly args = JOB_ARG;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobShow);
    await serveJob(this, flags, { verb: 'show', id: args.job });
  }
}
