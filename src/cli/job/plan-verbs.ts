import type { KvClient } from '../../client/client.js';
import { summaryOf } from '../../core/rebalance/describe-plan.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlanSummary, PlanView, TopologyView } from '../../core/rebalance/topology-views.js';
import type { JobView } from '../../core/views/job-views.js';
import { assert } from '../../stdx/assert.js';
import { idlePlanJob, jobLine } from '../../wording/job-progress.js';
import type { Printer } from '../base-command.js';
import type { ClientCommand } from '../client-command.js';
import { EXIT } from '../errors/exit-codes.js';
import { adviceLines, document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { endedOfJob, endedText, interruptedOfJob, planOfJob } from '../rebalance/plan-job.js';
import { changesText } from '../rebalance/plan-text.js';
import {
  askYes,
  changeTopology,
  printEnd,
  topologyResult,
  watchPlan,
  withPlan,
  type PlanSession,
} from '../rebalance/plan-workflow.js';
import { renderPlan } from '../rebalance/render-plan.js';
import type { JobFlags, JobVerb } from './found-job.js';
import { planJobs } from './job-list.js';
import { throttleLine, throttleOf } from './job-throttle.js';

/** Applies a verb of `kv job` to a plan, and prints the result. @throws KvError */
export async function servePlan(
  command: ClientCommand,
  flags: JobFlags,
  { verb, id }: { readonly verb: JobVerb; readonly id: string },
): Promise<void> {
  await withPlan(command, flags, (session) => {
    if (verb === 'cancel') return cancel(session, id, flags);
    if (verb === 'pause' || verb === 'resume') return pauseOrResume(session, id, verb);
    return showOrWatch(session, id, verb);
  });
}

function topologyOf(client: KvClient): Promise<TopologyView> {
  return client.askAny((node, ms) => node.topology(ms));
}

function progressIn(view: TopologyView, job: string): JobView | undefined {
  return planJobs(view).find((one) => one.job === job);
}

async function showOrWatch(session: PlanSession, job: string, verb: JobVerb): Promise<void> {
  const { client, printer } = session;
  const view = await topologyOf(client);
  if (await printedEnded(printer, view, { job, exits: verb === 'watch' })) return;
  // The view of the running plan names the one that it interrupted.
  const plan = interruptedOfJob(view, job) ?? planOfJob(view, job);
  if (verb === 'watch') {
    await watchPlan(session, plan);
    return;
  }
  const progress = progressIn(view, job);
  assert(progress !== undefined, 'the plan is running or interrupted');
  const throttle = await throttleOf(client, progress);
  await printer.print({
    cluster: view.cluster,
    viewedFrom: view.viewedFrom,
    result: { job, ...topologyResult(view), progress, throttle },
    text: (options) =>
      `${cleanText(jobLine(progress))}\n${throttleLine(throttle)}${renderPlan(view, { checks: 'strict', next: [] }, options)}`,
  });
}

async function cancel(session: PlanSession, job: string, flags: JobFlags): Promise<void> {
  const { printer } = session;
  const shown = await toCancel(session, job);
  if (shown === undefined) return;
  // Do not ask for a confirmation that would then be refused.
  if (shown.isFinal === true)
    await changeTopology(session, { action: 'cancel', plan: shown.id }, { dryRun: true });
  await askYes(printer, `Cancel ${job} (${changesText(shown.changes)})`, flags);
  // The plan may have finished during the prompt.
  const plan = await toCancel(session, job);
  if (plan === undefined) return;
  const { client } = session;
  const view = await changeTopology({ client }, { action: 'cancel', plan: plan.id });
  const { cluster, viewedFrom, epoch } = view;
  const ended = { job, changes: plan.changes, cluster, viewedFrom, epoch };
  await printEnd(printer, { ...ended, end: 'cancelled' }, 0);
}

/**
 * Returns the named plan. If it is already cancelled, prints that and returns undefined, so
 * cancelling is idempotent.
 * @throws KvError KV_USAGE
 */
async function toCancel(
  { client, printer }: PlanSession,
  job: string,
): Promise<(PlanSummary & Pick<PlanView, 'isFinal'>) | undefined> {
  const view = await topologyOf(client);
  if (endedOfJob(view, job)?.end !== 'cancelled')
    return interruptedOfJob(view, job) ?? planOfJob(view, job);
  await printedEnded(printer, view, { job });
  return undefined;
}

/**
 * Prints the outcome of the named plan if it has finished. With `exits`, the exit code reflects
 * the outcome.
 */
async function printedEnded(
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
    result: { job, end, epoch, changes, progress: idlePlanJob(job, end, summaryOf(ended.changes)) },
    exit: exits && end === 'cancelled' ? EXIT.cancelled : undefined,
    text: () => `${endedText(ended)}\n`,
  });
  return true;
}

/** Pauses or resumes the named plan and prints the result. */
async function pauseOrResume(
  session: PlanSession,
  job: string,
  action: 'pause' | 'resume',
): Promise<void> {
  const { client, printer } = session;
  const plan = planOfJob(await topologyOf(client), job);
  const view = await changeTopology(session, { action, plan: plan.id });
  await printer.print({
    cluster: view.cluster,
    viewedFrom: view.viewedFrom,
    result: { job, ...topologyResult(view), progress: progressIn(view, job) },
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
