import type { PlanReport } from '../../core/views/plan-views.js';
import * as words from '../../core/views/plan-words.js';
import type { PlannedChangeView, PlanView } from '../../core/views/topology-views.js';
import { cleanText } from '../show-key.js';
import { wrapText } from '../text-width.js';
import { document } from './lines.js';

/** All that changes, in one line: `n4 joins, n2 leaves`. */
export function changesText(changes: readonly PlannedChangeView[]): string {
  return cleanText(words.changesText(changes));
}

/** What waits to change the ring: `n4 waits to join`. */
export function waitingText(changes: readonly PlannedChangeView[]): string {
  return cleanText(words.waitingText(changes));
}

/** What was taken back, and what becomes of nodes that waited to join: they have left no trace, so that their directories will do again. */
export function discardedText(changes: readonly PlannedChangeView[], width: number): string {
  const joiners = changes.filter(({ kind }) => kind === 'join' || kind === 'replace');
  const names = cleanText(joiners.map(({ node }) => node).join(' '));
  const again =
    joiners.length === 1
      ? `${names} ends; to try again, start it with --join (the same directory will do)`
      : `${names} end; to try again, start them with --join (the same directories will do)`;
  const lines = joiners.length === 0 ? [] : wrapText(again, width - 2);
  return document([`Discarded: ${changesText(changes)}.`, ...lines.map((line) => `  ${line}`)]);
}

/** Where a plan is, in parts of one sentence: `plan p-12`, `write-both`, `62% of ranges`, `waits for n4`. */
export function planParts(
  plan: PlanView,
  reports: readonly (PlanReport | undefined)[],
): readonly string[] {
  return words.planParts(plan, reports).map(cleanText);
}
