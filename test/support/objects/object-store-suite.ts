import { beforeEach, describe, expect, it } from 'vitest';
import { encryptedStore } from '../../../src/host/objects/encrypted-store.js';
import { keyOf } from '../../../src/host/objects/key-file.js';
import type { ObjectStore } from '../../../src/host/objects/object-store.js';
import { collect, contentOf, entriesOf, holds, MIB, putSample, sample } from './contents.js';

/** The contract of `ObjectStore`, with and without encryption. `open` returns an empty store. */
export function objectStoreSuite(open: () => Promise<ObjectStore>): void {
  describe.each(['plain', 'encrypted'])('%s', (kind) => {
    let store: ObjectStore;
    beforeEach(async () => {
      store = kind === 'plain' ? await open() : encryptedStore(await open(), [keyOf(sample(32))]);
    });

    it.each([0, 1, 65_535, 65_536, 65_537, 8 * MIB, 8 * MIB + 1])(
      'stores %i bytes',
      async (bytes) => {
        await putSample(store, 'a/b/c', bytes);
        expect(await holds(store, 'a/b/c', bytes)).toBe(true);
        expect((await entriesOf(store, 'a/b')).map((one) => one.bytes ?? bytes)).toEqual([bytes]);
      },
    );

    it.each([0, 10, 131_072])(
      'reads the start of %i bytes, and gives the whole size',
      async (bytes) => {
        await putSample(store, 'a', bytes);
        for (const maxBytes of [0, 1, 65_536, 65_537, MIB]) {
          const start = sample(bytes).subarray(0, maxBytes);
          expect(
            await store.read('a', async (one) => [one.bytes, start.equals(await collect(one))], {
              maxBytes,
            }),
          ).toEqual([bytes, true]);
        }
      },
    );

    it('lists one level of one folder', async () => {
      for (const name of ['a/b/c', 'a/b/d', 'a/é &+%41=#', 'ab']) await putSample(store, name, 1);
      expect(await entriesOf(store)).toMatchObject([
        { name: 'a', isFolder: true },
        { name: 'ab', isFolder: false },
      ]);
      expect(await entriesOf(store, 'a')).toMatchObject([{ name: 'b' }, { name: 'é &+%41=#' }]);
      expect(await entriesOf(store, 'none')).toEqual([]);
    });

    it('replaces and removes objects, and ignores missing ones', async () => {
      for (const name of ['a', 'b']) await putSample(store, name, 9);
      await putSample(store, 'a', 5);
      await store.remove(['none', 'b', 'no/ne']);
      expect(await holds(store, 'a', 5)).toBe(true);
      expect(await store.read('b', collect)).toBeUndefined();
    });

    it('lets a reader stop early or fail', async () => {
      await putSample(store, 'a', 2 * MIB);
      expect(await store.read('a', async ({ bytes }) => bytes)).toBe(2 * MIB);
      const error = new Error('of the reader');
      await expect(
        store.read('a', async ({ chunks }) => {
          for await (const chunk of chunks) if (chunk.length > 0) throw error;
        }),
      ).rejects.toBe(error);
    });

    it.each([100, 10 * MIB])('shows nothing of a failed write of %i bytes', async (bytes) => {
      await putSample(store, 'a', 5);
      const [error, abort] = [new Error('of the source'), new AbortController()];
      function* endingWith(end: () => void): Iterable<Uint8Array> {
        yield sample(bytes);
        end();
      }
      const failing = endingWith(() => {
        throw error;
      });
      await expect(store.write('a', { bytes, chunks: failing })).rejects.toBe(error);
      const cancelled = endingWith(() => abort.abort());
      await expect(store.write('a', { bytes, chunks: cancelled }, abort.signal)).rejects.toThrow();
      for (const wrong of [bytes - 1, bytes + 1])
        await expect(store.write('a', { ...contentOf(sample(wrong)), bytes })).rejects.toThrow(
          store.locate('a'),
        );
      expect(await holds(store, 'a', 5)).toBe(true);
      expect(await entriesOf(store)).toHaveLength(1);
    });
  });
}
