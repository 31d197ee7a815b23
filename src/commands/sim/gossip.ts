import { BaseCommand } from '../../cli/base-command.js';
import { paragraphs } from '../../cli/output/paragraphs.js';
import { GOSSIP_FLAGS, gossipPlan } from '../../cli/sim/gossip-flags.js';
import { gossipGoals } from '../../cli/sim/gossip-goals.js';
import { measureGossip, type GossipPlan, type GossipReport } from '../../cli/sim/measure-gossip.js';
import { Progress } from '../../cli/output/progress.js';
import { renderGossipReport } from '../../cli/sim/render-gossip.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';

/** Measures gossip's cost and false positives at any cluster size and loss rate. */
export default class SimGossip extends BaseCommand {
  static override readonly summary = 'measure gossip propagation, cost and false positives';

  static override readonly description =
    paragraphs(`For each loss rate, reports the rounds, bytes and CPU time for an update to reach all nodes. It also counts how often a node is
suspected or marked down over a period of virtual time in which no node fails. Messages take 1 to 20 ms or are lost.

ROUNDS uses production code (digests, deltas, peer selection). Nodes run in lockstep, and each tracks only itself and the updated
node. CPU is the time that production code takes for one exchange between two full tables, multiplied by the number of exchanges in
those rounds. It excludes encoding, sockets and the rest of the node. BYTES is the total that all nodes send in those rounds.

Up to 100 nodes, or with --whole, suspicions and deaths come from the full membership code, and only the network is simulated. That
would need more than 200 GB for 10,000 nodes. Larger clusters, and --model, therefore store peer state in numeric arrays at 14 bytes
per pair (1.4 GB for 10,000 nodes).

The model uses production code for phi and its windows, the suspect, probe, down and up rules, limits and message sizes. It
approximates exchanges, peer selection, rounds and probes. Its nodes warm up for 20 s and gossip only heartbeats and store sequence
numbers.

The same seed gives the same results, except for CPU time. --nodes 10000 takes at least ten minutes.`);

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --nodes 300',
    '<%= config.bin %> <%= command.id %> --nodes 100 --loss 5 --hours 24 --model',
    '<%= config.bin %> <%= command.id %> --nodes 10000 --loss 5 --minutes 5',
    '<%= config.bin %> <%= command.id %> --nodes 50 --loss 0,20 --whole --json',
  ];

  static override readonly flags = GOSSIP_FLAGS;

  async run(): Promise<void> {
    const { flags } = await this.parse(SimGossip);
    const report = await this.#measure(gossipPlan(flags));
    await this.print({
      result: resultOf(report),
      text: (options) => renderGossipReport(report, options),
    });
  }

  async #measure(plan: GossipPlan): Promise<GossipReport> {
    const progress = new Progress(this, this.quiet);
    try {
      return await measureGossip(plan, (text) => progress.print(text));
    } finally {
      await progress.end();
    }
  }
}

function resultOf(report: GossipReport): object {
  const { nodes, seed, engine, lengthMs, cpuMsPerExchange, rows } = report;
  return {
    nodes,
    seed,
    engine,
    fanout: GOSSIP_LIMITS.fanout,
    intervalMs: GOSSIP_LIMITS.intervalMs,
    countedMs: lengthMs,
    cpuMsPerExchange,
    rows,
    goals: gossipGoals(report),
  };
}
