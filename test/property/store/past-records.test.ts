import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { DATA_KEY_HEADER, DATA_KEYS } from '../../../src/core/version/data-key.js';
import { RECORD_OVERHEAD } from '../../../src/core/version/record-codec.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { keptName } from '../../../src/store/kept/kept-format.js';
import { PastRecords } from '../../../src/store/kept/past-records.js';
import { dataKeyOf, StoreUnderTest } from '../../support/store/store-harness.js';

/** In key order. Zero bytes and prefixes test the escapes of kept keys. */
const KEYS = ['{t}', '{t}\0', '{t}\0\0', '{t}\0a', '{t}a'];
const CUT_MS = 20;

const write = (maxMs: number) =>
  fc.record({
    key: fc.constantFrom(...KEYS),
    ms: fc.integer({ min: 1, max: maxMs }),
    size: fc.constantFrom(0, 1, 600),
  });
/** The writes of one list share a batch, and come in any order, as hints and repair bring them. */
const batches = (maxMs: number) =>
  fc.array(fc.array(write(maxMs), { maxLength: 4 }), { maxLength: 4 });

it.each([false, true])(
  'has the newest record up to the cut, whatever follows it (reverse: %s)',
  async (reverse) => {
    const property = fc.property(
      fc.tuple(batches(CUT_MS), batches(40), batches(40)),
      fc.boolean(),
      async ([before, uncut, after], isCached) => {
        const under = new StoreUnderTest();
        under.recordCacheBytes = isCached ? 1 << 20 : 0;
        const store = await under.reopen();
        const expected = new Map<string, { ms: number; size: number }>();
        const sizes = new Map<string, number>();
        const apply = async (lists: typeof before): Promise<void> => {
          for (const list of lists)
            await Promise.all(
              list.map(({ key, ms, size: wanted }) => {
                const size = sizes.getOrInsert(`${key} ${ms}`, wanted);
                if (ms <= CUT_MS && ms > (expected.get(key)?.ms ?? 0))
                  expected.set(key, { ms, size });
                return under.apply({
                  key,
                  ms,
                  tombstone: size === 0,
                  value: 'v'.repeat(size),
                  repair: ms % 2 === 0,
                });
              }),
            );
        };
        await apply(before);
        const parts = {
          namespace: 1,
          tokens: undefined,
          admits: () => true,
          onCorrupt: () => undefined,
        };
        const past = new PastRecords({ store, name: keptName(0, 0), ...parts });
        store.kept.keepers.add(past);
        await apply(uncut);
        past.cutMs = CUT_MS;
        await apply(after);

        const live: [string, number][] = [];
        await past.walk({ ...DATA_KEYS, reverse }, 0, (dataKey, record, isDead) => {
          if (!isDead && typeof record !== 'string')
            live.push([utf8Decode(dataKey.subarray(DATA_KEY_HEADER)), record.version.ms]);
          return true;
        });
        const ordered = (reverse ? KEYS.toReversed() : KEYS).filter(
          (key) => (expected.get(key)?.size ?? 0) > 0,
        );
        expect(live).toEqual(ordered.map((key) => [key, expected.get(key)?.ms]));
        const values = await past.readSystem(KEYS.map((key) => dataKeyOf(key)));
        const lengthOf = (key: string): number | undefined =>
          expected.has(key) ? RECORD_OVERHEAD.plain + (expected.get(key)?.size ?? 0) : undefined;
        expect(values.map((value) => value?.length)).toEqual(KEYS.map(lengthOf));
      },
    );
    await fc.assert(property, { numRuns: 150 });
  },
);
