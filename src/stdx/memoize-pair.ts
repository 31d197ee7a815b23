import { memoize } from './memoize.js';
import { Lazy, type Steps } from './steps.js';

/** Memoises a function of two immutable objects. The result lives as long as both do. */
export function memoizePair<A extends object, B extends object, T extends object>(
  make: (first: A, second: B) => T,
): (first: A, second: B) => T {
  const known = memoize((first: A) => memoize((second: B) => make(first, second)));
  return (first, second) => known(first)(second);
}

/** `memoizePair` for a long computation. */
export function memoizeLazyPair<A extends object, B extends object, T>(
  make: (first: A, second: B) => Steps<T>,
): (first: A, second: B) => Lazy<T> {
  return memoizePair((first, second) => new Lazy(make(first, second)));
}
