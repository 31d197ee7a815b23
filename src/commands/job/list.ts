import { ClientCommand } from '../../cli/client-command.js';
import { missingWarnings } from '../../cli/output/envelope.js';
import { endedText } from '../../cli/rebalance/plan-job.js';
import { jobRows, renderJobRows } from '../../cli/rebalance/render-plan-jobs.js';
import { repairsOfAll } from '../../cli/repair/repairs-of-all.js';
import type { TopologyView } from '../../core/rebalance/topology-views.js';

/** Lists running jobs. */
export default class JobList extends ClientCommand {
  static override readonly summary = 'list running plans and repairs';

  static override readonly description =
    'A plan (p-..) changes the ring and belongs to the cluster. A repair (r-..) belongs to the node that drives it. Manage repairs with `kv repair status`, `watch` and `cancel`.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(JobList);
    const { view, repairs } = await this.withClient(flags, async (client) => ({
      view: await client.askAny((node, ms) => node.topology(ms)),
      repairs: await repairsOfAll(client, undefined),
    }));
    const { found, missing } = repairs;
    const jobs = jobRows(
      view,
      found.map(({ job }) => job),
    );
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { jobs, ended: view.ended },
      warnings: missingWarnings(missing),
      partial: missing,
      text: (options) => `${renderJobRows(jobs, missing, options)}${endedLines(view)}`,
    });
  }
}

/** Number of finished plans to list below the running jobs. */
const ENDED_SHOWN = 3;

function endedLines({ ended }: Pick<TopologyView, 'ended'>): string {
  const lines = ended.slice(-ENDED_SHOWN).map((one) => `recent: ${endedText(one)}\n`);
  return lines.join('');
}
