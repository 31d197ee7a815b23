import { JOB_ARG, JobCommand } from '../../cli/rebalance/job-actions.js';

/** Resumes a plan. */
export default class JobResume extends JobCommand {
  static override readonly summary = 'resume a paused plan';

  static override readonly description = 'The plan continues from where it was paused.';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> p-12'];

  static override readonly args = JOB_ARG;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobResume);
    await this.withClient(flags, (client) => this.turn(client, args.job, 'resume'));
  }
}
