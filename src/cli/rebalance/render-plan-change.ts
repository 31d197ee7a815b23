import { healingText, type HealingView } from '../../core/rebalance/healing-view.js';
import { joinCommand } from '../../wording/plan-text.js';
import { replaceAdvice } from '../../wording/replace-advice.js';
import type { PlanReport } from '../../core/rebalance/plan-views.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { StatusView } from '../../core/views/status-views.js';
import { wrapText } from '../../host/text-width.js';
import { flow } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { planParts, waitingText } from './plan-text.js';

/** Returns the commands that follow from `planChangeLines`. */
export function planChangeCommands({ staged, plan, nodes }: StatusView): readonly string[] {
  const start = replaceAdvice(nodes, staged)?.command ?? joinCommand(staged);
  return [
    ...(staged.length > 0 ? [(plan ? undefined : start) ?? 'kv cluster plan'] : []),
    ...(plan === undefined ? [] : [`kv job watch ${jobOf(plan)}`]),
  ];
}

/** Renders status lines for staged and running ring changes, if any. */
export function planChangeLines(
  { staged, plan, nodes }: StatusView,
  { paint, width }: RenderOptions,
): readonly string[] {
  const reports = nodes.map(({ report }): PlanReport | undefined => report?.planReport);
  const lines: string[] = [];
  if (staged.length > 0) lines.push(...wrapText(waitingText(staged), width));
  if (plan !== undefined) {
    const [head = '', ...parts] = planParts(plan, reports);
    const text = parts.map((part, i) => (i === parts.length - 1 ? part : `${part},`));
    lines.push(...flow([`${head}:`, ...text], width, ' '));
  }
  return lines.map((line) => paint('warn', line));
}

/** Says when healing will act, or why it will not. */
export function healingLines(
  healing: HealingView | undefined,
  { width, paint }: RenderOptions,
): readonly string[] {
  if (healing === undefined) return [];
  return wrapText(cleanText(healingText(healing)), width).map((line) =>
    healing.state === 'idle' ? line : paint('warn', line),
  );
}
