import { expect, it } from 'vitest';
import { HEADER_BYTES } from '../../../../src/host/objects/age-format.js';
import { encryptedStore } from '../../../../src/host/objects/encrypted-store.js';
import { keyOf } from '../../../../src/host/objects/key-file.js';
import type { ObjectStore } from '../../../../src/host/objects/object-store.js';
import { collect, failureOf, holds, putSample, sample } from '../../../support/objects/contents.js';

const [OLD, NEW] = [keyOf(sample(32)), keyOf(Buffer.alloc(32, 7))];
const SEALED = 65_552;
const DAMAGED = /^KV_BACKUP_DAMAGED: vault\/a\.seg /;

/** The one object of `inner`, under any name. */
let stored: Buffer;
const inner: ObjectStore = {
  locate: (name) => `vault/${name}`,
  list: () => expect.unreachable(),
  remove: () => expect.unreachable(),
  read: (_, use) => use({ bytes: stored.length, chunks: [stored] }),
  write: async (_, content) => void (stored = await collect(content)),
};
const store = encryptedStore(inner, [OLD]);

async function written(bytes: number): Promise<Buffer> {
  await putSample(store, 'a.seg', bytes);
  return stored;
}

function reading(...parts: Buffer[]): Promise<string> {
  stored = Buffer.concat(parts);
  return failureOf(store.read('a.seg', collect));
}

it('stores other bytes each time, and none of the content', async () => {
  const [first, second] = [await written(100), await written(100)];
  expect(first.includes(sample(100).subarray(0, 8))).toBe(false);
  expect(first.includes(second.subarray(-50, -42))).toBe(false);
});

it('names an object that is changed or cut at any byte', async () => {
  const good = await written(20);
  for (const [at, byte] of good.entries()) {
    const start = good.subarray(0, at);
    expect(await reading(start)).toMatch(DAMAGED);
    expect(await reading(start, Buffer.of(byte ^ (1 << (at % 8))), good.subarray(at + 1))).toMatch(
      DAMAGED,
    );
  }
});

it('names an object whose chunks are dropped, reordered or extended', async () => {
  const good = await written(3 * 65_536);
  const header = good.subarray(0, HEADER_BYTES);
  const chunk = (i: number): Buffer => good.subarray(HEADER_BYTES + i * SEALED).subarray(0, SEALED);
  for (const order of [
    [0, 1],
    [0, 2],
    [1, 0, 2],
    [0, 1, 2, 2],
  ])
    expect(await reading(header, ...order.map(chunk))).toMatch(DAMAGED);
  for (const extra of [1, 16, 17]) expect(await reading(good, sample(extra))).toMatch(DAMAGED);
});

it('refuses a swapped or plain object, but allows another folder and extension', async () => {
  await written(9);
  expect(await holds(store, 'moved/a.old', 9)).toBe(true);
  expect(await failureOf(store.read('b.seg', collect))).toMatch(/DAMAGED.*b\.seg.*another name/);
  expect(await reading(sample(999))).toMatch(/DAMAGED.*not encrypted/);
});

it('encrypts with the first key, decrypts with any, and names a missing one', async () => {
  const rotated = encryptedStore(inner, [NEW, OLD]);
  await written(9);
  expect(await holds(rotated, 'a.seg', 9)).toBe(true);
  await putSample(rotated, 'a.seg', 9);
  expect(await reading(stored)).toMatch(new RegExp(`DAMAGED: vault/a.seg .*${NEW.id}`));
});

it('opens an object of release 0.4.0, whose key keeps its id', async () => {
  stored = Buffer.from(
    'YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBVblh6QS9IYWRCNkh6QTZwVERqL0RFNWpDSW81VUxId1pFcWQ1am9iM1I4ClVKRlZtYjFGc2pQZmx4bEtMd3VBUmZ4TkhLSXk1cU92bVJROGxHR2xtMzgKLT4ga3YgMGY2ZDI1NTMgclp5NWdPcThRUUpiamJ0N2x2dmZNckhPdis2bWlCZFFQb1ZjNTNJejhFdwoKLS0tIG12cUJRb0xzaXp4a2pYM2J5aEhlMG1XNkVMRjBXdVgvcitGUmVkM20vem8KXUALGlRob3a0U4mAln3lHiRmsRM/51xaOGdkH7u2epLAlZG/Tw==',
    'base64',
  );
  expect(String(await encryptedStore(inner, [NEW]).read('a.seg', collect))).toBe('hello');
  expect(stored.toString()).toContain(`-> kv ${NEW.id} `);
});
