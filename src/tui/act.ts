import { jobOf } from '../core/topology/topology-plan.js';
import type { HintsAction } from '../core/views/hint-views.js';
import { clean } from './line.js';

/** How it went, in one line. */
export interface ActEnd {
  readonly text: string;
  readonly bad: boolean;
}

/** What may be done from here with the hints for a node; to give them up takes the command line, which asks for the name. */
export interface HintAct {
  readonly of: 'hints';
  readonly action: Exclude<HintsAction, 'purge'>;
  /** Name of the node that missed writes, or its id when it is no member any more. */
  readonly target: string;
}

/** What may be done from here with what runs. */
export type JobAct = PlanAct | RepairAct;

export interface PlanAct {
  readonly of: 'plan';
  readonly action: 'pause' | 'resume' | 'cancel';
  readonly plan: number;
  /** What comes of it, in one line. */
  readonly told: string;
}

export interface RepairAct {
  readonly of: 'repair';
  readonly action: 'cancel';
  readonly job: string;
  /** Name of the node that drives it. */
  readonly node: string;
  readonly told: string;
}

/** What the reader may have done to the cluster, once it is agreed to. */
export type Act = HintAct | JobAct;

/** What the reader is asked before it happens. */
export type Question = Act | { readonly of: 'cluster' };

/** The command that does the same. */
export function commandLine(act: Question): string {
  switch (act.of) {
    case 'cluster':
      return 'kv dev down';
    case 'hints':
      return `kv hints ${act.action} ${clean(act.target)}`;
    case 'plan':
      return `kv job ${act.action} ${jobOf({ id: act.plan })}`;
    case 'repair':
      return `kv repair ${act.action} ${clean(act.job)}`;
  }
}

/** What comes of it, in one line; empty where the command says it. */
export function consequence(act: Question): string {
  if (act.of === 'cluster') return 'clients are connected, and this stops the cluster';
  return act.of === 'hints' ? '' : clean(act.told);
}
