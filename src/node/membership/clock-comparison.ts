import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Clock, Timer } from '../../env/clock.js';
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

/** Two witnesses and the local clock make three clocks, whose median ignores one wrong clock. */
const ENOUGH_WITNESSES = 2;

/**
 * Compares the local clock with the peers' clocks before the node relies on it. It probes
 * immediately and then every 100 ms, until enough witnesses reply or 3 s pass. It does not use gossip,
 * because fast heartbeats at startup would make the normal rate look slow to the failure detector.
 */
export class ClockComparison {
  readonly #parts: ClockComparisonParts;
  readonly #comparing = new Set<NodeId>();
  readonly #end = Promise.withResolvers<void>();
  readonly #endMs: number;
  #timer: Timer | undefined;

  constructor(parts: ClockComparisonParts) {
    this.#parts = parts;
    this.#endMs = parts.clock.monotonicMs() + LIMITS.clockCompareMs;
  }

  /** Resolves to whether enough peers replied to compare the local clock. */
  async run(): Promise<boolean> {
    this.#runRound();
    await this.#end.promise;
    return this.#isCompared();
  }

  /** Stops the comparison immediately. */
  stop(): void {
    this.#timer?.cancel();
    this.#end.resolve();
  }

  #runRound(): void {
    const { clock, draw } = this.#parts;
    if (this.#isCompared() || clock.monotonicMs() >= this.#endMs) {
      this.stop();
      return;
    }
    const pending = this.#listUncompared().filter((id) => !this.#comparing.has(id));
    for (const id of sample(pending, GOSSIP_LIMITS.fanout, draw)) void this.#compareWith(id);
    this.#timer = clock.after(LIMITS.clockRequestMs, () => {
      this.#runRound();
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
    const all = this.#witnessesOf([...others()]).size;
    const compared = this.#witnessesOf([...others()].filter((id) => clocks.knows(id))).size;
    if (compared >= Math.min(ENOUGH_WITNESSES, all)) return true;
    // With two witnesses, one that agrees with the local clock is enough: the median of three
    // clocks lies between any two of them.
    return compared === 1 && all === 2 && this.#agreesWithAll();
  }

  #witnessesOf(nodeIds: readonly NodeId[]): ReadonlySet<string> {
    return new Set(nodeIds.flatMap((id) => this.#parts.clocks.witnessOf(id) ?? []));
  }

  /** Returns the nodes of the witnesses that have not replied. */
  #listUncompared(): readonly NodeId[] {
    const { clocks, others } = this.#parts;
    const heard = this.#witnessesOf([...others()].filter((id) => clocks.knows(id)));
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
