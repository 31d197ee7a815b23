import { Ring } from '../../core/ring/ring.js';
import { assert } from '../../stdx/assert.js';
import { medianOf } from '../../stdx/median.js';
import { Prng } from '../../stdx/prng.js';
import {
  moveFiguresOf,
  ringFiguresOf,
  without,
  type MoveFigures,
  type RingFigures,
} from './ring-figures.js';
import { growRing, type RingLayout } from './ring-layout.js';

export interface RingMeasurementOptions {
  readonly layout: RingLayout;
  readonly nodes: number;
  readonly seed: number;
}

/** Figures for a ring, and for adding or removing one node. */
export interface RingMeasurement extends RingFigures {
  readonly added: MoveFigures;
  /** The seed picks the node to remove. Undefined for a single-node ring. */
  readonly removed: MoveFigures | undefined;
}

/**
 * Grows a ring node by node and measures it. Yields the node count after each join, for progress
 * reports.
 */
export function* measureRingGrowth({
  layout,
  nodes,
  seed,
}: RingMeasurementOptions): Generator<number, RingMeasurement, undefined> {
  const name = `ring, seed ${seed}`;
  let ring = Ring.of([]);
  let next = Ring.of([]);
  for (const grown of growRing(layout, { nodes: nodes + 1, seed: name })) {
    [ring, next] = [next, grown];
    yield grown.members.length;
  }
  assert(ring.members.length === nodes, 'the ring has the requested size before the extra join');
  const leaver = Prng.named(`${name}, leaver`).int(nodes);
  return {
    ...ringFiguresOf(ring, layout),
    added: moveFiguresOf(ring, next, layout),
    removed: nodes > 1 ? moveFiguresOf(ring, without(ring, leaver), layout) : undefined,
  };
}

/** The median of each figure over several studies of one layout. */
export function medianMeasurement(measurements: readonly RingMeasurement[]): RingMeasurement {
  const of = (figure: (measurement: RingMeasurement) => number): number =>
    medianOf(measurements.map(figure));
  const moveOf = (move: (measurement: RingMeasurement) => MoveFigures): MoveFigures => ({
    moved: of((measurement) => move(measurement).moved),
    fairShares: of((measurement) => move(measurement).fairShares),
    replicated: of((measurement) => move(measurement).replicated),
  });
  const [first] = measurements;
  assert(first !== undefined, 'a median needs at least one value');
  return {
    replicated: of((measurement) => measurement.replicated),
    primary: of((measurement) => measurement.primary),
    replicaSets: of((measurement) => measurement.replicaSets),
    fatalPairs: of((measurement) => measurement.fatalPairs),
    added: moveOf((measurement) => measurement.added),
    // Either every study has `removed` or none does.
    removed:
      first.removed === undefined
        ? undefined
        : moveOf((measurement) => measurement.removed ?? measurement.added),
  };
}
