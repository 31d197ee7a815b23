import { GOSSIP_LIMITS } from '../../../core/gossip-limits.js';
import type { Probing } from './model-detector.js';
import type { ModelWorld } from './model-gossip.js';

/** An indirect probe takes two hops in each direction. */
const RELAYED_MESSAGES = 4;
/** The `Prober` timeout for an indirect probe. */
const RELAY_LIMIT_MS = GOSSIP_LIMITS.probeMs + 100;

/**
 * Models the ticks and probes of `LivenessWatch` and `Prober`. Every target is alive, so only
 * message loss fails a probe.
 */
export class ModelWatch {
  readonly #world: ModelWorld;
  /** Probe rounds in progress, per node. */
  readonly #running: Uint16Array;

  constructor(world: ModelWorld) {
    this.#world = world;
    this.#running = new Uint16Array(world.pairs.nodes);
  }

  /** Starts failure detection on every node at a random offset. */
  start(): void {
    const { timeline, prng, pairs } = this.#world;
    for (let node = 0; node < pairs.nodes; node++) {
      timeline.after(prng.nextFloat() * GOSSIP_LIMITS.suspicionTickMs, () => {
        this.#tick(node);
      });
    }
  }

  #tick(node: number): void {
    const { timeline, detector } = this.#world;
    timeline.after(GOSSIP_LIMITS.suspicionTickMs, () => {
      this.#tick(node);
    });
    const nowMs = Math.round(timeline.nowMs());
    detector.tick(node, nowMs, () => this.#repliesAtOnce(node));
    const room = GOSSIP_LIMITS.probeRounds - this.#running[node]!;
    for (const probing of detector.beginProbes(node, room, nowMs)) this.#probe(probing);
  }

  /** True if the node has capacity for a probe and neither the probe nor its reply is lost. */
  #repliesAtOnce(node: number): boolean {
    const room = GOSSIP_LIMITS.probeRounds - this.#running[node]!;
    return room > 0 && this.#world.lossModel.relayMs(2) !== undefined;
  }

  #probe(probing: Probing): void {
    const { timeline, lossModel, detector } = this.#world;
    const { observer } = probing;
    this.#running[observer]! += 1;
    const directMs = probing.first ? undefined : lossModel.relayMs(2);
    const { tookMs, alive } =
      directMs === undefined ? this.#throughOthers() : { tookMs: directMs, alive: true };
    timeline.after(tookMs, () => {
      this.#running[observer]! -= 1;
      const nowMs = Math.round(timeline.nowMs());
      if (alive) detector.probeSucceeded(probing, nowMs);
      else detector.probeFailed(probing, GOSSIP_LIMITS.indirectProbes, nowMs);
    });
  }

  /**
   * After a failed direct probe, sends the indirect probes concurrently and waits for all of them.
   */
  #throughOthers(): { readonly tookMs: number; readonly alive: boolean } {
    let longestMs = 0;
    let alive = false;
    for (let helper = 0; helper < GOSSIP_LIMITS.indirectProbes; helper++) {
      const relayMs = this.#world.lossModel.relayMs(RELAYED_MESSAGES);
      alive ||= relayMs !== undefined;
      longestMs = Math.max(longestMs, relayMs ?? RELAY_LIMIT_MS);
    }
    return { tookMs: GOSSIP_LIMITS.probeMs + longestMs, alive };
  }
}
