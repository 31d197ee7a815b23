import { planProgress } from '../../core/rebalance/plan-progress.js';
import { changesText, planParts, waitingText } from '../../wording/plan-text.js';
import type { StatusView } from '../../core/views/status-views.js';
import { clean, clip, joinFitting, lineWidth, span, type Line } from '../text/span.js';
import type { Theme } from '../terminal/theme.js';

/** Summarises the running plan or staged changes, if any. */
export function planLine(
  { plan, staged, nodes }: StatusView,
  width: number,
  { glyphs }: Theme,
): Line | undefined {
  if (plan === undefined) {
    if (staged.length === 0) return undefined;
    return clip([span(' '), span(clean(waitingText(staged)), 'warn')], width - 1, glyphs.cut);
  }
  const reports = nodes.map(({ report }) => report?.planReport);
  const [head = '', step = '', ...rest] = planParts(plan, reports).map(clean);
  // The wait reason may be long, so it comes last and is truncated. Other parts are dropped if they
  // do not fit.
  const share = planProgress(plan, reports).share === undefined ? '' : (rest[0] ?? '');
  const why = rest.slice(share === '' ? 0 : 1).join(', ');
  const parts: readonly Line[] = [
    [span(head, 'bold'), span(`: ${clean(changesText(plan.changes))}`)],
    [span(step, 'info')],
    [span(share)],
  ];
  const line = [span(' '), ...joinFitting(parts, width - 2)];
  const room = width - lineWidth(line) - 4;
  return why === '' || room < 14
    ? line
    : [...line, span('   '), ...clip([span(why, plan.paused ? 'warn' : 'dim')], room, glyphs.cut)];
}
