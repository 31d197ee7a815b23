/** The default of `--redis-namespace`. */
export const DEFAULT_REDIS_NAMESPACE = 'redis';

/** The databases of a listener, as in Redis. */
export const REDIS_DATABASES = 16;

/** Returns the namespace of each database, given that of database 0. */
export function redisDatabases(first: string): readonly string[] {
  return Array.from({ length: REDIS_DATABASES }, (_, at) => (at === 0 ? first : `${first}-${at}`));
}
