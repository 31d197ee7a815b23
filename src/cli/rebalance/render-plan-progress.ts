import { planWaits as waitsOf } from '../../wording/plan-text.js';
import type { PlanNodeView, PlanView, TopologyView } from '../../core/rebalance/topology-views.js';
import { clipText } from '../../host/text-width.js';
import { document } from '../output/lines.js';
import { renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { nodeColumns, planHead } from './render-plan.js';

type RunningPlan = TopologyView & { readonly plan: PlanView };

/**
 * Renders a live frame of a running plan: its progress, a row per streaming node, and what it is
 * waiting for.
 */
export function planFrame({ plan, preview }: RunningPlan, options: RenderOptions): string {
  const nodes = (preview?.nodes ?? []).filter((node) => isBusy(node, plan));
  return document([
    ...planHead(plan, preview, options),
    ...(nodes.length === 0
      ? []
      : renderLongTable(
          {
            columns: nodeColumns(plan),
            rank: ({ gainsBytes, report }) => gainsBytes - (report?.movedBytes ?? 0),
            first: 'the most left to receive',
          },
          nodes,
          options,
        )),
    ...planWaits({ plan, preview }).map((text) => clipText(text, options.width)),
  ]);
}

function isBusy({ gains, report }: PlanNodeView, { id }: PlanView): boolean {
  return gains > 0 || (report?.plan === id && report.ranges > 0);
}

/** Returns the reasons a plan is waiting, as reported by its driver or else by the nodes. */
export function planWaits({
  plan,
  preview,
}: Pick<RunningPlan, 'plan' | 'preview'>): readonly string[] {
  return waitsOf(plan, preview?.nodes ?? []).map(cleanText);
}
