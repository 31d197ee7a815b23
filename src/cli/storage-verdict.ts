import { ERRORS } from '../core/errors.js';
import type { StorageJobView } from '../core/views/storage-views.js';
import { hex32 } from '../stdx/bytes.js';
import { formatDuration } from '../stdx/duration.js';
import type { NodeAnswers } from './each-node.js';
import { EXIT } from './exit-codes.js';

/** The exit code of work that failed on a node; undefined when it did on none. */
export function failedExit(jobs: readonly StorageJobView[]): number | undefined {
  return jobs.some(({ state }) => state === 'failed') ? ERRORS.KV_STORE_FAILED.exit : undefined;
}

/** The same for a verification, which also fails when something is not as it should be, or was not looked at. */
export function verdictExit({
  answers: jobs,
  missing,
}: Pick<NodeAnswers<StorageJobView>, 'answers' | 'missing'>): number | undefined {
  const isUnsound = jobs.some(
    ({ verdict }) => (verdict?.differing ?? 0) + (verdict?.unreadable ?? 0) > 0,
  );
  const isWhole = missing.length === 0 && jobs.every(isComplete);
  return failedExit(jobs) ?? (isUnsound ? EXIT.unsound : isWhole ? undefined : EXIT.unverified);
}

function isComplete({ state, verdict }: StorageJobView): boolean {
  return state === 'done' && (verdict?.unknown ?? 0) === 0;
}

/** What a verification has found, and what to do next; a line, and more when it is not well. */
export function verdictLines(job: StorageJobView): readonly string[] {
  const { node, state, reason, verdict, tookMs } = job;
  if (state !== 'done' || verdict === undefined)
    return [`${node} ${state}${reason === '' ? '' : `: ${reason}`}`];
  const { pages, differing, slots, unreadable, unknown } = verdict;
  const compared = `${pages} pages compared in ${formatDuration(tookMs)}`;
  const lines: string[] = [];
  if (differing > 0) {
    const named = slots.slice(0, 5).map((slot) => `0x${hex32(slot * 4096)}`);
    const more = differing > named.length ? ' ..' : '';
    lines.push(
      `${node} DIFFERS: the hashes of ${differing} slots are not those of their records (${named.join(' ')}${more}); ${compared}`,
      '  check the disk, restart, and verify the node again; replace it if it still differs',
    );
  }
  if (unreadable > 0)
    lines.push(
      `${node} cannot read records of ${unreadable} slots; ${compared}`,
      '  the scrub heals what it meets: verify the node again later',
    );
  if (unknown > 0)
    lines.push(`${node} has not computed ${unknown} pages yet: verify again when it has`);
  return lines.length > 0 ? lines : [`${node} whole: ${compared}`];
}
