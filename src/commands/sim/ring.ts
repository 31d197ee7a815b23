import { BaseCommand } from '../../cli/base-command.js';
import { paragraphs } from '../../cli/output/paragraphs.js';
import { measureRing, type RingPlan, type RingReport } from '../../cli/sim/measure-ring.js';
import { Progress } from '../../cli/output/progress.js';
import { renderRingReport } from '../../cli/sim/render-ring.js';
import { RING_FLAGS, ringPlan } from '../../cli/sim/ring-flags.js';
import type { RingMeasurement } from '../../sim/ring/ring-measurement.js';

/** Compares allocated and random tokens on balance, data movement and fault tolerance. */
export default class SimRing extends BaseCommand {
  static override readonly summary = 'measure ring balance, data movement and fault tolerance';

  static override readonly description =
    paragraphs(`Adds nodes one at a time with the real token allocator, and compares the result with random tokens.

Fewer vnodes mean fewer distinct replica sets, so fewer two-node failures leave a range without quorum, but ownership is less even.

A replica counts as moved if it goes to a node that did not hold it. The seed selects the node to remove. A fair share is the average
that one node holds in the larger ring.`);

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --nodes 300 --vnodes 128',
    '<%= config.bin %> <%= command.id %> --nodes 12 --vnodes 16 --racks 3 --seeds 1..9',
    '<%= config.bin %> <%= command.id %> --nodes 100 --vnodes 8 --rf 5 --json',
  ];

  static override readonly flags = RING_FLAGS;

  async run(): Promise<void> {
    const { flags } = await this.parse(SimRing);
    const report = await this.#measure(ringPlan(flags));
    await this.print({
      result: resultOf(report),
      text: (options) => renderRingReport(report, options),
    });
  }

  async #measure(plan: RingPlan): Promise<RingReport> {
    const progress = new Progress(this, this.quiet);
    try {
      return await measureRing(plan, (text) => progress.print(text));
    } finally {
      await progress.end();
    }
  }
}

function resultOf({ allocated, random, ...plan }: RingReport): object {
  return { ...plan, allocated: figuresOf(allocated), random: figuresOf(random) };
}

/** Renames fields to match the rest of the CLI's JSON. */
function figuresOf({
  replicated,
  primary,
  added,
  removed,
  replicaSets,
  fatalPairs,
}: RingMeasurement): object {
  return {
    replicatedMaxOverMean: replicated,
    primaryMaxOverMean: primary,
    added: moveOf(added),
    removed: removed === undefined ? null : moveOf(removed),
    replicaSets,
    fatalPairs,
  };
}

function moveOf({ moved, fairShares, replicated }: RingMeasurement['added']): object {
  return { copiesMoved: moved, fairShares, replicatedMaxOverMean: replicated };
}
