import type { RecordDisk, RecordStorage } from '../../env/storage.js';
import { assert } from '../../stdx/assert.js';

/**
 * Creates an object that delegates to `target`, except for the given methods. Every member of
 * `target` must be a method, and each is looked up once.
 */
export function replacing<T extends object>(target: T, methods: Partial<T>): T {
  const copy: Record<string, unknown> = {};
  for (const name of namesOf(target)) {
    const member: unknown = Reflect.get(target, name);
    assert(typeof member === 'function', `${name} is a method`);
    // Bind to the target, because the wrapper lacks its private fields.
    copy[name] = member.bind(target);
  }
  return Object.assign(copy as T, methods);
}

/** Wraps each storage that `records` opens. */
export function watchedRecords(
  records: RecordDisk,
  wrap: (storage: RecordStorage) => RecordStorage,
): RecordDisk {
  return replacing(records, { open: async (options) => wrap(await records.open(options)) });
}

/** Names of own and inherited members, excluding those of `Object.prototype`. */
function namesOf(target: object): ReadonlySet<string> {
  const names = new Set<string>();
  for (let one = target; one !== Object.prototype; one = Object.getPrototypeOf(one) as object)
    for (const name of Object.getOwnPropertyNames(one)) names.add(name);
  names.delete('constructor');
  return names;
}
