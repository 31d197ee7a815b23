import { ClientCommand } from '../../cli/client-command.js';
import { JOB_ARG, pauseOrResume } from '../../cli/rebalance/job-actions.js';
import { withPlan } from '../../cli/rebalance/plan-workflow.js';

/** Resumes a plan. */
export default class JobResume extends ClientCommand {
  static override readonly summary = 'resume a paused plan';

  static override readonly description = 'The plan continues from where it was paused.';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> p-12'];

  static override readonly args = JOB_ARG;

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobResume);
    await withPlan(this, flags, (session) => pauseOrResume(session, args.job, 'resume'));
  }
}
