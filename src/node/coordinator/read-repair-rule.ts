import type { RecordDigest } from '../../core/messages.js';
import type { ReadAnswer } from './read-quorum.js';
import { sameDigest } from './record-digest.js';
import type { Requirement } from './requirement.js';
import { planWriteBack, type WriteBackPlan } from './write-back-plan.js';

/** The mismatched replies of a read, and the winner. */
export interface Disagreement {
  readonly requirement: Requirement;
  /** Indexed by plan position; undefined for a replica that did not reply. */
  readonly answers: readonly (ReadAnswer | undefined)[];
  readonly winner: RecordDigest;
}

/** Plans read repair: the winner goes to every replica that returned something else. */
export function planReadRepair({ requirement, answers, winner }: Disagreement): WriteBackPlan {
  const holdings = answers.map((answer) => {
    if (answer === undefined) return 'unknown';
    return sameDigest(answer.digest, winner) ? 'has' : 'lacks';
  });
  return planWriteBack(requirement, holdings);
}
