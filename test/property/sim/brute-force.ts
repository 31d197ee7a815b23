import type {
  TimedOperation,
  ConcurrentHistory,
  Model,
} from '../../../src/sim/check/linearizability/model.js';

/**
 * Checks linearizability directly from its definition. Some subset of the effects, together with
 * all calls, must have an order that the model allows and that respects real time. Tries every
 * order of every subset, so use it only for a few operations.
 */
export function isLinearizableByBruteForce<State extends string | number, Operation>(
  model: Model<State, Operation>,
  history: ConcurrentHistory<Operation>,
): boolean {
  const choices = choicesOf(
    history.effects.flatMap(({ operation, startsAt, endAt }) =>
      startsAt.map((startAt) => ({ operation, startAt, endAt })),
    ),
  );
  return choices.some((chosen) => someOrder([...history.calls, ...chosen], [], model));
}

function choicesOf<T>(items: readonly T[]): readonly (readonly T[])[] {
  const [first, ...rest] = items;
  if (first === undefined) return [[]];
  return choicesOf(rest).flatMap((chosen) => [chosen, [first, ...chosen]]);
}

function someOrder<State extends string | number, Operation>(
  left: readonly TimedOperation<Operation>[],
  order: readonly TimedOperation<Operation>[],
  model: Model<State, Operation>,
): boolean {
  if (left.length === 0) return keepsRealTime(order) && isAllowed(order, model);
  // The only optimisation: prune prefixes that already fail.
  if (!keepsRealTime(order) || !isAllowed(order, model)) return false;
  return left.some((call, i) =>
    someOrder(
      left.filter((_, j) => j !== i),
      [...order, call],
      model,
    ),
  );
}

function keepsRealTime(order: readonly TimedOperation<unknown>[]): boolean {
  return order.every((call, i) => order.slice(i + 1).every((next) => next.endAt >= call.startAt));
}

function isAllowed<State extends string | number, Operation>(
  order: readonly TimedOperation<Operation>[],
  model: Model<State, Operation>,
): boolean {
  let state: State | undefined = model.initial;
  for (const { operation } of order) {
    state = model.step(state, operation);
    if (state === undefined) return false;
  }
  return true;
}
