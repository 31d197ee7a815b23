import { formatDuration } from '../stdx/duration.js';
import { namesText } from '../stdx/wording.js';
import type { RecoveryReport } from '../core/repair/repair-views.js';

/** Says why a node that accepted no loss compares its ranges. The text follows the node's name. */
export function comparingCause(isCopy: boolean | undefined): string {
  return isCopy === true
    ? 'started from a copy of its data directory'
    : 'dropped the torn or damaged last frame of its log';
}

/** How to make copies serve while the nodes that they wait for stay down. */
export const TRUST_COPY = 'if its original has not run since, restart each copy with --trust copy';

/** Says why a recovering replica refuses a request. */
export function unrecoveredText(isCopy: boolean | undefined): string {
  return isCopy === true
    ? `this node ${comparingCause(true)} and has not compared this range yet; start all nodes, or ${TRUST_COPY}`
    : 'this node lost data in this range and has not recovered it yet';
}

/** Describes a node's data loss and recovery progress. The text follows the node's name. */
export function recoveryText(report: RecoveryReport): string {
  const { forMs, ranges, back, droppedFrame, copied } = report;
  if (droppedFrame === true)
    return `${comparingCause(copied)} ${formatDuration(forMs)} ago, and has yet to compare ${ranges - back} of ${ranges} ranges`;
  return `lost part of its store (accepted ${formatDuration(forMs)} ago) and has recovered ${back} of ${ranges} ranges`;
}

/** Describes the ranges and namespaces that have no other replica. Empty if there are none. */
export function lostForGoodText({
  alone,
  aloneIn,
}: Pick<RecoveryReport, 'alone' | 'aloneIn'>): string {
  if (alone === 0) return '';
  const names = namesText(aloneIn, { max: 3, separator: ', ' });
  const have = alone === 1 ? 'range has' : 'ranges have';
  return `${alone} ${have} no other owner (namespace${aloneIn.length === 1 ? '' : 's'} ${names}): data lost there cannot be recovered`;
}
