import { compareNames } from '../stdx/compare-names.js';
import { namesText } from '../stdx/wording.js';
import { KvError } from './errors.js';

/**
 * The features that wait for a metadata format, which `kv cluster upgrade` lists. Nodes state their
 * format in every hello; builds of one release number can differ in it.
 */
export const FEATURES = {
  namespaceIds: { format: 13, title: 'ids that hold in a whole namespace' },
  commitTtls: { format: 13, title: "TTLs that count from a transaction's commit" },
  sharedLocks: { format: 13, title: 'shared locks, and batches of busy keys' },
  rangesAndAppends: { format: 13, title: 'ranges and appends in transactions' },
  amendments: { format: 13, title: 'transactions with two ballots instead of four' },
  snapshots: { format: 13, title: 'snapshots of whole namespaces' },
} as const;

/** The format to which `kv cluster upgrade --finish` raises a cluster. */
export const FINISHED_FORMAT = Math.max(...Object.values(FEATURES).map(({ format }) => format));

/** Whether all nodes know a feature's messages and stored formats, and none can go back. */
export function isAvailable(
  { finishedFormat = 0 }: { readonly finishedFormat?: number | undefined },
  feature: keyof typeof FEATURES,
): boolean {
  return finishedFormat >= FEATURES[feature].format;
}

/** Builds the refusal of a call that needs a feature which is not available yet. */
export function waitsForFinish(what: string): KvError {
  return new KvError(
    'KV_USAGE',
    `${what} works only after the cluster's upgrade is finished: upgrade all nodes, then finish it`,
    { reason: 'unfinished-upgrade', hints: ['kv cluster upgrade --finish'] },
  );
}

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
