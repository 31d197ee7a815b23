import { compareNames } from '../stdx/compare-names.js';
import { namesText } from '../stdx/wording.js';
import { KvError } from './errors.js';

/**
 * The features that need every node upgraded, each with the metadata format of the first build that
 * has it. Nodes state their format in every hello; builds of one release number can differ in it.
 */
export const FEATURES = {
  modes: { format: 5, title: 'serial and siblings mode' },
  scan: { format: 6, title: 'scans' },
  backup: { format: 6, title: 'backups' },
  objects: { format: 8, title: 'encrypted backups or S3' },
  security: { format: 6, title: 'security' },
  routers: { format: 7, title: "routers' certificates" },
  restoreShares: { format: 7, title: 'restore workers' },
  redis: { format: 7, title: 'the Redis protocol' },
  limits: { format: 7, title: 'rate limits' },
  racks: { format: 8, title: 'rack changes' },
  compression: { format: 8, title: 'compression' },
  inPlace: { format: 8, title: 'replacement in place' },
  feed: { format: 9, title: 'change feeds' },
  settings: { format: 10, title: 'cluster settings' },
  earlyPurge: { format: 11, title: 'the early purge' },
} as const;

export type Feature = keyof typeof FEATURES;

/** Builds the refusal of a feature, or of any other change, that these nodes are too old for. */
export function waitsForUpgrade(nodes: readonly string[], feature?: Feature): KvError {
  const names = namesText(nodes.toSorted(compareNames));
  const [runs, them] = nodes.length === 1 ? ['runs', 'it'] : ['run', 'them'];
  const what = feature === undefined ? 'this change' : FEATURES[feature].title;
  return new KvError(
    'KV_PLAN_REFUSED',
    `${names} ${runs} an older version of kv that does not support ${what}: upgrade ${them} first`,
    { hints: ['kv cluster upgrade'] },
  );
}
