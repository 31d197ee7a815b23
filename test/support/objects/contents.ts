import { createHash } from 'node:crypto';
import type { Content, ObjectEntry, ObjectStore } from '../../../src/host/objects/object-store.js';

export const MIB = 1024 * 1024;

/** Bytes that depend only on their count, and repeat at no power of two. */
export function sample(bytes: number): Buffer {
  return Buffer.alloc(
    bytes,
    createHash('shake128', { outputLength: 10_007 }).update(`${bytes}`).digest(),
  );
}

/** Lends the bytes in one buffer, which each chunk overwrites. */
export function contentOf(bytes: Buffer): Content & { chunks: Iterable<Uint8Array> } {
  function* chunks(): Iterable<Uint8Array> {
    const lent = Buffer.alloc(300_001);
    for (let at = 0; at < bytes.length; at += lent.length)
      yield lent.subarray(0, bytes.copy(lent, 0, at));
    lent.fill(0);
  }
  return { bytes: bytes.length, chunks: chunks() };
}

export async function collect({ chunks }: Content): Promise<Buffer> {
  const copies = [];
  for await (const chunk of chunks) copies.push(Buffer.from(chunk));
  return Buffer.concat(copies);
}

/** Whether the object is the `sample` of that size. */
export function holds(
  store: ObjectStore,
  name: string,
  bytes: number,
): Promise<boolean | undefined> {
  return store.read(
    name,
    async (content) => sample(bytes).equals(await collect(content)) && content.bytes === bytes,
  );
}

export function putSample(store: ObjectStore, name: string, bytes: number): Promise<void> {
  return store.write(name, contentOf(sample(bytes)));
}

export async function entriesOf(store: ObjectStore, folder = ''): Promise<ObjectEntry[]> {
  const entries = [];
  for await (const page of store.list(folder)) entries.push(...page);
  return entries.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Returns the code and message of a rejection. */
export function failureOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => 'no failure',
    (error: unknown) => `${(error as { code: string }).code}: ${(error as Error).message}`,
  );
}
