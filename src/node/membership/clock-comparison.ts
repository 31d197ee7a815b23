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

/** With the local clock, the clocks of this many witnesses give a median that exposes one wrong clock. */
const ENOUGH_WITNESSES = 2;

/**
 * Compares the local clock with the peers' clocks before the node relies on it. It probes
 * immediately and then every 100 ms, until enough witnesses reply or 3 s pass. It does not use gossip,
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
    const { clocks, others } = this.#parts;
    const all = this.#witnesses([...others()]).size;
    const compared = this.#witnesses([...others()].filter((id) => clocks.knows(id))).size;
    if (compared >= Math.min(ENOUGH_WITNESSES, all)) return true;
    // The median of three clocks lies between any two of them, so the third is not needed.
    return compared === 1 && all === 2 && this.#agreesWithAll();
  }

  #witnesses(nodeIds: readonly NodeId[]): ReadonlySet<string> {
    return new Set(nodeIds.flatMap((id) => this.#parts.clocks.witnessOf(id) ?? []));
  }

  /** Returns the nodes of the witnesses that have not replied. */
  #uncompared(): readonly NodeId[] {
    const { clocks, others } = this.#parts;
    const heard = this.#witnesses([...others()].filter((id) => clocks.knows(id)));
    return [...others()].filter((id) => {
      const witness = clocks.witnessOf(id);
      return witness !== undefined && !heard.has(witness);
    });
  }

  #agreesWithAll(): boolean {
    const { clock, clocks, others, boundMs } = this.#parts;
    const own: OwnClocks = { wallMs: clock.wallMs(), monoMs: clock.monotonicMs() };
    return [...others()].every((id) => Math.abs(clocks.offsetOf(id, own) ?? 0) <= boundMs);
  }
}
