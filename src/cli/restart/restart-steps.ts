import { stepKey } from '../../core/metadata/restart-lease.js';
import type { NodeView } from '../../core/views/node-views.js';
import { namesText } from '../../stdx/wording.js';

export const STEP_UNITS = ['node', 'host', 'rack'] as const;
export type StepUnit = (typeof STEP_UNITS)[number];

/** Groups the nodes that restart together. */
export function stepsOf(nodes: readonly NodeView[], by: StepUnit): readonly NodeView[][] {
  const steps = new Map<string, NodeView[]>();
  for (const node of nodes) {
    const key = stepKey(node, by);
    steps.set(key, [...(steps.get(key) ?? []), node]);
  }
  return [...steps.values()];
}

export function namesOf(nodes: readonly NodeView[]): readonly string[] {
  return nodes.map(({ name }) => name);
}

/** Names a step for display: `n1`, or `rack r1 (n1 n4)`. */
export function stepText(nodes: readonly NodeView[], by: StepUnit): string {
  const names = namesText(namesOf(nodes));
  return by === 'node' ? names : `${by} ${nodes[0]?.[by] ?? ''} (${names})`;
}
