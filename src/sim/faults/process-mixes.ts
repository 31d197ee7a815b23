import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { LIMITS } from '../../core/limits.js';
import type { SchedulePlan } from './schedule-plan.js';

/**
 * Time that a node needs to serve again after a crash. Only faults that target start-up hit it
 * sooner.
 */
const START_MS = 2_000;
const SPLIT_PERIOD_MS = 100;

/** Crashes one node and starts it again later. */
export function crashOne(plan: SchedulePlan, atMs: number): boolean {
  const up = plan.up(atMs);
  if (up.length === 0) return false;
  crash(plan, { node: plan.pick(up), atMs, lengthMs: [300, 30_000] });
  return true;
}

/** Crashes one node, then up to three more times during start-up. */
export function crashDuringStart(plan: SchedulePlan, atMs: number): boolean {
  const up = plan.up(atMs);
  if (up.length === 0) return false;
  const node = plan.pick(up);
  let nextMs = atMs;
  for (let left = plan.between(2, 4); left > 0 && nextMs < plan.endMs; left--) {
    const backMs = crash(plan, { node, atMs: nextMs, lengthMs: [500, 6_000] });
    nextMs = backMs + plan.between(0, 1_500);
  }
  return true;
}

/** Crashes two or more nodes at nearly the same time, each for a different duration. */
export function crashSeveral(plan: SchedulePlan, atMs: number): boolean {
  const up = plan.up(atMs);
  if (up.length < 2) return false;
  const apartMs = plan.pick([0, 0, 50, 2_000]);
  for (const node of plan.chance.shuffle(up).slice(0, plan.between(2, up.length))) {
    crash(plan, { node, atMs: plan.soon(atMs, apartMs), lengthMs: [500, 20_000] });
  }
  return true;
}

/** Crashes all nodes simultaneously. */
export function crashAll(plan: SchedulePlan, atMs: number): boolean {
  const up = plan.up(atMs);
  if (up.length < plan.nodes.length) return false;
  for (const node of up) crash(plan, { node, atMs, lengthMs: [1_000, 10_000] });
  return true;
}

/** Restarts one node gracefully. */
export function restartOne(plan: SchedulePlan, atMs: number): boolean {
  const up = plan.up(atMs);
  const leftMs = plan.endMs - atMs - LIMITS.drainMs;
  if (up.length === 0 || leftMs <= 0) return false;
  const node = plan.pick(up);
  const forMs = Math.min(plan.between(200, 15_000), leftMs);
  plan.add(atMs, { kind: 'restart', node, forMs });
  plan.hold(`away ${node}`, atMs + LIMITS.drainMs + forMs + START_MS);
  return true;
}

/** Pauses a node long enough for its peers to declare it down. */
export function pauseLong(plan: SchedulePlan, atMs: number): boolean {
  return pause(plan, {
    among: plan.up(atMs),
    atMs,
    lengthMs: [GOSSIP_LIMITS.downAfterMs + 500, 20_000],
  });
}

/** Pauses a node briefly, like a long garbage collection, or many times, like a starved process. */
export function pauseShort(plan: SchedulePlan, atMs: number): boolean {
  return pause(plan, { among: plan.up(atMs), atMs, lengthMs: [100, 3_000], maySplit: true });
}

/** Pauses a client, so that its deadlines pass while responses queue up. */
export function pauseClient(plan: SchedulePlan, atMs: number): boolean {
  return pause(plan, { among: plan.clients, atMs, lengthMs: [500, 10_000] });
}

function pause(
  plan: SchedulePlan,
  {
    among,
    atMs,
    lengthMs,
    maySplit = false,
  }: {
    readonly among: readonly string[];
    readonly atMs: number;
    readonly lengthMs: readonly [number, number];
    readonly maySplit?: boolean;
  },
): boolean {
  const awake = among.filter((machine) => plan.free(`pause ${machine}`, atMs));
  if (awake.length === 0) return false;
  const machine = plan.pick(awake);
  const forMs = plan.span(atMs, lengthMs);
  // Split pauses last 2 to 60 ms, around the delays after which requests are hedged.
  const pauses = maySplit && forMs % 2 === 0 ? Math.floor(forMs / SPLIT_PERIOD_MS) : 0;
  if (pauses === 0) plan.add(atMs, { kind: 'pause', machine, forMs });
  for (let i = 0; i < pauses; i++)
    plan.add(atMs + i * SPLIT_PERIOD_MS, { kind: 'pause', machine, forMs: 2 + (forMs % 60) });
  plan.hold(`pause ${machine}`, atMs + forMs);
  return true;
}

/** Returns the time at which the node starts again. */
function crash(
  plan: SchedulePlan,
  {
    node,
    atMs,
    lengthMs,
  }: { readonly node: string; readonly atMs: number; readonly lengthMs: readonly [number, number] },
): number {
  const forMs = plan.span(atMs, lengthMs);
  plan.add(atMs, { kind: 'crash', node, forMs, underWay: plan.pick(['lost', 'kept']) });
  plan.hold(`away ${node}`, atMs + forMs + START_MS);
  return atMs + forMs;
}
