import type { NetworkOptions } from '../network.js';
import type { World } from '../run/world.js';
import type { FaultOf } from './fault-parts.js';

/** A fault that degrades the whole network. */
type NetworkDegradation = FaultOf<'network'>;

/** Injects partitions, clogged links and network-wide degradation. */
export class NetworkFaults {
  readonly #world: World;
  readonly #baseline: NetworkOptions;
  readonly #degradations = new Set<NetworkDegradation>();

  constructor(world: World) {
    this.#world = world;
    this.#baseline = world.cluster.network.options;
  }

  partition({ sides, direction, forMs }: FaultOf<'partition'>): void {
    const { rules } = this.#world.cluster.network;
    const links = linksBetween(sides, direction);
    for (const [from, to] of links) rules.cut(from, to);
    this.#after(forMs, () => {
      for (const [from, to] of links) rules.heal(from, to);
    });
  }

  clog({ links, forMs }: FaultOf<'clog'>): void {
    const { rules } = this.#world.cluster.network;
    for (const [from, to] of links) rules.clog(from, to);
    this.#after(forMs, () => {
      for (const [from, to] of links) rules.unclog(from, to);
    });
  }

  degrade(degradation: NetworkDegradation): void {
    this.#degradations.add(degradation);
    this.#applyDegradations();
    this.#after(degradation.forMs, () => {
      this.#degradations.delete(degradation);
      this.#applyDegradations();
    });
  }

  /** Ends all network faults. */
  heal(): void {
    this.#world.cluster.network.healAll();
    this.#degradations.clear();
    this.#applyDegradations();
  }

  #applyDegradations(): void {
    const all = [...this.#degradations];
    const worst = (of: (degradation: NetworkDegradation) => number): number =>
      Math.max(0, ...all.map(of));
    const loss = worst((degradation) => degradation.loss);
    const duplicates = worst((degradation) => degradation.duplicates);
    const factor = Math.max(
      1,
      worst((degradation) => degradation.latencyFactor),
    );
    const bounds = all.flatMap(({ bytesPerMs }) => (bytesPerMs === undefined ? [] : [bytesPerMs]));
    const baseline = this.#baseline;
    this.#world.cluster.network.options = {
      latencyMs: (from, to) => factor * baseline.latencyMs(from, to),
      loss: (from, to) => Math.max(loss, baseline.loss(from, to)),
      duplicates: () => duplicates,
      bytesPerMs: bounds.length === 0 ? baseline.bytesPerMs : Math.min(...bounds),
    };
  }

  #after(delayMs: number, run: () => void): void {
    this.#world.cluster.scheduler.after(delayMs, run);
  }
}

/** The directed links that a partition cuts. */
function linksBetween(
  sides: FaultOf<'partition'>['sides'],
  direction: FaultOf<'partition'>['direction'],
): readonly (readonly [from: string, to: string])[] {
  const links: (readonly [string, string])[] = [];
  for (const [i, side] of sides.entries()) {
    for (const [j, other] of sides.entries()) {
      if (i === j || (direction === 'one-way' && !(i === 0 && j === 1))) continue;
      for (const from of side) for (const to of other) links.push([from, to]);
    }
  }
  return links;
}
