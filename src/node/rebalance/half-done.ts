import { KvError } from '../../core/errors.js';
import type { MetadataChange } from '../../core/metadata/cluster-metadata.js';
import type { TopologyChange } from '../../core/views/topology-views.js';

/**
 * The failure of an order of which these entries are in the log already. It says what has become of them, for the same order given again would be refused
 * beside what it has staged.
 */
export function halfDone(
  failure: KvError,
  done: readonly MetadataChange[],
  change: TopologyChange,
): KvError {
  const { code, message, outcome, replicas } = failure;
  const isStaged = done.at(-1)?.kind !== 'discard';
  const mayRun = outcome === 'unknown' ? ', unless the plan has begun' : '';
  const what = isStaged ? `it stays staged${mayRun}` : 'what was staged of it is taken back';
  return new KvError(code, `${message}; ${what}`, {
    outcome: 'unknown',
    replicas,
    // The newcomer that is to replace a node would be no member any more if it were discarded: that order is carried on with.
    hints: [
      'kv cluster plan',
      ...(isStaged && change.action === 'replace' ? ['kv cluster commit'] : []),
    ],
    cause: failure,
  });
}
