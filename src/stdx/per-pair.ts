import { perObject } from './per-object.js';

/** Memoises a function of two immutable objects. The result lives as long as both do. */
export function perPair<A extends object, B extends object, T extends object>(
  make: (first: A, second: B) => T,
): (first: A, second: B) => T {
  const known = perObject((first: A) => perObject((second: B) => make(first, second)));
  return (first, second) => known(first)(second);
}
