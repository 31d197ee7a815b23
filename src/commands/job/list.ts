import { ClientCommand } from '../../cli/client-command.js';
import {
  listJobs,
  renderJobRows,
  renderSnapshots,
  withRanges,
  type JobListing,
} from '../../cli/job/job-list.js';
import { isLoading, loadingJobs } from '../../cli/job/loading-nodes.js';
import type { RenderOptions } from '../../cli/output/render-options.js';
import { cleanText } from '../../cli/output/show-key.js';
import { endedText } from '../../cli/rebalance/plan-job.js';
import { expected, KvError } from '../../core/errors.js';
import { kindAndLine } from '../../wording/job-progress.js';
import { changesText } from '../../wording/plan-text.js';

/** Lists running jobs. */
export default class JobList extends ClientCommand {
  static override readonly summary = 'list all long work that has not finished';

  static override readonly description =
    'Lists plans (p-12), repairs (r-7c1e), storage jobs (compact-n2, flush-n2, verify-n2), backups (by their id), rolling restarts (restart-5e1c), restores (restore-9f3a), and the cleanups that free the space of unowned ranges (cleanup-n2) and dropped namespaces (drop-n2). A second table has the open snapshots, with their age and the space that they keep on all nodes. The other `kv job` commands take all these ids. Staged changes and plans that ended recently follow. Other ended jobs go to standard error. With -q, only the first table is printed, without the cleanups.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(JobList);
    const { listing, loading } = await this.withClient(flags, async (client) => {
      const found = await listJobs(client).catch(expected);
      const mayLoad =
        found instanceof KvError ? found.code === 'KV_NOT_READY' : found.jobs.some(isLoading);
      return {
        listing: found,
        loading: mayLoad ? await loadingJobs(client, this.endpoints()) : [],
      };
    });
    if (listing instanceof KvError) {
      if (loading.length === 0) throw listing;
      const result = {
        jobs: loading.map(withRanges),
        cleanups: [],
        snapshots: [],
        staged: [],
        ended: [],
        recent: [],
      };
      await this.print({ result, text: (options) => renderJobRows(loading, [], options) });
      return;
    }
    const { topology: view, cleanups, snapshots, recent, missing, warnings } = listing;
    const jobs = [...listing.jobs, ...loading];
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: {
        jobs: jobs.map(withRanges),
        cleanups,
        snapshots,
        staged: view.staged,
        ended: view.ended,
        recent,
      },
      warnings,
      partial: missing,
      text: (options) =>
        this.quiet
          ? renderJobRows(jobs, missing, options)
          : `${renderJobRows([...jobs, ...cleanups], missing, options)}${renderSnapshots(snapshots, options)}${planText(view, options)}`,
    });
    if (this.wantsJson) return;
    // These are notes, because scripts wait for an id to vanish from standard output.
    for (const line of endedLines(listing, this.renderOptions)) await this.note(cleanText(line));
  }
}

/** Number of ended plans, and of other ended jobs, to list unless the output is wide. */
const ENDED_SHOWN = 3;

function planText({ staged, ended }: JobListing['topology'], { wide }: RenderOptions): string {
  const lines = [
    ...(staged.length === 0 ? [] : [`staged: ${changesText(staged)}`]),
    ...(wide ? ended : ended.slice(-ENDED_SHOWN)).map((one) => `recent: ${endedText(one)}`),
  ];
  return lines.map((line) => `${cleanText(line)}\n`).join('');
}

function endedLines({ recent }: JobListing, { wide }: RenderOptions): readonly string[] {
  const max = wide ? Infinity : ENDED_SHOWN;
  return [
    ...recent.slice(0, max).map((one) => `recent: ${kindAndLine(one)}`),
    ...(recent.length > max ? [`and ${recent.length - max} more: -o wide shows all`] : []),
  ];
}
