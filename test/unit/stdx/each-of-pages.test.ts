import { expect, it } from 'vitest';
import { eachOfPages } from '../../../src/stdx/each-of-pages.js';

it('iterating over pages skips empty ones, and closes the source on an early exit', async () => {
  const seen: unknown[] = [];
  async function* pages(): AsyncGenerator<number[], void, undefined> {
    try {
      yield* [[], [1, 2], [], [3, 4]];
    } finally {
      seen.push('closed');
    }
  }
  for await (const item of eachOfPages(pages())) {
    seen.push(item);
    if (item === 3) break;
  }

  expect(seen).toEqual([1, 2, 3, 'closed']);
});
