import { ClientCommand } from '../../cli/client-command.js';
import { JOB_ARG, printedEnded } from '../../cli/rebalance/job-actions.js';
import { interruptedOfJob, planOfJob } from '../../cli/rebalance/plan-job.js';
import { topologyResult } from '../../cli/rebalance/plan-workflow.js';
import { renderPlan } from '../../cli/rebalance/render-plan.js';

/** Shows one plan. */
export default class JobShow extends ClientCommand {
  static override readonly summary = "show a plan's progress and what it is waiting for";

  static override readonly examples = ['<%= config.bin %> <%= command.id %> p-12'];

  static override readonly args = JOB_ARG;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobShow);
    const view = await this.withClient(flags, (client) =>
      client.askAny((node, ms) => node.topology(ms)),
    );
    if (await printedEnded(this, view, args)) return;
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
