import { GOSSIP_LIMITS } from '../../../core/gossip-limits.js';
import type { Clock } from '../../../env/clock.js';
import { Prng } from '../../../stdx/prng.js';
import type { Scheduler } from '../../scheduler.js';
import { SeededRandom } from '../../seeded-random.js';
import { addressesOf, metadataOf } from '../gossip-members.js';
import type { LivenessFigures, LivenessRun, LivenessScenario } from '../liveness-run.js';
import { LossModel } from '../loss-model.js';
import { WholeNode } from './whole-node.js';
import { WholeTally } from './whole-tally.js';
import { WholeWire } from './whole-wire.js';

/** Virtual time zero as wall time: 2026-01-01T00:00:00Z. */
const WALL_START_MS = 1_767_225_600_000;
/** How often a real node publishes its store sequence. */
const SEQUENCE_MS = 1_000;
/** A seven-digit sequence, typical of a store that has been in use. */
const FIRST_SEQUENCE = 1_000_000;

/** Runs the production membership subsystem on every node. Only the lossy network is modelled. */
export class WholeRun implements LivenessRun {
  readonly #scheduler: Scheduler;
  readonly #prng: Prng;
  readonly #tally = new WholeTally();
  readonly #nodes: readonly WholeNode[];
  #sequence = FIRST_SEQUENCE;

  private constructor({ nodes, loss, seed }: LivenessScenario, scheduler: Scheduler) {
    this.#scheduler = scheduler;
    this.#prng = Prng.named(`whole gossip, ${nodes} nodes, loss ${loss}, seed ${seed}`);
    const clock: Clock = {
      wallMs: () => WALL_START_MS + Math.floor(scheduler.nowMs()),
      monotonicMs: () => scheduler.nowMs(),
      after: (delayMs, run) => scheduler.after(delayMs, run),
    };
    const wire = new WholeWire(clock, new LossModel(loss, this.#prng.fork()));
    const world = { clock, wire, tally: this.#tally, metadata: metadataOf(nodes) };
    this.#nodes = Array.from({ length: nodes }, (_, i) => {
      const node = new WholeNode(i, new SeededRandom(this.#prng.nextU32()), world);
      wire.listen(addressesOf(i).host, node);
      return node;
    });
  }

  /** Creates nodes that already know each other and start their rounds at random offsets. */
  static async of(scenario: LivenessScenario, scheduler: Scheduler): Promise<WholeRun> {
    const run = new WholeRun(scenario, scheduler);
    const introductions = await Promise.all(run.#nodes.map((node) => node.introduction()));
    for (const node of run.#nodes) await node.meet(introductions);
    run.#start();
    return run;
  }

  async advance(durationMs: number): Promise<void> {
    await this.#scheduler.advance(durationMs);
  }

  figures(): LivenessFigures {
    return {
      suspicions: this.#tally.suspicions(),
      deaths: this.#tally.deaths(),
      sentBytes: this.#tally.sentBytes(),
      largestMessageBytes: this.#tally.largestMessageBytes(),
    };
  }

  #start(): void {
    for (const node of this.#nodes) {
      this.#scheduler.after(this.#prng.nextFloat() * GOSSIP_LIMITS.intervalMs, () => {
        node.start();
      });
    }
    this.#stateSequences();
  }

  #stateSequences(): void {
    this.#sequence += 1;
    for (const node of this.#nodes) node.stateSequence(this.#sequence);
    this.#scheduler.after(SEQUENCE_MS, () => {
      this.#stateSequences();
    });
  }
}
