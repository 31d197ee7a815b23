const NUMBERS_MAX = 100;

/** Returns `a.csv.rejected` for 1, `a.csv.rejected.2` for 2, and so on. */
export function numberedPath(path: string, number: number): string {
  return number === 1 ? path : `${path}.${number}`;
}

/** Yields a path, and then the numbered ones to use if it belongs to someone else. */
export function* candidatePaths(path: string): Generator<readonly [number: number, path: string]> {
  for (let number = 1; number <= NUMBERS_MAX; number++) yield [number, numberedPath(path, number)];
}
