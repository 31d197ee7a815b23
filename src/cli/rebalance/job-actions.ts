import { Args } from '@oclif/core';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { TopologyView } from '../../core/rebalance/topology-views.js';
import type { Printer } from '../base-command.js';
import { EXIT } from '../errors/exit-codes.js';
import { adviceLines, document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { endedOfJob, endedText, planOfJob } from './plan-job.js';
import { changeTopology, topologyResult, type PlanSession } from './plan-workflow.js';

/** The job to act on. */
export const JOB_ARG = {
  job: Args.string({
    description: 'plan id, as shown by kv job list',
    ignoreStdin: true,
    required: true,
  }),
};

/**
 * Prints the outcome of the named plan if it has finished. With `exits`, the exit code reflects
 * the outcome.
 */
export async function printedEnded(
  printer: Printer,
  view: TopologyView,
  { job, exits = false }: { readonly job: string; readonly exits?: boolean },
): Promise<boolean> {
  const ended = endedOfJob(view, job);
  if (ended === undefined) return false;
  const { end, epoch } = ended;
  const changes = ended.changes.map((text) => ({ text }));
  await printer.print({
    cluster: view.cluster,
    viewedFrom: view.viewedFrom,
    result: { job, end, epoch, changes },
    exit: exits && end === 'cancelled' ? EXIT.cancelled : undefined,
    text: () => `${endedText(ended)}\n`,
  });
  return true;
}

/** Pauses or resumes the named plan and prints the result. */
export async function pauseOrResume(
  session: PlanSession,
  job: string,
  action: 'pause' | 'resume',
): Promise<void> {
  const { client, printer } = session;
  const plan = planOfJob(await client.askAny((node, ms) => node.topology(ms)), job);
  const view = await changeTopology(session, { action, plan: plan.id });
  await printer.print({
    cluster: view.cluster,
    viewedFrom: view.viewedFrom,
    result: topologyResult(view),
    text: (options) => (printer.quiet ? '' : pauseText(jobOf(plan), action, options)),
  });
}

function pauseText(job: string, action: 'pause' | 'resume', options: RenderOptions): string {
  const [text, next] =
    action === 'pause'
      ? [`Paused ${job}: no data moves until you resume it. Reads and writes continue.`, 'resume']
      : [`Resumed ${job}.`, 'watch'];
  return document([text, ...adviceLines([`kv job ${next} ${job}`], options)]);
}
