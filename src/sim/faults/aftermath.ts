import { endOf } from './fault-parts.js';
import type { SchedulePlan } from './schedule-plan.js';

/** The other faults of an `aftermath` schedule are at most this long, so that many of them end. */
export const BRIEF_MS = 8_000;
/** A `calls` entry makes the clients call for this long. */
export const CALLS_MS = 3_000;
/** An earlier call need not succeed, because the fault takes over a quarter of its timeout. */
const CALLS_LEAD_MS = 1_200;
/** Longer than it takes nodes and clients to count an outage as long. */
const LONG_MS = [40_000, 60_000] as const;
/** Time that a node needs to serve again after a crash. */
const START_MS = 2_000;

/** Stops or cuts off one or two nodes for a long time. Returns when that ends. */
export function addLongOutage(plan: SchedulePlan, atMs: number): number {
  const forMs = Math.min(plan.between(...LONG_MS), plan.endMs - atMs);
  const up = plan.chance.shuffle(plan.up(atMs).filter((one) => plan.free(`pause ${one}`, atMs)));
  const away = up.slice(0, plan.oneIn(4) ? 2 : 1);
  const rest = plan.nodes.filter((node) => !away.includes(node));
  if (away.length === 0 || rest.length === 0) return atMs + BRIEF_MS;
  if (plan.free('partition', atMs) && !plan.oneIn(3)) {
    const sides = plan.chance.shuffle([away, rest]);
    const direction = plan.oneIn(4) ? 'one-way' : 'both';
    plan.add(atMs, { kind: 'partition', sides, direction, forMs });
    plan.hold('partition', atMs + forMs);
    return atMs + forMs;
  }
  for (const node of away) {
    if (plan.oneIn(3)) plan.add(atMs, { kind: 'pause', machine: node, forMs });
    else plan.add(atMs, { kind: 'crash', node, forMs, underWay: 'lost' });
    plan.hold(`away ${node}`, atMs + forMs + START_MS);
  }
  return atMs + forMs;
}

/** Cuts the clients off from some nodes, so that they depend on the views of the others. */
export function cutClients(plan: SchedulePlan, atMs: number): void {
  if (plan.clients.length === 0) return;
  const nodes = plan.chance.shuffle(plan.nodes).slice(0, plan.between(1, plan.nodes.length));
  const forMs = plan.span(atMs, [500, BRIEF_MS]);
  plan.add(atMs, { kind: 'partition', sides: [plan.clients, nodes], direction: 'both', forMs });
}

/** Makes the clients call from just before the end of each fault until shortly after it. */
export function aimCalls(plan: SchedulePlan): void {
  let untilMs = 0;
  for (const endMs of plan
    .schedule()
    .map(endOf)
    .sort((a, b) => a - b)) {
    if (endMs <= untilMs) continue;
    const atMs = Math.max(untilMs, endMs - CALLS_LEAD_MS);
    plan.add(atMs, { kind: 'calls' });
    untilMs = atMs + CALLS_MS;
  }
}
