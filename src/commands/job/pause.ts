import { ClientCommand } from '../../cli/client-command.js';
import { JOB_ARG, serveJob } from '../../cli/job/job-verbs.js';

/** Pauses a job. */
export default class JobPause extends ClientCommand {
  static override readonly summary = 'pause a plan; no data moves until you resume it';

  static override readonly description = `The plan stays at its current step, and the cluster keeps serving requests. Other kinds of job cannot pause: the command exits with 2, and says what to do instead.`;

  static override readonly examples = ['<%= config.bin %> <%= command.id %> p-12'];

  static override readonly args = JOB_ARG;

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobPause);
    await serveJob(this, flags, { verb: 'pause', id: args.job });
  }
}
