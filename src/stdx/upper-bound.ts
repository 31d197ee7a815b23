/** Returns the index of the first greater value among the first `count` of a sorted list. */
export function upperBound(
  sorted: ArrayLike<number>,
  value: number,
  count = sorted.length,
): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! > value) high = middle;
    else low = middle + 1;
  }
  return low;
}
