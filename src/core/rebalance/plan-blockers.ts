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

/**
 * Turns each check that needs an operator's decision into a warning. A caller that cannot be asked,
 * such as a program older than the decisions, would otherwise be refused.
 */
export function undecidedAsWarnings(checks: readonly PlanCheck[]): readonly PlanCheck[] {
  return checks.map(({ needsDecision, ...check }) =>
    needsDecision === true ? { ...check, name: 'nodes', code: 'KV_UNDECIDED' } : check,
  );
}
