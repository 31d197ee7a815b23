import { expect, it } from 'vitest';
import { measureRestore } from '../../../bench/size/restore.js';

it('the bytes that a worker reads and its temporary files fall with the number of workers', async () => {
  const [one, two, four, twelve, listing] = (await measureRestore(1)).map(({ costs }) => costs);
  expect(one).toMatchObject({ keys: 1_000 });
  // Three replicas are verified, and one is read again.
  expect(one?.['bytes read']).toBeLessThan(4.1 * 1_000 * 10_000);
  for (const [workers, costs] of [
    [2, two],
    [4, four],
    [12, twelve],
  ] as const)
    for (const unit of ['keys', 'bytes read', 'temporary bytes written', 'temporary bytes read'])
      expect(costs?.[unit], `${unit} of ${workers}`).toBeLessThan(
        (1.5 * (one?.[unit] ?? 0)) / workers,
      );
  expect(listing?.['manifests read']).toBeLessThanOrEqual(3);
});
