import { formatVersion } from '../../core/version/version.js';
import { describeOperation } from './describe-operation.js';
import type { CompletedRead } from './key-history.js';

/**
 * Describes a read and its result for a violation message: `get #4 by c2 found v7 at <version>`.
 */
export function describeRead({ operation, result }: CompletedRead): string {
  const what = result.found ? (result.value ?? 'a value') : 'nothing';
  const where =
    result.version === undefined ? ', without a version' : ` at ${formatVersion(result.version)}`;
  return `${describeOperation(operation)} found ${what}${where}`;
}
