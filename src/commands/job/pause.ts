import { ClientCommand } from '../../cli/client-command.js';
import { JOB_ARG, pauseOrResume } from '../../cli/rebalance/job-actions.js';
import { withPlan } from '../../cli/rebalance/plan-workflow.js';

/** Pauses a plan. */
export default class JobPause extends ClientCommand {
  static override readonly summary = 'pause a plan; no data moves until you resume it';

  static override readonly description =
    'The plan stays at its current step, and the cluster keeps serving requests.';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> p-12'];

  static override readonly args = JOB_ARG;

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobPause);
    await withPlan(this, flags, (session) => pauseOrResume(session, args.job, 'pause'));
  }
}
