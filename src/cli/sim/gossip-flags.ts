import { Flags } from '@oclif/core';
import { badUsage } from '../../core/errors.js';
import type { GossipEngine, GossipPlan } from './measure-gossip.js';
import { seedRange } from './sim-flags.js';
import { wholeWithin, within } from './within.js';

const NODES = [2, 10_000] as const;
/** Full membership instances need 2 to 3 KB of memory per pair of nodes. */
const WHOLE_NODES = [2, 1_000] as const;
/** Clusters up to this size run the full membership code by default. */
const WHOLE_BY_DEFAULT = 100;
const LOSS_PERCENT = [0, 90] as const;
const MAX_LOSSES = 8;
const MINUTES = [0.05, 7 * 24 * 60] as const;
const MINUTE_MS = 60_000;

export const GOSSIP_FLAGS = {
  nodes: Flags.string({
    char: 'n',
    summary: `cluster size, ${NODES[0]} to ${NODES[1]}`,
    default: String(WHOLE_BY_DEFAULT),
  }),
  loss: Flags.string({
    summary: 'message loss rates in percent, one row each',
    helpValue: 'PERCENT,..',
    default: '0,1,5,20',
  }),
  minutes: Flags.string({
    summary:
      'virtual minutes over which to count suspicions and deaths [default: 0.5 with --whole; otherwise 1 up to 300 nodes, 0.2 above]',
    exclusive: ['hours'],
  }),
  hours: Flags.string({ summary: 'like --minutes, in hours' }),
  whole: Flags.boolean({
    summary: `run the full membership code on every node (default up to ${WHOLE_BY_DEFAULT} nodes)`,
    exclusive: ['model'],
  }),
  model: Flags.boolean({ summary: 'run a compact numeric model of each node instead' }),
  seed: Flags.string({ summary: 'random seed', default: '1' }),
};

interface GivenFlags {
  readonly nodes: string;
  readonly loss: string;
  readonly minutes: string | undefined;
  readonly hours: string | undefined;
  readonly whole: boolean;
  readonly model: boolean;
  readonly seed: string;
}

/** Builds the measurement plan from the flags. @throws KvError KV_USAGE */
export function gossipPlan(flags: GivenFlags): GossipPlan {
  const nodes = wholeWithin('--nodes', flags.nodes, NODES);
  const whole = flags.whole || (!flags.model && nodes <= WHOLE_BY_DEFAULT);
  if (flags.whole) within('--nodes with --whole', nodes, WHOLE_NODES);
  const engine = whole ? 'whole' : 'model';
  return {
    nodes,
    losses: lossesOf(flags.loss),
    seed: seedRange(flags.seed, undefined)?.from ?? 1,
    engine,
    lengthMs: lengthOf(flags) ?? defaultLengthMs(nodes, engine),
  };
}

function lossesOf(text: string): readonly number[] {
  const words = text.split(',').map((word) => word.trim().replace(/%$/, ''));
  if (words.length > MAX_LOSSES) throw badUsage(`--loss takes at most ${MAX_LOSSES} values`);
  return words.map((word) => within('--loss', word, LOSS_PERCENT) / 100);
}

function lengthOf({ minutes, hours }: GivenFlags): number | undefined {
  if (hours !== undefined)
    return within('--hours', hours, [0.001, MINUTES[1] / 60]) * 60 * MINUTE_MS;
  if (minutes === undefined) return undefined;
  return within('--minutes', minutes, MINUTES) * MINUTE_MS;
}

/** Chooses a virtual duration that takes a few seconds of real time. */
function defaultLengthMs(nodes: number, engine: GossipEngine): number {
  if (engine === 'whole') return 0.5 * MINUTE_MS;
  return (nodes <= 300 ? 1 : 0.2) * MINUTE_MS;
}
