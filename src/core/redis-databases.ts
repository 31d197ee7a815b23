import { equalBytes, utf8Encode } from '../stdx/bytes.js';

/** The default of `--redis-namespace`. */
export const DEFAULT_REDIS_NAMESPACE = 'redis';

/** The databases of a listener, as in Redis. */
export const REDIS_DATABASES = 16;

/** Returns the namespace of each database, given that of database 0. */
export function redisDatabases(first: string): readonly string[] {
  return Array.from({ length: REDIS_DATABASES }, (_, at) => (at === 0 ? first : `${first}-${at}`));
}

/** The keys whose tombstones announce a running flush. The byte FF keeps them apart from all text. */
export const FLUSH_MARK_KEYS = { begun: markKey('begun'), running: markKey('running') } as const;

export function isFlushMark(key: Uint8Array): boolean {
  return equalBytes(key, FLUSH_MARK_KEYS.begun) || equalBytes(key, FLUSH_MARK_KEYS.running);
}

function markKey(name: string): Uint8Array {
  return Uint8Array.of(...utf8Encode(`{kv:flush}${name}`), 0xff);
}
