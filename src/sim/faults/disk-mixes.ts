import type { SchedulePlan } from './schedule-plan.js';

/** Minimum gap between data faults, so that the node is back and read repair is running. */
const HEAL_MS = 20_000;
/** The gap after corrupting a record, which only a read of its key repairs. */
const ROT_HEAL_MS = 60_000;
/** Minimum age of a rollback image, so that the node has reported later progress to its peers. */
const MIN_AGE_MS = 20_000;
/**
 * Quiet period around an impostor's start, in which no fault stops, partitions or slows its peers.
 */
const WITNESS_MS = 10_000;
const START_MS = 2_000;
/** A disk that would be slower than this hangs instead. */
const HANG_FROM_MS = 1_500;

/** Slows one disk, sometimes so much that the node appears dead, or hangs it. */
export function slowDisk(plan: SchedulePlan, atMs: number): boolean {
  const quick = plan.up(atMs).filter((node) => plan.free(`slow ${node}`, atMs));
  if (quick.length === 0) return false;
  const node = plan.pick(quick);
  const stepMs = plan.oneIn(5) ? plan.between(500, 2_500) : plan.between(2, 200);
  const forMs = plan.span(atMs, [3_000, 30_000]);
  plan.add(
    atMs,
    stepMs > HANG_FROM_MS
      ? { kind: 'disk-hang', node, forMs }
      : { kind: 'disk-slow', node, stepMs, forMs },
  );
  plan.hold(`slow ${node}`, atMs + forMs);
  return true;
}

/** Fails writes on one disk. The node stops serving and later restarts with a working disk. */
export function failDisk(plan: SchedulePlan, atMs: number): boolean {
  const damaged = damage(plan, { atMs, lengthMs: [3_000, 25_000] });
  if (damaged === undefined) return false;
  plan.add(atMs, { kind: 'disk-fail', ...damaged, how: plan.pick(['write', 'sync']) });
  return true;
}

/** Nearly fills one disk for a while, so that its node rejects writes. */
export function fillDisk(plan: SchedulePlan, atMs: number): boolean {
  const damaged = damage(plan, { atMs, lengthMs: [3_000, 25_000] });
  if (damaged === undefined) return false;
  plan.add(atMs, { kind: 'disk-full', ...damaged });
  return true;
}

/** Flips a bit in a record, always on the same node within a run. */
export function rotRecord(plan: SchedulePlan, atMs: number): boolean {
  const node = plan.corruptedNode;
  if (!plan.free('damage', atMs) || !plan.up(atMs).includes(node)) return false;
  plan.add(atMs, { kind: 'rot', node });
  plan.hold('damage', atMs + ROT_HEAL_MS);
  return true;
}

/** Destroys the store or the last frame of the node whose records may be corrupted. */
export function loseData(plan: SchedulePlan, atMs: number): boolean {
  const node = plan.corruptedNode;
  if (plan.nodes.length < 2) return false;
  if (!plan.free('damage', atMs) || !plan.up(atMs).includes(node)) return false;
  const forMs = plan.span(atMs, [500, 10_000]);
  plan.add(atMs, { kind: plan.pick(['lose-store', 'rot-tail']), node, forMs });
  plan.hold('damage', atMs + forMs + ROT_HEAL_MS);
  plan.hold(`away ${node}`, atMs + forMs + START_MS);
  return true;
}

/** Starts a node from a stale disk image once the cluster is stable enough to detect it. */
export function rollBack(plan: SchedulePlan, atMs: number): boolean {
  // Include images that predate deletes which have since been purged.
  const maxMs = plan.graceMs < Infinity ? 3 * plan.graceMs : 0;
  const ageMs = plan.between(MIN_AGE_MS, Math.max(maxMs, 2 * MIN_AGE_MS));
  const faultMs = Math.max(atMs, plan.disturbedUntilMs() + WITNESS_MS);
  const damaged = damage(plan, { atMs: faultMs, lengthMs: [3_000, 20_000], upForMs: ageMs });
  if (damaged === undefined) return false;
  plan.add(faultMs, { kind: 'rollback', ...damaged, ageMs });
  plan.keepQuietUntil(faultMs + WITNESS_MS);
  return true;
}

/**
 * Has a stale image refused, and then leaves it alone with a node that was down since before the
 * image was taken, and so cannot recognise it.
 */
export function rollBackUnwitnessed(plan: SchedulePlan, atMs: number): boolean {
  const downMs = Math.max(atMs, plan.disturbedUntilMs() + WITNESS_MS);
  const faultMs = downMs + START_MS + MIN_AGE_MS;
  const aloneMs = faultMs + WITNESS_MS + START_MS;
  const endMs = aloneMs + WITNESS_MS;
  if (plan.nodes.length < 3 || endMs > plan.endMs || !plan.free('damage', downMs)) return false;
  const node = plan.pick(plan.nodes);
  const others = plan.nodes.filter((one) => one !== node);
  const absent = plan.pick(others);
  plan.add(faultMs, { kind: 'rollback', node, ageMs: MIN_AGE_MS, forMs: endMs - faultMs });
  for (const other of others) {
    const [fromMs, toMs] = other === absent ? [downMs, aloneMs] : [aloneMs - START_MS, endMs];
    plan.add(fromMs, { kind: 'crash', node: other, forMs: toMs - fromMs, underWay: 'lost' });
  }
  for (const one of plan.nodes) plan.hold(`away ${one}`, endMs + START_MS);
  plan.hold('damage', endMs + HEAL_MS);
  plan.keepQuietUntil(endMs);
  return true;
}

/** Runs a clone next to a node once the cluster is stable enough to tell them apart. */
export function cloneNode(plan: SchedulePlan, atMs: number): boolean {
  const faultMs = Math.max(atMs, plan.disturbedUntilMs() + WITNESS_MS);
  const damaged = damage(plan, { atMs: faultMs, lengthMs: [3_000, 20_000], upForMs: WITNESS_MS });
  if (damaged === undefined) return false;
  plan.add(faultMs, { kind: 'clone', ...damaged });
  plan.keepQuietUntil(faultMs + WITNESS_MS);
  return true;
}

/** Picks the node and duration of a data fault, or returns undefined if none is allowed now. */
function damage(
  plan: SchedulePlan,
  {
    atMs,
    lengthMs,
    upForMs = 0,
  }: {
    readonly atMs: number;
    readonly lengthMs: readonly [number, number];
    readonly upForMs?: number;
  },
): { readonly node: string; readonly forMs: number } | undefined {
  const up = plan.up(atMs, upForMs);
  const begun = atMs - upForMs >= 0;
  if (!begun || up.length === 0 || atMs >= plan.endMs || !plan.free('damage', atMs))
    return undefined;
  const node = plan.pick(up);
  const forMs = plan.span(atMs, lengthMs);
  plan.hold('damage', atMs + forMs + HEAL_MS);
  plan.hold(`away ${node}`, atMs + forMs + START_MS);
  return { node, forMs };
}
