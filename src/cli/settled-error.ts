import { KvError } from '../core/errors.js';
import type { Settled } from './each-key.js';
import { DONE, operationError, type Operation } from './operation-error.js';
import { showKey } from './show-key.js';

/** Keys that are named of those that went the same way. */
const NAMED = 8;

type Failed = Extract<Settled<unknown>, { kind: 'failed' }>;

/**
 * The error of operations of which some failed: that of a key of which nobody knows whether it was written, else of the first that
 * failed. Of several keys it says which were done, which may be, and which not.
 */
export function settledError(
  settled: readonly Settled<unknown>[],
  operation: Omit<Operation, 'key'>,
): unknown {
  const failed = settled.filter((one) => one.kind === 'failed');
  const first = failed.find(isUnknown) ?? failed[0];
  if (!(first?.error instanceof KvError)) return first?.error;
  const error = operationError(first.error, { ...operation, key: first.key });
  if (settled.length === 1) return error;
  const done = settled.filter((one) => one.kind === 'done');
  const verb = DONE[operation.kind];
  const lines = [
    ...keysLine(verb, done),
    ...keysLine(`may be ${verb}`, failed.filter(isUnknown)),
    ...keysLine(
      `not ${verb}`,
      failed.filter((one) => !isUnknown(one)),
    ),
  ];
  const isPartlyWritten = verb !== 'read' && done.length > 0;
  return new KvError(error.code, [error.message, ...lines].join('\n'), {
    outcome: isPartlyWritten ? 'unknown' : error.outcome,
    replicas: error.replicas,
    hints: error.hints,
    cause: first.error,
  });
}

function isUnknown({ error }: Failed): boolean {
  return error instanceof KvError && error.outcome === 'unknown';
}

/** `deleted: a b c`, or nothing when there are none. */
function keysLine(what: string, those: readonly Pick<Failed, 'key'>[]): readonly string[] {
  if (those.length === 0) return [];
  const names = those.slice(0, NAMED).map(({ key }) => showKey(key));
  const more = those.length > NAMED ? ` and ${those.length - NAMED} more` : '';
  return [`${what}: ${names.join(' ')}${more}`];
}
