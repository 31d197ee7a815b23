import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { formatDuration } from '../../stdx/duration.js';
import type { GossipReport, GossipRow } from './measure-gossip.js';

/** A gossip goal and whether the measurement met it. */
export interface GossipGoal {
  readonly goal: string;
  readonly met: boolean;
}

/** The goals apply up to this loss rate. Higher rates are reported but not checked. */
const MAX_CHECKED_LOSS_PERCENT = 5;
/** Maximum rounds for an update to reach all nodes, by cluster size. */
const ROUNDS = [
  { nodes: 300, rounds: 6 },
  { nodes: 1_000, rounds: 7 },
  { nodes: 10_000, rounds: 9 },
] as const;
const MINUTE_MS = 60_000;
/** Required virtual time without a false death, by cluster size. */
const REQUIRED_DURATIONS = [
  { nodes: 100, lengthMs: 24 * 60 * MINUTE_MS },
  { nodes: 1_000, lengthMs: 60 * MINUTE_MS },
  { nodes: 10_000, lengthMs: 5 * MINUTE_MS },
] as const;

/**
 * Checks the goals against the worst result at up to 5% loss. Empty if no such rate was measured.
 */
export function gossipGoals(report: GossipReport): readonly GossipGoal[] {
  const { nodes, rows } = report;
  const checked = rows.filter((row) => row.lossPercent <= MAX_CHECKED_LOSS_PERCENT);
  if (checked.length === 0) return [];
  const all = (holds: (row: GossipRow) => boolean): boolean => checked.every(holds);
  const limit = ROUNDS.find((one) => nodes <= one.nodes);
  const rounds =
    limit === undefined
      ? []
      : [
          {
            goal: `an update reaches all nodes within ${limit.rounds} rounds`,
            met: all((row) => (row.rounds.at(-1) ?? Infinity) <= limit.rounds),
          },
        ];
  return [
    ...rounds,
    {
      goal: `no false death in ${durationText(report)}`,
      met: all((row) => row.deaths === 0),
    },
    {
      goal: `no message over ${GOSSIP_LIMITS.messageBytes / 1024} KiB`,
      met: all((row) => row.largestMessageBytes <= GOSSIP_LIMITS.messageBytes),
    },
  ];
}

/** Formats the run's duration, noting when it is shorter than the goal requires. */
function durationText({ nodes, lengthMs }: GossipReport): string {
  const counted = formatDuration(lengthMs);
  const stated = REQUIRED_DURATIONS.find((one) => nodes <= one.nodes)?.lengthMs ?? lengthMs;
  return lengthMs < stated ? `${counted} (the goal is ${formatDuration(stated)})` : counted;
}
