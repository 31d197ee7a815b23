import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlanView } from '../../core/rebalance/topology-views.js';
import type { RepairJobView } from '../../core/repair/repair-views.js';
import type { Command } from '../state/actions.js';
import { requestConfirmation, refuse } from './confirmation.js';
import type { JobRow } from '../state/job-rows.js';

const NOT_STARTED = 'not started: commit or discard it from the command line';

/** Prompts to pause or resume a job, or explains why that is not possible. */
export function confirmPause({ of }: JobRow): Command {
  if (of.kind === 'staged') return refuse(NOT_STARTED);
  if (of.kind === 'recorded') return refuse(`press Ctrl-C in the command that runs ${of.job.job}`);
  if (of.kind === 'repair')
    return refuse(hasEnded(of.job) ?? 'repairs cannot be paused: C cancels');
  const { id, paused } = of.plan;
  return requestConfirmation({
    of: 'plan',
    action: paused ? 'resume' : 'pause',
    plan: id,
    summary: paused
      ? 'continues where it paused'
      : 'no data moves until you resume; reads and writes continue',
  });
}

/** Prompts to cancel a job, or explains why that is not possible. */
export function confirmCancel({ of }: JobRow): Command {
  switch (of.kind) {
    case 'staged':
      return refuse(NOT_STARTED);
    case 'recorded':
      return refuse(`stop its command, then cancel job ${of.job.job} from a shell`);
    case 'plan':
      return cancelPlan(of.plan);
    case 'repair':
      return cancelRepair(of.job);
  }
}

function cancelPlan(plan: PlanView): Command {
  if (plan.isFinal === true) return refuse(`${jobOf(plan)} has forgotten nodes: it must finish`);
  if (plan.step === 'read-new')
    return refuse(`all data has moved: ${jobOf(plan)} finishes in seconds`);
  const joiners = plan.changes.filter(({ kind }) => kind === 'join' || kind === 'replace');
  const names = joiners.map(({ node }) => node).join(' ');
  const again = names === '' ? '' : `; restart ${names} with an empty directory`;
  return requestConfirmation({
    of: 'plan',
    action: 'cancel',
    plan: plan.id,
    summary: `the ring is unchanged${again}`,
  });
}

function cancelRepair(job: RepairJobView): Command {
  const ended = hasEnded(job);
  if (ended !== undefined) return refuse(ended);
  const { id, node } = job;
  return requestConfirmation({
    of: 'repair',
    action: 'cancel',
    job: id,
    node,
    summary: 'completed work is kept',
  });
}

function hasEnded({ id, state }: RepairJobView): string | undefined {
  return state === 'running' ? undefined : `${id} has ended (${state})`;
}
