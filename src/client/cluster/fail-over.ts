import { expected, type KvError } from '../../core/errors.js';
import { mergeErrors } from './merge-errors.js';

interface FailoverPolicy<Node, T> {
  /** Whether to leave the remaining nodes untried, as after a deadline. */
  readonly isOver?: () => boolean;
  /** Sees each failure, and says whether to try the next node. Default: if another may succeed. */
  readonly movesOn?: (error: KvError, node: Node) => boolean;
  /** Decides the outcome once no node is left. Default: it throws the merged errors. */
  readonly exhausted?: (errors: readonly KvError[]) => T;
}

/** Tries each node once, in order, and returns the first response. @throws KvError */
export async function failOver<Node, T>(
  nodes: Iterable<Node>,
  attempt: (node: Node) => Promise<T>,
  { isOver, movesOn = mayPassElsewhere, exhausted }: FailoverPolicy<Node, T> = {},
): Promise<T> {
  const errors: KvError[] = [];
  for (const node of nodes) {
    if (isOver?.() === true) break;
    try {
      return await attempt(node);
    } catch (thrown) {
      const error = expected(thrown);
      if (!movesOn(error, node)) throw error;
      errors.push(error);
    }
  }
  if (exhausted === undefined) throw mergeErrors(errors);
  return exhausted(errors);
}

function mayPassElsewhere({ row, reason }: KvError): boolean {
  return row.retryable || reason === 'older-release';
}
