import { JOB_ARG, JobCommand } from '../../cli/rebalance/job-actions.js';

/** Pauses a plan. */
export default class JobPause extends JobCommand {
  static override readonly summary = 'pause a plan; no data moves until you resume it';

  static override readonly description =
    'The plan stays at its current step, and the cluster keeps serving requests.';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> p-12'];

  static override readonly args = JOB_ARG;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobPause);
    await this.withClient(flags, (client) => this.turn(client, args.job, 'pause'));
  }
}
