const STEAL_MAX = 0.01;
const FLOOR_P99_MAX_MS = 10;

/** The state of the machine around a round. It omits kv's own result, which must never decide. */
export interface Conditions {
  /** The share of CPU time that the hypervisor withheld during the round. */
  readonly steal: number;
  /** That share in the floor's rounds. It replaces `steal` where kv's own work may cause steal. */
  readonly floorSteal?: number;
  /** The p99 of the floor's writes and reads, in its rounds before and after. */
  readonly floorP99Ms: readonly number[];
}

export function counts({ steal, floorSteal, floorP99Ms }: Conditions): boolean {
  return (floorSteal ?? steal) < STEAL_MAX && floorP99Ms.every((ms) => ms < FLOOR_P99_MAX_MS);
}

/** A result needs at least half of the rounds. */
export function hasResult(rounds: readonly Conditions[]): boolean {
  return rounds.filter(counts).length >= Math.max(1, rounds.length / 2);
}
