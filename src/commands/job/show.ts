import { JOB_ARG, JobCommand } from '../../cli/rebalance/job-actions.js';
import { interruptedOfJob, planOfJob } from '../../cli/rebalance/plan-job.js';
import { renderPlan } from '../../cli/rebalance/render-plan.js';
import { topologyResult } from '../../cli/rebalance/plan-workflow.js';

/** Shows one plan. */
export default class JobShow extends JobCommand {
  protected override readonly writes = false;

  static override readonly summary = "show a plan's progress and what it is waiting for";

  static override readonly examples = ['<%= config.bin %> <%= command.id %> p-12'];

  static override readonly args = JOB_ARG;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobShow);
    const view = await this.withClient(flags, (client) =>
      client.askAny((node, ms) => node.topology(ms)),
    );
    if (await this.printedEnded(view, args.job, false)) return;
    // The view of the running plan names the one that it interrupted.
    if (interruptedOfJob(view, args.job) === undefined) planOfJob(view, args.job);
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: topologyResult(view),
      text: (options) => renderPlan(view, { checks: 'strict', next: [] }, options),
    });
  }
}
