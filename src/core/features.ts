import { compareNames } from '../stdx/compare-names.js';
import { namesText } from '../stdx/wording.js';
import { KvError } from './errors.js';

/**
 * The features that wait for a metadata format, which `kv cluster upgrade` lists. Nodes state their
 * format in every hello; builds of one release number can differ in it.
 */
export const FEATURES = {
  earlyPurge: { format: 11, title: 'the early purge' },
} as const;

/** Builds the refusal of a change whose format these nodes do not know yet. */
export function waitsForUpgrade(nodes: readonly string[]): KvError {
  const names = namesText(nodes.toSorted(compareNames));
  const [runs, them] = nodes.length === 1 ? ['runs', 'it'] : ['run', 'them'];
  return new KvError(
    'KV_PLAN_REFUSED',
    `${names} ${runs} an older version of kv that does not support this change: upgrade ${them} first`,
    { hints: ['kv cluster upgrade'] },
  );
}
