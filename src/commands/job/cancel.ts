import { ClientCommand } from '../../cli/client-command.js';
import { JOB_ARG, printedEnded } from '../../cli/rebalance/job-actions.js';
import { endedOfJob, interruptedOfJob, planOfJob } from '../../cli/rebalance/plan-job.js';
import { changesText } from '../../cli/rebalance/plan-text.js';
import { askYes, changeTopology, printEnd } from '../../cli/rebalance/plan-workflow.js';
import { NO_INPUT_FLAG, YES_FLAG } from '../../cli/rebalance/topology-flags.js';
import type { KvClient } from '../../client/client.js';
import type { PlanSummary, PlanView } from '../../core/rebalance/topology-views.js';

/** Cancels a plan. */
export default class JobCancel extends ClientCommand {
  static override readonly summary = 'cancel a plan and leave the ring unchanged';

  static override readonly description = `Leaving nodes stay in the cluster. Joining nodes must start again with an empty directory, because the records they have received may be stale by then.

You can cancel an interrupted plan too. If you cancel the plan that interrupted it, it resumes.

You cannot cancel a plan after all its data has moved (step read-new). It then finishes within seconds.

A plan that forgets nodes can be cancelled only in step prepare, because later writes depend on its new owners. If it waits for another dead node, forget that one too with \`kv node remove --forget\`.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> p-12',
    '<%= config.bin %> <%= command.id %> p-12 --yes',
  ];

  static override readonly args = JOB_ARG;

  static override readonly flags = { ...NO_INPUT_FLAG, ...YES_FLAG };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobCancel);
    await this.withClient(flags, async (client) => {
      const shown = await this.#toCancel(client, args.job);
      if (shown === undefined) return;
      // Do not ask for a confirmation that would then be refused.
      if (shown.isFinal === true)
        await changeTopology({ client }, { action: 'cancel', plan: shown.id }, { dryRun: true });
      await askYes(this, `Cancel ${args.job} (${changesText(shown.changes)})`, flags);
      // The plan may have finished during the prompt.
      const plan = await this.#toCancel(client, args.job);
      if (plan === undefined) return;
      const view = await changeTopology({ client }, { action: 'cancel', plan: plan.id });
      const { cluster, viewedFrom, epoch } = view;
      const ended = { job: args.job, changes: plan.changes, cluster, viewedFrom, epoch };
      await printEnd(this, { ...ended, end: 'cancelled' }, 0);
    });
  }

  /**
   * Returns the named plan. If it is already cancelled, prints that and returns undefined, so
   * cancelling is idempotent.
   * @throws KvError KV_USAGE
   */
  async #toCancel(
    client: KvClient,
    job: string,
  ): Promise<(PlanSummary & Pick<PlanView, 'isFinal'>) | undefined> {
    const view = await client.askAny((node, ms) => node.topology(ms));
    if (endedOfJob(view, job)?.end !== 'cancelled')
      return interruptedOfJob(view, job) ?? planOfJob(view, job);
    await printedEnded(this, view, { job });
    return undefined;
  }
}
