import { Args } from '@oclif/core';
import type { KvClient } from '../../client/client.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type {
  PlanView,
  TopologyChange,
  TopologyView,
} from '../../core/rebalance/topology-views.js';
import { EXIT } from '../errors/exit-codes.js';
import { adviceLines, document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { endedOfJob, endedText, planOfJob } from './plan-job.js';
import { TopologyCommand, topologyResult } from './plan-workflow.js';

/** The job to act on. */
export const JOB_ARG = {
  job: Args.string({
    description: 'plan id, as shown by kv job list',
    ignoreStdin: true,
    required: true,
  }),
};

/** A command that acts on the running plan. */
export abstract class JobCommand extends TopologyCommand {
  /** Fetches the named plan. @throws KvError KV_USAGE if it is not running */
  protected async running(
    client: KvClient,
    job: string,
  ): Promise<{ readonly view: TopologyView; readonly plan: PlanView }> {
    const view = await client.askAny((node, ms) => node.topology(ms));
    return { view, plan: planOfJob(view, job) };
  }

  /**
   * Prints the outcome of the named plan if it has finished. With `exits`, the exit code reflects
   * the outcome.
   */
  protected async printedEnded(view: TopologyView, job: string, exits: boolean): Promise<boolean> {
    const ended = endedOfJob(view, job);
    if (ended === undefined) return false;
    const { end, epoch } = ended;
    const changes = ended.changes.map((text) => ({ text }));
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { job, end, epoch, changes },
      exit: exits && end === 'cancelled' ? EXIT.cancelled : undefined,
      text: () => `${endedText(ended)}\n`,
    });
    return true;
  }

  /** Pauses or resumes the named plan and prints the result. */
  protected async turn(
    client: KvClient,
    job: string,
    action: Extract<TopologyChange, { readonly plan: number }>['action'] & ('pause' | 'resume'),
  ): Promise<void> {
    const { plan } = await this.running(client, job);
    const view = await this.change(await this.describe(client), { action, plan: plan.id });
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: topologyResult(view),
      text: (options) => (this.quiet ? '' : pauseText(jobOf(plan), action, options)),
    });
  }
}

function pauseText(job: string, action: 'pause' | 'resume', options: RenderOptions): string {
  const [text, next] =
    action === 'pause'
      ? [`Paused ${job}: no data moves until you resume it. Reads and writes continue.`, 'resume']
      : [`Resumed ${job}.`, 'watch'];
  return document([text, ...adviceLines([`kv job ${next} ${job}`], options)]);
}
