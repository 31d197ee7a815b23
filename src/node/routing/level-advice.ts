import type { CountedLevel } from '../../core/consistency-level.js';
import { KvError } from '../../core/errors.js';
import { findUnavailable, type OperationKind } from './explain.js';
import type { ReplicaPlan } from './replica-plan.js';
import { requirementOf, type Requirement } from './requirement.js';

/** An operation that did not meet its level. */
export interface UnmetLevel {
  readonly planCache: { readonly localDc: string };
  readonly plan: ReplicaPlan;
  readonly requirement: Pick<Requirement, 'level'>;
}

/** The levels to suggest, strongest first. Weaker ones give up fresh reads, so none is advised. */
const SUGGESTED = ['quorum', 'local-quorum'] as const;
const STRICT: readonly CountedLevel[] = ['all', 'three', 'two', 'each-quorum', 'quorum'];

/**
 * Returns the flag for a level that the usable replicas can meet, or nothing if there is none.
 * `usable` is indexed by plan position.
 */
export function levelHints(
  { planCache: { localDc }, plan, requirement: { level } }: UnmetLevel,
  use: OperationKind,
  usable: readonly boolean[],
): readonly string[] {
  if (!STRICT.includes(level)) return [];
  const other = SUGGESTED.find((one) => {
    const requirement = requirementOf(one, plan, { localDc, use });
    return (
      one !== level &&
      !(requirement instanceof KvError) &&
      findUnavailable(requirement, usable) === undefined
    );
  });
  return other === undefined ? [] : [`-c ${other}`];
}
