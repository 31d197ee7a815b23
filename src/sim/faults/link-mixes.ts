import type { Mix } from './fault-mixes.js';
import type { FaultOf } from './fault-parts.js';
import { dcOf } from './machine-list.js';
import type { SchedulePlan } from './schedule-plan.js';

/** With several data centres, one in this many faults targets the links between them. */
const ONE_IN = 3;
/** The fault-free time before a quiet cut, after which every local operation must succeed. */
const QUIET_MS = 12_000;

type Cut = Pick<FaultOf<'partition'>, 'sides' | 'direction'>;

const MIXES: readonly Mix['add'][] = [
  cutLink,
  flapLink,
  quietly(cutLink),
  quietly(flapLink),
  cutForwarder,
];

/** Occasionally adds a fault between data centres. Returns whether it added one. */
export function addLinkFault(plan: SchedulePlan, atMs: number): boolean {
  if (plan.dcs.length === 1 || !plan.oneIn(ONE_IN) || !plan.free('link', atMs)) return false;
  return plan.pick(MIXES)(plan, atMs);
}

/** Cuts a link, sometimes for longer than a short grace period. */
function cutLink(plan: SchedulePlan, atMs: number): boolean {
  const maxMs = plan.graceMs < Infinity && plan.oneIn(3) ? 2 * plan.graceMs : 30_000;
  add(plan, atMs, { forMs: plan.span(atMs, [2_000, maxMs]), ...drawCut(plan) });
  return true;
}

/** Cuts and restores a link faster than the failure detector can settle. */
function flapLink(plan: SchedulePlan, atMs: number): boolean {
  const cut = drawCut(plan);
  let nextMs = atMs;
  for (let left = plan.between(3, 8); left > 0 && nextMs < plan.endMs; left--) {
    const forMs = plan.span(nextMs, [100, 6_000]);
    add(plan, nextMs, { forMs, ...cut });
    nextMs += forMs + plan.between(100, 4_000);
  }
  return true;
}

/** Makes a mix the only new fault, so that it finds the data centres healthy. */
function quietly(mix: Mix['add']): Mix['add'] {
  return (plan, atMs) => {
    const faultMs = Math.max(atMs, plan.disturbedUntilMs() + QUIET_MS);
    if (faultMs >= plan.endMs || !mix(plan, faultMs)) return false;
    plan.keepQuietUntil(plan.disturbedUntilMs());
    return true;
  };
}

/**
 * Cuts one node off either from the other data centres or from its neighbours, so that it cannot
 * pass on what crosses the link.
 */
function cutForwarder(plan: SchedulePlan, atMs: number): boolean {
  const node = plan.pick(plan.nodes);
  const own = dcOf(node, plan.dcs.length);
  const neighbours = plan.nodes.filter((one) => one !== node && dcOf(one, plan.dcs.length) === own);
  const others = plan.oneIn(2) ? neighbours : plan.dcs.filter((dc) => dc !== own);
  if (others.length === 0) return false;
  const sides = plan.chance.shuffle([[node], others]);
  const direction = plan.oneIn(2) ? 'one-way' : 'both';
  add(plan, atMs, { sides, direction, forMs: plan.span(atMs, [2_000, 20_000]) });
  return true;
}

/** Separates one data centre from the rest, or two that the third still reaches, or all of them. */
function drawCut(plan: SchedulePlan): Cut {
  const each = plan.chance.shuffle(plan.dcs).map((dc) => [dc]);
  const [first = [], ...rest] = each;
  const pair = plan.chance.shuffle([first, plan.oneIn(3) ? plan.pick(rest) : rest.flat()]);
  if (plan.oneIn(3)) return { sides: pair, direction: 'one-way' };
  return { sides: plan.oneIn(4) ? each : pair, direction: 'both' };
}

function add(plan: SchedulePlan, atMs: number, cut: Omit<FaultOf<'partition'>, 'kind'>): void {
  plan.add(atMs, { kind: 'partition', ...cut });
  plan.hold('link', atMs + cut.forMs);
}
