/**
 * Iterates over the items of pages. It needs one promise per item, where an async generator needs
 * several. Await each `next` before calling it again.
 */
export function eachOfPages<T>(
  pages: AsyncGenerator<readonly T[], void, undefined>,
): AsyncIterableIterator<T> {
  let page: readonly T[] = [];
  let at = 0;
  const items: AsyncIterableIterator<T> = {
    [Symbol.asyncIterator]: () => items,
    next: () => (at < page.length ? Promise.resolve({ done: false, value: page[at++]! }) : turn()),
    return: async () => {
      page = [];
      await pages.return();
      return { done: true, value: undefined };
    },
  };
  const turn = async (): Promise<IteratorResult<T>> => {
    const next = await pages.next();
    if (next.done === true) return next;
    [page, at] = [next.value, 0];
    return await items.next();
  };
  return items;
}
