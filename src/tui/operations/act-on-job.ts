import { jobOf } from '../../core/rebalance/topology-plan.js';
import { isActive } from '../../core/views/job-views.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { ActEnd, JobAct, NodeJobAct, PlanAct } from './act.js';
import { messageOf, withDeadline } from '../effects/deadline.js';
import type { SourceNode, TickSource } from '../source.js';

/** Allows time for a majority of the voters to accept a plan change. */
const ACT_MS = 10_000;
const LATE = 'no reply within 10 s: it may have succeeded';

type Source = Pick<TickSource, 'changePlan' | 'cancelJob'>;

/** The nodes that a command can be sent to. */
export interface CommandTargets {
  readonly nodes: readonly NodeView[];
  /** The viewed node. */
  readonly target: SourceNode | undefined;
}

const DONE: Readonly<Record<PlanAct['action'], string>> = {
  pause: 'paused: no data moves until you press z again',
  resume: 'resumed',
  cancel: 'cancelled: the ring is unchanged',
};

/** Sends a job command to one node and returns the outcome. Never rejects. */
export async function actOnJob(
  act: JobAct,
  source: Source,
  targets: CommandTargets,
): Promise<ActEnd> {
  try {
    return act.of === 'plan'
      ? await changePlan(act, source, targets)
      : await cancelJob(act, source, targets);
  } catch (error) {
    return { text: messageOf(error), bad: true };
  }
}

async function changePlan(
  { action, plan }: PlanAct,
  source: Source,
  { target }: CommandTargets,
): Promise<ActEnd> {
  await withDeadline(source.changePlan({ action, plan }, target), ACT_MS, LATE);
  return { text: `${jobOf({ id: plan })} ${DONE[action]}`, bad: false };
}

async function cancelJob(
  { job, kind, node }: NodeJobAct,
  source: Source,
  { nodes }: CommandTargets,
): Promise<ActEnd> {
  // No node drives a snapshot, so any can end it.
  const driver = nodes.find(({ name, report }) => (kind === 'snapshot' ? report : name === node));
  if (driver === undefined)
    return { text: `${node}, which runs ${job}, is no longer a member`, bad: true };
  const after = await withDeadline(source.cancelJob({ job, kind }, driver), ACT_MS, LATE);
  if (kind === 'snapshot') return { text: `${job} ended: its space is freed`, bad: false };
  if (after === undefined) return { text: `${node} no longer has a record of ${job}`, bad: true };
  if (after.state === 'cancelled')
    return { text: `${job} cancelled: completed work is kept`, bad: false };
  if (isActive(after)) return { text: `${job} is stopping`, bad: false };
  return { text: `${job} has already ended (${after.state})`, bad: true };
}
