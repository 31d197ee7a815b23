import { perObject } from './per-object.js';
import { Lazy, type Steps } from './steps.js';

/** Memoises a function of two immutable objects. The result lives as long as both do. */
export function perPair<A extends object, B extends object, T extends object>(
  make: (first: A, second: B) => T,
): (first: A, second: B) => T {
  const known = perObject((first: A) => perObject((second: B) => make(first, second)));
  return (first, second) => known(first)(second);
}

/** `perPair` for a long computation. */
export function lazyPerPair<A extends object, B extends object, T>(
  make: (first: A, second: B) => Steps<T>,
): (first: A, second: B) => Lazy<T> {
  return perPair((first, second) => new Lazy(make(first, second)));
}
