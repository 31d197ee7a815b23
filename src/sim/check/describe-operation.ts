import type { HistoryOperation } from '../workload/history.js';

/** Describes an operation for a violation message: `put #3 of v7 by c1`. */
export function describeOperation(operation: HistoryOperation): string {
  const { kind, id, value, client, maxStaleMs } = operation;
  const bound = maxStaleMs === undefined ? '' : ` with maxStaleMs ${maxStaleMs}`;
  return `${kind} #${id}${value === undefined ? '' : ` of ${value}`} by ${client}${bound}`;
}
