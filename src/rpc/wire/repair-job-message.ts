import { badUsage } from '../../core/errors.js';
import {
  REPAIR_JOB_STATES,
  type RepairResult,
  type RepairCall,
  type RepairJobView,
  type RepairScope,
} from '../../core/repair/repair-views.js';
import type {
  RepairRequest as RequestMessage,
  RepairResponse as ResponseMessage,
} from '../../generated/kv/v1/admin.js';
import { wordOf } from './words.js';

const stateOf = wordOf(...REPAIR_JOB_STATES);

/** Builds an admin `Repair` request. */
export function repairCallToMessage(call: RepairCall): RequestMessage {
  return 'scope' in call ? { action: call.action, ...call.scope } : call;
}

/** Parses an admin `Repair` request. @throws KvError KV_USAGE */
export function repairCallFromMessage(message: RequestMessage): RepairCall {
  const { action, job } = message;
  switch (action) {
    case 'plan':
    case 'start':
      return { action, scope: scopeOf(message) };
    case 'jobs':
      return { action, job };
    case 'cancel':
      if (job === undefined) throw badUsage('cancel requires the name of a repair job');
      return { action, job };
    default:
      throw badUsage(
        `unknown repair action ${JSON.stringify(action)}: use plan, start, jobs, cancel`,
      );
  }
}

/** Builds an admin `Repair` response. */
export function repairResultToMessage({ node, plan, jobs }: RepairResult): ResponseMessage {
  return {
    node,
    plan: plan && { ...plan, owners: [...plan.owners] },
    jobs: jobs.map((job) => ({ ...job, away: [...job.away] })),
  };
}

/** Parses an admin `Repair` response. @throws BadFrame for an unknown job state */
export function repairResultFromMessage({ node, plan, jobs }: ResponseMessage): RepairResult {
  return { node, plan, jobs: jobs.map(jobFromMessage) };
}

function jobFromMessage(job: ResponseMessage['jobs'][number]): RepairJobView {
  return { ...job, state: stateOf(job.state) };
}

function scopeOf({ node, range, key, namespace }: RequestMessage): RepairScope {
  return { node, range, key, namespace };
}
