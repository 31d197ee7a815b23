import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Clock, Timer } from '../../env/clock.js';
import { Deferred } from '../../stdx/deferred.js';
import type { ClockOffsets, OwnClocks } from './clock-offset.js';
import { sample, type Draw } from './peer-selection.js';
import type { Prober } from './prober.js';

export interface ClockComparisonParts {
  readonly clock: Clock;
  readonly draw: Draw;
  readonly prober: Pick<Prober, 'probeDirectly'>;
  readonly clocks: ClockOffsets;
  readonly others: () => ReadonlySet<NodeId>;
  /** Maximum offset at which two clocks agree. */
  readonly boundMs: number;
}

/** With the local clock, this many peer clocks give a median that exposes one wrong clock. */
const ENOUGH_PEERS = 2;

/**
 * Compares the local clock with the peers' clocks before the node relies on it. It probes
 * immediately and then every 100 ms, until enough peers reply or 3 s pass. It does not use gossip,
 * because fast heartbeats at startup would make the normal rate look slow to the failure detector.
 */
export class ClockComparison {
  readonly #parts: ClockComparisonParts;
  readonly #comparing = new Set<NodeId>();
  readonly #end = new Deferred<void>();
  readonly #endMs: number;
  #timer: Timer | undefined;

  constructor(parts: ClockComparisonParts) {
    this.#parts = parts;
    this.#endMs = parts.clock.monotonicMs() + LIMITS.clockCompareMs;
  }

  /** Resolves to whether enough peers replied to compare the local clock. */
  async run(): Promise<boolean> {
    this.#round();
    await this.#end.promise;
    return this.#isCompared();
  }

  /** Stops the comparison immediately. */
  stop(): void {
    this.#timer?.cancel();
    this.#end.resolve();
  }

  #round(): void {
    const { clock, draw } = this.#parts;
    if (this.#isCompared() || clock.monotonicMs() >= this.#endMs) {
      this.stop();
      return;
    }
    const pending = this.#uncompared().filter((id) => !this.#comparing.has(id));
    for (const id of sample(pending, GOSSIP_LIMITS.fanout, draw)) void this.#compareWith(id);
    this.#timer = clock.after(LIMITS.clockRequestMs, () => {
      this.#round();
    });
  }

  async #compareWith(nodeId: NodeId): Promise<void> {
    this.#comparing.add(nodeId);
    // Rejects only on a bug. An unresponsive peer is a normal result.
    await this.#parts.prober.probeDirectly(nodeId, GOSSIP_LIMITS.probeMs);
    this.#comparing.delete(nodeId);
    if (this.#isCompared()) this.stop();
  }

  #isCompared(): boolean {
    const uncompared = this.#uncompared().length;
    const others = this.#parts.others().size;
    const compared = others - uncompared;
    if (compared >= Math.min(ENOUGH_PEERS, others)) return true;
    // The median of three clocks lies between any two of them, so the third is not needed.
    return compared === 1 && others === 2 && this.#agreesWithAll();
  }

  #uncompared(): readonly NodeId[] {
    const { clocks, others } = this.#parts;
    return [...others()].filter((id) => !clocks.knows(id));
  }

  #agreesWithAll(): boolean {
    const { clock, clocks, others, boundMs } = this.#parts;
    const own: OwnClocks = { wallMs: clock.wallMs(), monoMs: clock.monotonicMs() };
    return [...others()].every((id) => Math.abs(clocks.offsetOf(id, own) ?? 0) <= boundMs);
  }
}
