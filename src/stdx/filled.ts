/** Returns `length` copies of a value. For short arrays, this is much faster than `fill`. */
export function filled<T>(length: number, value: T): T[] {
  const items = new Array<T>(length);
  for (let i = 0; i < length; i++) items[i] = value;
  return items;
}

/**
 * Like `items.map`, which returns another kind of array once V8 has compiled its caller. All compiled
 * code that uses the result then bails out.
 */
export function mapped<T, R>(items: readonly T[], convert: (item: T) => R): R[] {
  const results: R[] = [];
  for (const item of items) results.push(convert(item));
  return results;
}
