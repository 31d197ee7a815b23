import { jobOf } from '../core/topology/plan-job.js';
import type { HintAct } from './hint-act.js';
import type { JobAct } from './job-act.js';
import { clean } from './line.js';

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
