import type { SchedulePlan } from './schedule-plan.js';

/**
 * Largest clock step that a node must keep serving through. The skew stays below the 10 s bound
 * even with another node's step and the 4 s by which timestamps may run ahead after a crash.
 */
const NODE_STEP_MS = 4_000;
const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;
/** Within the skew bound, and more than most TTLs of the workloads. */
const CLIENT_STEP_MS = 5_000;
/** Exceeds the skew bound, so these writes must be rejected. */
const CLIENT_FAR_MS = 30_000;
const DRIFT_PPM = 500;

/** Skews a node's clock temporarily, within the tolerated bound. */
export function nodeClockOff(plan: SchedulePlan, atMs: number): boolean {
  return step(plan, { among: plan.nodes, atMs, byMs: eitherDirection(plan, [50, NODE_STEP_MS]) });
}

/** Sets a node's clock an hour ahead, at most once per run. The node must stop coordinating. */
export function nodeClockHourAhead(plan: SchedulePlan, atMs: number): boolean {
  if (!plan.free('hour', atMs)) return false;
  if (!step(plan, { among: plan.nodes, atMs, byMs: HOUR_MS })) return false;
  plan.hold('hour', plan.endMs);
  return true;
}

/** Sets all or most nodes' clocks an hour or a year wrong, and later right, each within seconds. */
export function clusterClocksOff(plan: SchedulePlan, atMs: number): void {
  const byMs = plan.pick([HOUR_MS, YEAR_MS]) * (plan.oneIn(3) ? -1 : 1);
  const spreadMs = plan.pick([0, 3_000]);
  const backMs = atMs + plan.span(atMs, [8_000, 40_000]) - spreadMs;
  if (backMs <= atMs + spreadMs) return;
  const { nodes, clients } = plan;
  const most = nodes.slice(0, (nodes.length >> 1) + 1);
  for (const machine of plan.pick([most, nodes, [...nodes, ...clients]])) {
    plan.add(atMs + plan.between(0, spreadMs), { kind: 'clock-jump', machine, byMs });
    plan.add(backMs + plan.between(0, spreadMs), { kind: 'clock-jump', machine, byMs: -byMs });
  }
}

/** Skews a client's clock by up to five seconds in either direction. */
export function clientClockOff(plan: SchedulePlan, atMs: number): boolean {
  return step(plan, {
    among: plan.clients,
    atMs,
    byMs: eitherDirection(plan, [20, CLIENT_STEP_MS]),
  });
}

/** Skews a client's clock by more than the cluster accepts. */
export function clientClockFarOff(plan: SchedulePlan, atMs: number): boolean {
  return step(plan, {
    among: plan.clients,
    atMs,
    byMs: eitherDirection(plan, [CLIENT_FAR_MS, CLIENT_FAR_MS]),
  });
}

/** Makes the clocks of a node or client run fast or slow for a while. */
export function clockDrifts(plan: SchedulePlan, atMs: number): boolean {
  const machines = [...plan.nodes, ...plan.clients];
  const steady = machines.filter((machine) => plan.free(`drift ${machine}`, atMs));
  if (steady.length === 0) return false;
  const machine = plan.pick(steady);
  const endMs = atMs + plan.span(atMs, [30_000, 300_000]);
  const partsPerMillion = eitherDirection(plan, [50, DRIFT_PPM]);
  plan.add(atMs, { kind: 'clock-drift', machine, partsPerMillion });
  plan.add(endMs, { kind: 'clock-drift', machine, partsPerMillion: 0 });
  plan.hold(`drift ${machine}`, endMs + 1);
  return true;
}

/** Steps a clock and later steps it back. Steps on one machine never overlap. */
function step(
  plan: SchedulePlan,
  {
    among,
    atMs,
    byMs,
  }: { readonly among: readonly string[]; readonly atMs: number; readonly byMs: number },
): boolean {
  const right = among.filter((machine) => plan.free(`clock ${machine}`, atMs));
  if (right.length === 0) return false;
  const machine = plan.pick(right);
  const backMs = atMs + plan.span(atMs, [3_000, 60_000]);
  plan.add(atMs, { kind: 'clock-jump', machine, byMs });
  plan.add(backMs, { kind: 'clock-jump', machine, byMs: -byMs });
  plan.hold(`clock ${machine}`, backMs + 1);
  return true;
}

function eitherDirection(
  plan: SchedulePlan,
  [min, max]: readonly [smallest: number, largest: number],
): number {
  const size = plan.between(min, max);
  return plan.oneIn(2) ? size : -size;
}
