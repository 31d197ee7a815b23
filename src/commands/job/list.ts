import { ClientCommand } from '../../cli/client-command.js';
import { listJobs, renderJobRows, withRanges, type JobListing } from '../../cli/job/job-list.js';
import type { RenderOptions } from '../../cli/output/render-options.js';
import { cleanText } from '../../cli/output/show-key.js';
import { endedText } from '../../cli/rebalance/plan-job.js';
import { kindAndLine } from '../../wording/job-progress.js';
import { changesText } from '../../wording/plan-text.js';

/** Lists running jobs. */
export default class JobList extends ClientCommand {
  static override readonly summary = 'list all long work that has not finished';

  static override readonly description =
    'Lists plans (p-12), repairs (r-7c1e), storage jobs (compact-n2, flush-n2, verify-n2), backups (by their id), rolling restarts (restart-5e1c) and restores (restore-9f3a). The other `kv job` commands take these ids. Staged changes and jobs that ended recently follow the table.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(JobList);
    const listing = await this.withClient(flags, listJobs);
    const { topology: view, jobs, recent, missing, warnings } = listing;
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { jobs: jobs.map(withRanges), staged: view.staged, ended: view.ended, recent },
      warnings,
      partial: missing,
      text: (options) => `${renderJobRows(jobs, missing, options)}${idleText(listing, options)}`,
    });
  }
}

/** Number of ended plans, and of other ended jobs, to list unless the output is wide. */
const ENDED_SHOWN = 3;

function idleText(
  { topology: { staged, ended }, recent }: JobListing,
  { wide }: RenderOptions,
): string {
  const max = wide ? Infinity : ENDED_SHOWN;
  const lines = [
    ...(staged.length === 0 ? [] : [`staged: ${changesText(staged)}`]),
    ...ended.slice(-max).map((one) => `recent: ${endedText(one)}`),
    ...recent.slice(0, max).map((one) => `recent: ${kindAndLine(one)}`),
    ...(recent.length > max ? [`and ${recent.length - max} more: -o wide shows all`] : []),
  ];
  return lines.map((line) => `${cleanText(line)}\n`).join('');
}
