import { confirmYes } from '../../cli/confirm.js';
import { JOB_ARG, JobCommand } from '../../cli/job-command.js';
import { endedOfJob, planOfJob } from '../../cli/plan-job.js';
import { changesText } from '../../cli/render/plan-words.js';
import { NO_INPUT_FLAG, YES_FLAG } from '../../cli/topology-flags.js';
import type { KvClient } from '../../client/client.js';
import type { PlanView } from '../../core/views/topology-views.js';

/** Takes a plan back. */
export default class JobCancel extends JobCommand {
  static override readonly summary = 'take a plan back: the ring stays as it was';

  static override readonly description = `Whoever was to leave stays. Whoever was to join has to be started anew, with an empty directory: it may hold records by now that are old when it comes back.
Once all data is moved (step read-new) a plan cannot be cancelled any more: it ends within seconds.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> p-12',
    '<%= config.bin %> <%= command.id %> p-12 --yes',
  ];

  static override readonly args = JOB_ARG;

  static override readonly flags = { ...NO_INPUT_FLAG, ...YES_FLAG };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobCancel);
    await this.withClient(flags, async (client) => {
      const shown = await this.#toCancel(client, args.job);
      if (shown === undefined) return;
      await confirmYes({
        what: `Cancel ${args.job} (${changesText(shown.changes)})`,
        given: flags.yes,
        interactive: this.interactive(flags),
      });
      // It may have ended before that was answered.
      const plan = await this.#toCancel(client, args.job);
      if (plan === undefined) return;
      const asked = await this.describe(client);
      const view = await this.change(asked, { action: 'cancel', plan: plan.id });
      const { cluster, viewedFrom, epoch } = view;
      const ended = { job: args.job, changes: plan.changes, cluster, viewedFrom, epoch };
      await this.printEnd({ ...ended, end: 'cancelled' }, 0);
    });
  }

  /** The plan of that name; undefined when it was cancelled already, which is printed: whoever asks again has what was asked for. @throws KvError KV_USAGE */
  async #toCancel(client: KvClient, job: string): Promise<PlanView | undefined> {
    const view = await client.askAny((node, ms) => node.topology(ms));
    if (endedOfJob(view, job)?.end !== 'cancelled') return planOfJob(view, job);
    await this.printedEnded(view, job, false);
    return undefined;
  }
}
