/** Memoises a function of an immutable object. The result lives as long as the object does. */
export function memoize<A extends object, T>(make: (from: A) => T): (from: A) => T {
  const known = new WeakMap<A, T>();
  return (from) => known.getOrInsertComputed(from, make);
}
