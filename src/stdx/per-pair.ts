/** Memoises a function of two immutable objects. The result lives as long as both do. */
export function perPair<A extends object, B extends object, T extends object>(
  make: (first: A, second: B) => T,
): (first: A, second: B) => T {
  const known = new WeakMap<A, WeakMap<B, T>>();
  return (first, second) => {
    const ofFirst = known.get(first) ?? new WeakMap<B, T>();
    const made = ofFirst.get(second) ?? make(first, second);
    known.set(first, ofFirst.set(second, made));
    return made;
  };
}
