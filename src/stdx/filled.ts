/** Returns `length` copies of a value. For short arrays, this is much faster than `fill`. */
export function filled<T>(length: number, value: T): T[] {
  const items = new Array<T>(length);
  for (let i = 0; i < length; i++) items[i] = value;
  return items;
}
