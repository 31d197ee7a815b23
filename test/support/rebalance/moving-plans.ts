import * as fc from 'fast-check';
import type { CountedLevel } from '../../../src/core/consistency-level.js';
import { KvError } from '../../../src/core/errors.js';
import { makeReplicaPlan, type ReplicaPlan } from '../../../src/node/routing/replica-plan.js';
import {
  requirementOf,
  type Requirement,
  type RequirementUse,
} from '../../../src/node/routing/requirement.js';

/** Two different owner sets. Nodes are indexes into `dcs`. */
export interface Move {
  readonly dcs: readonly string[];
  readonly old: readonly number[];
  readonly next: readonly number[];
}

/** The steps of a move in order: the old ring, two transitional steps and the new ring. */
export const STEPS = ['old', 'write-both', 'read-new', 'new'] as const;

export type Step = (typeof STEPS)[number];

/** A pair of consistency levels at which reads see acknowledged writes. */
export interface Levels {
  readonly write: CountedLevel;
  readonly read: CountedLevel;
}

const LEVELS: readonly Levels[] = [
  { write: 'quorum', read: 'quorum' },
  { write: 'quorum', read: 'all' },
  { write: 'all', read: 'quorum' },
  { write: 'each-quorum', read: 'each-quorum' },
  { write: 'each-quorum', read: 'local-quorum' },
  { write: 'each-quorum', read: 'quorum' },
  { write: 'local-quorum', read: 'local-quorum' },
];

export const arbitraryLevels: fc.Arbitrary<Levels> = fc.constantFrom(...LEVELS);

/**
 * Moves with up to five replicas on up to six nodes. Some span two data centres, in which case both
 * owner sets do.
 */
export const arbitraryMove: fc.Arbitrary<Move> = fc
  .record({
    dcs: fc.array(fc.constantFrom('a', 'a', 'b'), { minLength: 2, maxLength: 6 }),
    isOne: fc.constantFrom(true, true, false),
  })
  .map(({ dcs, isOne }) => (isOne ? dcs.map(() => 'a') : ['a', ...dcs.slice(1)]))
  .chain((dcs) => {
    const set = fc.shuffledSubarray([...dcs.keys()], {
      minLength: 1,
      maxLength: Math.min(5, dcs.length),
    });
    return fc.record({ dcs: fc.constant(dcs), old: set, next: set });
  })
  .filter(({ dcs, old, next }) => {
    const centresOf = (set: readonly number[]): string =>
      ['a', 'b'].filter((dc) => set.some((node) => dcs[node] === dc)).join();
    const isSame = old.length === next.length && old.every((node) => next.includes(node));
    return !isSame && centresOf(old) === centresOf(next) && centresOf(old).includes('a');
  });

/** Returns the replica plan for a step. Node ids are the node indexes as strings. */
export function planIn({ dcs, old, next }: Move, step: Step): ReplicaPlan {
  const placesOf = (nodes: readonly number[]): ReplicaPlan['replicas'] =>
    nodes.map((node) => ({ nodeId: String(node), dc: dcs[node]! }));
  const parts = { epoch: 1, namespace: 1 };
  if (step === 'old' || step === 'new')
    return makeReplicaPlan({ ...parts, replicas: placesOf(step === 'old' ? old : next) });
  const write = [...old, ...next.filter((node) => !old.includes(node))];
  const positions = (set: readonly number[]): readonly number[] =>
    set.map((node) => write.indexOf(node));
  return makeReplicaPlan({
    ...parts,
    replicas: placesOf(write),
    move: {
      old: positions(old),
      next: positions(next),
      reads: step === 'read-new' ? 'next' : 'old',
    },
  });
}

/** Returns the requirement of a level in a step, for a coordinator in data centre `a`. */
export function requestedIn(
  move: Move,
  step: Step,
  { level, use }: { readonly level: CountedLevel; readonly use: RequirementUse },
): Requirement {
  const requirement = requirementOf(level, planIn(move, step), { localDc: 'a', use });
  if (requirement instanceof KvError) throw requirement;
  return requirement;
}

/** Whether the nodes selected by `has` meet the requirement. */
export function isMetBy(
  plan: ReplicaPlan,
  { groups }: Requirement,
  has: (node: number) => boolean,
): boolean {
  const matches = (place: number): boolean => has(Number(plan.replicas[place]!.nodeId));
  return groups.every(({ members, needed }) => members.filter(matches).length >= needed);
}
