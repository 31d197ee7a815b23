import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { HintsAction } from '../../core/views/hint-views.js';
import type { NodeJobId } from '../source.js';
import { clean } from '../text/span.js';

/** The one-line outcome of an operation. */
export interface ActEnd {
  readonly text: string;
  readonly bad: boolean;
}

/**
 * An operation on the hints for a node. Purging requires the CLI, which asks for the name as
 * confirmation.
 */
export interface HintAct {
  readonly of: 'hints';
  readonly action: Exclude<HintsAction, 'purge'>;
  /** Name of the node that missed writes, or its id if it is no longer a member. */
  readonly target: string;
}

/** An operation on a running job. */
export type JobAct = PlanAct | NodeJobAct;

export interface PlanAct {
  readonly of: 'plan';
  readonly action: 'pause' | 'resume' | 'cancel';
  readonly plan: number;
  /** A one-line description of the effect. */
  readonly summary: string;
}

export interface NodeJobAct extends NodeJobId {
  readonly of: 'job';
  /** Name of the node that drives the job that is cancelled. */
  readonly node: string;
  readonly summary: string;
}

/** A cluster operation that runs after the user confirms it. */
export type Act = HintAct | JobAct;

/** An operation awaiting confirmation. */
export type PendingAction = Act | { readonly of: 'cluster' };

/** Returns the equivalent CLI command. */
export function commandLine(act: PendingAction): string {
  switch (act.of) {
    case 'cluster':
      return 'kv dev down';
    case 'hints':
      return `kv hints ${act.action} ${clean(act.target)}`;
    case 'plan':
      return `kv job ${act.action} ${jobOf({ id: act.plan })}`;
    case 'job':
      return `kv job cancel ${clean(act.job)}`;
  }
}

/** Describes the effect in one line. Empty if the command is self-explanatory. */
export function consequence(act: PendingAction): string {
  if (act.of === 'cluster') return 'clients are connected, and this stops the cluster';
  return act.of === 'hints' ? '' : clean(act.summary);
}
