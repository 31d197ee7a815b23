import * as words from '../../wording/plan-text.js';
import type { PlanReport } from '../../core/rebalance/plan-views.js';
import type { PlannedChangeView, PlanView } from '../../core/rebalance/topology-views.js';
import { wrapText } from '../../host/text-width.js';
import { document } from '../output/lines.js';
import { cleanText } from '../output/show-key.js';

/** Formats changes as one line: `n4 joins, n2 leaves`. */
export function changesText(changes: readonly PlannedChangeView[]): string {
  return cleanText(words.changesText(changes));
}

/** Describes the staged ring changes. */
export function waitingText(changes: readonly PlannedChangeView[]): string {
  return cleanText(words.waitingText(changes));
}

/**
 * Lists discarded changes. Nodes that were waiting to join exit and leave no state, so their
 * directories can be reused.
 */
export function discardedText(changes: readonly PlannedChangeView[], width: number): string {
  const joiners = changes.filter(({ kind }) => kind === 'join' || kind === 'replace');
  const names = cleanText(joiners.map(({ node }) => node).join(' '));
  const again =
    joiners.length === 1
      ? `${names} will exit; to retry, start it with --join (you can reuse its directory)`
      : `${names} will exit; to retry, start them with --join (directories are reusable)`;
  const lines = joiners.length === 0 ? [] : wrapText(again, width - 2);
  return document([`Discarded: ${changesText(changes)}.`, ...lines.map((line) => `  ${line}`)]);
}

/** Describes a plan's progress in parts, such as `plan p-12`, `write-both`, `62% done`. */
export function planParts(
  plan: PlanView,
  reports: readonly (PlanReport | undefined)[],
): readonly string[] {
  return words.planParts(plan, reports).map(cleanText);
}
