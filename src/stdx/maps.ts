/** The part of `Map` and `WeakMap` that looks a value up and stores it. */
interface Lookup<K, V> {
  get(key: K): V | undefined;
  set(key: K, value: V): unknown;
}

/** Returns the value of a key. If the key has none, `make` makes one and the map keeps it. */
export function getOrAdd<K, V>(map: Lookup<K, V>, key: K, make: () => NoInfer<V>): V {
  let value = map.get(key);
  if (value === undefined) {
    value = make();
    map.set(key, value);
  }
  return value;
}

/** Returns the list of a key, for the caller to add to. A new key gets an empty list. */
export function listAt<K, V>(lists: Map<K, V[]>, key: K): V[] {
  return getOrAdd(lists, key, () => []);
}

/** Groups items by key, both in their original order. The library also runs where `Map.groupBy` is missing. */
export function groupBy<K, V>(items: Iterable<V>, keyOf: (item: V) => K): Map<K, V[]> {
  const groups = new Map<K, V[]>();
  for (const item of items) listAt(groups, keyOf(item)).push(item);
  return groups;
}
