import { ClientCommand } from '../../cli/client-command.js';
import { listJobs, renderJobRows, withRanges } from '../../cli/job/job-list.js';
import { endedText } from '../../cli/rebalance/plan-job.js';
import type { TopologyView } from '../../core/rebalance/topology-views.js';

/** Lists running jobs. */
export default class JobList extends ClientCommand {
  static override readonly summary = 'list all long work that has not finished';

  static override readonly description =
    'Lists plans (p-12), repairs (r-7c1e), storage jobs (compact-n2, flush-n2, verify-n2), backups (by their id), rolling restarts (restart-5e1c) and restores (restore-9f3a). The other `kv job` commands take these ids.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(JobList);
    const { topology: view, jobs, missing, warnings } = await this.withClient(flags, listJobs);
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { jobs: jobs.map(withRanges), ended: view.ended },
      warnings,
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
