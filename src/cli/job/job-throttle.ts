import type { KvClient } from '../../client/client.js';
import { expected, KvError } from '../../core/errors.js';
import { BUDGET, type WorkClass } from '../../core/pace-limits.js';
import { isActive, isCleanup, type JobView } from '../../core/views/job-views.js';
import type { ThrottledWork } from '../../core/views/node-views.js';
import { yieldText } from '../../wording/repair-text.js';
import { cleanText } from '../output/show-key.js';

type Throttle = ThrottledWork & { readonly node: string };

/** A repair reports its slowest owner itself. */
const WORK_OF: Partial<Record<JobView['kind'], WorkClass>> = {
  plan: 'streaming',
  backup: 'backup',
  restore: 'restore',
  compact: 'compaction',
  verify: 'upkeep',
  cleanup: 'cleanup',
  drop: 'cleanup',
};

/** Finds the node that gives a job the lowest share of its time. */
export async function throttleOf(
  client: Pick<KvClient, 'status'>,
  job: JobView,
): Promise<Throttle | undefined> {
  const work = job.step === 'collecting' ? 'compaction' : WORK_OF[job.kind];
  if (work === undefined || !isActive(job)) return undefined;
  // The job's progress is worth showing even if the cluster can give no status.
  const status = await client.status().catch(expected);
  const isLocal = job.kind === 'compact' || job.kind === 'verify' || isCleanup(job.kind);
  return (status instanceof KvError ? [] : status.nodes)
    .flatMap(({ name, report }) =>
      (report?.throttling?.rows ?? []).map((one) => ({ node: name, ...one })),
    )
    .filter((one) => one.work === work && (!isLocal || one.node === job.node))
    .filter(({ share }) => share < BUDGET.throttledBelow)
    .sort((a, b) => a.share - b.share)[0];
}

export function throttleLine(throttle: Throttle | undefined): string {
  if (throttle === undefined) return '';
  return `throttled: ${cleanText(throttle.node)} ${yieldText(throttle.clients, throttle.share)}\n`;
}
