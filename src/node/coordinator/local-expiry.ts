import type { RecordDigest } from '../../core/messages.js';
import { effectiveView } from '../../core/version/expiry.js';
import type { OperationContext } from './operation-context.js';
import type { ReadAttempt } from './read-attempt.js';

/**
 * Whether a record that only the local replica returned has expired by the local clock. This
 * matters while the node may not publish its time, so that time is not sent to peers.
 */
export function isExpiredHere(
  { hlc, router }: Pick<OperationContext, 'hlc' | 'router'>,
  { plan, quorum }: Pick<ReadAttempt, 'plan' | 'quorum'>,
  digest: RecordDigest,
): boolean {
  if (effectiveView(digest, { ms: hlc.ownMs(), logical: 0 }) === 'found') return false;
  return plan.replicas.every(
    ({ nodeId }, i) => nodeId === router.ownId || quorum.answerOf(i) === undefined,
  );
}
