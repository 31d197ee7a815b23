/**
 * Returns the median, taking the upper middle value for an even count. NaN if there are no values.
 */
export function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;
}
