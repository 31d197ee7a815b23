import { Prng } from '../../../stdx/prng.js';
import type { LivenessFigures, LivenessRun, LivenessScenario } from '../liveness-run.js';
import { LossModel } from '../loss-model.js';
import { Timeline } from '../timeline.js';
import { ModelDetector } from './model-detector.js';
import { ModelGossip } from './model-gossip.js';
import { ModelWatch } from './model-watch.js';
import { PairTable, START_MS } from './pair-table.js';

/**
 * Warm-up before failure detection starts, so that arrival windows fill and heartbeat ages settle.
 */
const QUIET_MS = 20_000;

/**
 * Models gossip and liveness for thousands of nodes as numeric columns.
 *
 * Production code supplies the suspicion rules, phi and its windows, probe timing, all limits, and
 * digest and delta sizes. The model replaces peer selection, rounds, ticks, probes and the
 * exchange, and assumes that only heartbeats and store sequences change. Tests compare the exchange
 * with production message by message, and the results with `WholeRun`.
 */
export class ModelRun implements LivenessRun {
  readonly #timeline = new Timeline(START_MS);
  readonly #gossip: ModelGossip;
  #suspicions = 0;
  #deaths = 0;

  constructor({ nodes, loss, seed }: LivenessScenario) {
    const prng = Prng.named(`gossip model, ${nodes} nodes, loss ${loss}, seed ${seed}`);
    const pairs = PairTable.ofNodesThatMet(nodes, prng.fork());
    const detector = new ModelDetector(pairs, (to) => {
      if (to === 'suspect') this.#suspicions += 1;
      if (to === 'down') this.#deaths += 1;
    });
    const lossModel = new LossModel(loss, prng.fork());
    const world = { timeline: this.#timeline, prng, lossModel, pairs, detector };
    const watch = new ModelWatch(world);
    this.#gossip = new ModelGossip(world);
    this.#gossip.start();
    this.#timeline.after(QUIET_MS, () => {
      watch.start();
    });
  }

  advance(durationMs: number): Promise<void> {
    this.#timeline.advance(durationMs);
    return Promise.resolve();
  }

  figures(): LivenessFigures {
    return {
      suspicions: this.#suspicions,
      deaths: this.#deaths,
      sentBytes: this.#gossip.sentBytes(),
      largestMessageBytes: this.#gossip.largestMessageBytes(),
    };
  }
}
