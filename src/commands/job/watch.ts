import { ClientCommand } from '../../cli/client-command.js';
import { EXIT } from '../../cli/errors/exit-codes.js';
import { JOB_ARG, printedEnded } from '../../cli/rebalance/job-actions.js';
import { interruptedOfJob, planOfJob } from '../../cli/rebalance/plan-job.js';
import { watchPlan, withPlan } from '../../cli/rebalance/plan-workflow.js';

/** Watches a plan until it finishes. */
export default class JobWatch extends ClientCommand {
  protected override readonly follows = true;
  protected override unreadExit = EXIT.unread;

  static override readonly summary = 'watch a plan until it finishes';

  static override readonly description =
    'Prints progress to standard error, or with -o ndjson as one document per update to standard output. Exits with 0 if the plan completes and 1 if it is cancelled. This also works for the last eight finished plans. Ctrl-C detaches and exits with 130.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> p-12',
    '<%= config.bin %> <%= command.id %> p-12 -o ndjson',
  ];

  static override readonly args = JOB_ARG;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobWatch);
    await withPlan(this, flags, async (session) => {
      const view = await session.client.askAny((node, ms) => node.topology(ms));
      if (await printedEnded(this, view, { job: args.job, exits: true })) return;
      const plan = interruptedOfJob(view, args.job) ?? planOfJob(view, args.job);
      await watchPlan(session, plan);
    });
  }
}
