import type { Mix } from './fault-mixes.js';
import type { SchedulePlan } from './schedule-plan.js';

/** One in this many faults of a heavy schedule targets tombstone purging. */
const ONE_IN = 5;
/** Time that a node needs to serve again after a crash. */
const START_MS = 2_000;

const MIXES: readonly Mix['add'][] = [
  crashedLong,
  isolatedLong,
  longSilence,
  lateMessages,
  clientBehind,
];

/**
 * Occasionally adds a fault that outlasts the grace period, in runs where that period is short.
 * Returns whether it added one.
 */
export function addForgettingFault(plan: SchedulePlan, atMs: number): boolean {
  if (plan.graceMs === Infinity || !plan.oneIn(ONE_IN)) return false;
  return plan.pick(MIXES)(plan, atMs);
}

/** Keeps one node down for longer than the grace period. */
function crashedLong(plan: SchedulePlan, atMs: number): boolean {
  const up = plan.up(atMs);
  const forMs = longSpan(plan, atMs);
  if (up.length === 0 || forMs === undefined) return false;
  const node = plan.pick(up);
  plan.add(atMs, { kind: 'crash', node, forMs, underWay: plan.pick(['lost', 'kept']) });
  plan.hold(`away ${node}`, atMs + forMs + START_MS);
  return true;
}

/**
 * Isolates one node from its peers for longer than the grace period. Clients can still reach it.
 */
function isolatedLong(plan: SchedulePlan, atMs: number): boolean {
  return cutLong(plan, atMs, 'both');
}

/** Drops one node's messages to its peers for longer than the grace period. */
function longSilence(plan: SchedulePlan, atMs: number): boolean {
  return cutLong(plan, atMs, 'one-way');
}

/** Delays the messages on one link for longer than the grace period. */
function lateMessages(plan: SchedulePlan, atMs: number): boolean {
  const forMs = longSpan(plan, atMs);
  const [from, to] = plan.chance.shuffle(plan.nodes);
  if (from === undefined || to === undefined || forMs === undefined) return false;
  plan.add(atMs, { kind: 'clog', links: [[from, to]], forMs });
  return true;
}

/** Sets a client's clock back by about the grace period. */
function clientBehind(plan: SchedulePlan, atMs: number): boolean {
  const right = plan.clients.filter((client) => plan.free(`clock ${client}`, atMs));
  if (right.length === 0) return false;
  const machine = plan.pick(right);
  const byMs = plan.graceMs + plan.between(-10_000, 20_000);
  const backMs = atMs + plan.span(atMs, [10_000, 60_000]);
  plan.add(atMs, { kind: 'clock-jump', machine, byMs: -byMs });
  plan.add(backMs, { kind: 'clock-jump', machine, byMs });
  plan.hold(`clock ${machine}`, backMs + 1);
  return true;
}

function cutLong(plan: SchedulePlan, atMs: number, direction: 'both' | 'one-way'): boolean {
  const forMs = longSpan(plan, atMs);
  if (plan.nodes.length < 2 || forMs === undefined || !plan.free('partition', atMs)) return false;
  const one = plan.pick(plan.nodes);
  const others = plan.nodes.filter((node) => node !== one);
  plan.add(atMs, { kind: 'partition', sides: [[one], others], direction, forMs });
  plan.hold('partition', atMs + forMs);
  return true;
}

/** A duration well above the grace period, or undefined if too little of the run remains. */
function longSpan(plan: SchedulePlan, atMs: number): number | undefined {
  const minMs = Math.round(plan.graceMs * 1.2);
  const maxMs = Math.min(plan.graceMs * 3, plan.endMs - atMs);
  return maxMs < minMs ? undefined : plan.between(minMs, maxMs);
}
