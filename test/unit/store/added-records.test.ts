import { expect, it } from 'vitest';
import { StoreUnderTest } from '../../support/store/store-harness.js';

it('counts what clients leave for upkeep, but neither renewals nor copies', async () => {
  const under = await StoreUnderTest.open();
  await under.apply({ key: 'plain', ms: 1 });
  await under.apply({ key: 'plain', ms: 2, tombstone: true });
  await under.apply({ key: 'plain', ms: 3, tombstone: true });
  await under.apply({ key: 'session', ms: 1, expiresAtMs: 50 });
  await under.apply({ key: 'session', ms: 2, expiresAtMs: 60 });
  await under.apply({ key: 'copied', ms: 1, expiresAtMs: 50, priority: 'background' });
  expect(under.store.added.counts).toEqual({ records: 2, expiring: 1, tombstones: 2 });
});
