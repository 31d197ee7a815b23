import { formatVersion } from '../../core/version/version.js';
import { describeOperation } from './describe-operation.js';
import type { AnsweredRead } from './key-history.js';

/**
 * Describes a read and its result for a violation message: `get #4 by c2 found v7 at <version>`.
 */
export function describeAnswer({ operation, answer }: AnsweredRead): string {
  const what = answer.found ? (answer.value ?? 'a value') : 'nothing';
  const where =
    answer.version === undefined ? ', without a version' : ` at ${formatVersion(answer.version)}`;
  return `${describeOperation(operation)} found ${what}${where}`;
}
