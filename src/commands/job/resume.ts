import { ClientCommand } from '../../cli/client-command.js';
import { JOB_ARG, serveJob } from '../../cli/job/job-verbs.js';

/** Resumes a job. */
export default class JobResume extends ClientCommand {
  static override readonly summary = 'resume a paused plan';

  static override readonly description = `The plan continues from where it was paused. To continue a rolling restart or a restore, run its command again.`;

  static override readonly examples = ['<%= config.bin %> <%= command.id %> p-12'];

  static override readonly args = JOB_ARG;

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobResume);
    await serveJob(this, flags, { verb: 'resume', id: args.job });
  }
}
