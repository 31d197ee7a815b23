import type { PlanCheck, PlanChecks } from './topology-views.js';

/** Returns the failed checks that block a plan at this strictness. */
export function blockersOf(
  checks: readonly PlanCheck[],
  strictness: PlanChecks,
): readonly PlanCheck[] {
  const required: Readonly<Record<PlanChecks, readonly PlanCheck['name'][]>> = {
    strict: ['running', 'dead', 'quorum', 'up', 'copies', 'disk', 'release'],
    enabled: ['running', 'dead', 'quorum', 'disk'],
    skip: ['running', 'dead'],
  };
  return checks.filter(({ name, passed, needsDecision }) =>
    needsDecision === true ? strictness !== 'skip' : !passed && required[strictness].includes(name),
  );
}
