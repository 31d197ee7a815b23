import { ERRORS } from '../../core/errors.js';
import type { StorageJobView } from '../../core/views/storage-views.js';
import { hex32 } from '../../stdx/bytes.js';
import { formatDuration } from '../../stdx/duration.js';
import { countOf } from '../../stdx/wording.js';
import type { NodeResponses } from '../each-node.js';
import { EXIT } from '../errors/exit-codes.js';

/** Returns the exit code if the job failed on any node, or stopped before its end. */
export function failedExit(jobs: readonly StorageJobView[]): number | undefined {
  if (jobs.some(({ state }) => state === 'failed')) return ERRORS.KV_STORE_FAILED.exit;
  return jobs.some(({ state }) => state === 'stopped') ? ERRORS.KV_UNAVAILABLE.exit : undefined;
}

/** Like `failedExit`, but also fails if verification found damage or was incomplete. */
export function verdictExit({
  responses: jobs,
  missing,
}: Pick<NodeResponses<StorageJobView>, 'responses' | 'missing'>): number | undefined {
  const hasDamage = jobs.some(isDamaged);
  const isWhole = missing.length === 0 && jobs.every(isComplete);
  const failed = jobs.filter(({ state }) => state === 'failed');
  return failedExit(failed) ?? (hasDamage ? EXIT.damaged : isWhole ? undefined : EXIT.unverified);
}

/** Whether verification was complete and found no damage. */
export function isIntact(job: StorageJobView): boolean {
  return isComplete(job) && !isDamaged(job);
}

function isDamaged({ verdict }: StorageJobView): boolean {
  return (verdict?.differing ?? 0) + (verdict?.unreadable ?? 0) > 0;
}

function isComplete({ state, verdict }: StorageJobView): boolean {
  return state === 'done' && (verdict?.unknown ?? 0) === 0;
}

/**
 * Formats a verification result: one line if the store is intact, or else the problems and next
 * steps.
 */
export function verdictLines(job: StorageJobView): readonly string[] {
  const { node, state, reason, verdict, tookMs } = job;
  if (state !== 'done' || verdict === undefined)
    return [`${node} ${state}${reason === '' ? '' : `: ${reason}`}`];
  const { pages, differing, slots, unreadable, unknown } = verdict;
  const compared = `${countOf(pages, 'page')} compared in ${formatDuration(tookMs)}`;
  const lines: string[] = [];
  if (differing > 0) {
    const named = slots.slice(0, 5).map((slot) => `0x${hex32(slot * 4096)}`);
    const more = differing > named.length ? ' ..' : '';
    lines.push(
      `${node} DIFFERS: hashes do not match the records in ${countOf(differing, 'slot')} (${named.join(' ')}${more}); ${compared}`,
      '  check the disk, restart, and verify the node again; replace it if it still differs',
    );
  }
  if (unreadable > 0)
    lines.push(
      `${node} cannot read records in ${countOf(unreadable, 'slot')}; ${compared}`,
      '  the scrub repairs corrupt records it finds: verify the node again later',
    );
  if (unknown > 0)
    lines.push(`${node} has not computed ${countOf(unknown, 'page')} yet: verify it again later`);
  return lines.length > 0 ? lines : [`${node} intact: ${compared}`];
}
