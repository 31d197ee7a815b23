import { assert } from '../../stdx/assert.js';
import { unzeroedBytes } from '../unzeroed-bytes.js';
import type { Content, ObjectStore, ReadOptions } from './object-store.js';

/** Reads an object from front to back, with one request. */
export interface ObjectReader {
  readonly bytes: number;
  /** Positions must not fall, and calls must not overlap. Returns fewer bytes at the end. */
  readonly read: (position: number, length: number) => Promise<Uint8Array>;
  readonly close: () => Promise<unknown>;
}

/** Returns undefined if there is no such object. @throws KvError */
export function openObject(
  store: ObjectStore,
  name: string,
  options?: ReadOptions,
): Promise<ObjectReader | undefined> {
  const opened = Promise.withResolvers<ObjectReader>();
  const closed = Promise.withResolvers<undefined>();
  const close = (): Promise<unknown> => {
    closed.resolve(undefined);
    return reading;
  };
  const use = (content: Content): Promise<undefined> => {
    opened.resolve({ bytes: content.bytes, read: forwardReads(content), close });
    return closed.promise;
  };
  const reading = store.read(name, use, options);
  return Promise.race([opened.promise, reading]);
}

export function forwardReads({ chunks }: Content): ObjectReader['read'] {
  const source = (async function* () {
    yield* chunks;
  })();
  /** The latest chunk, and the latest result, which may begin in chunks that are gone. */
  let chunk: { at: number; bytes: Uint8Array } = { at: 0, bytes: new Uint8Array(0) };
  let last = chunk;
  return async (position, length) => {
    assert(position >= last.at, 'an object is read forwards');
    const held = last.bytes.subarray(position - last.at, position - last.at + length);
    if (held.length === length) return held;
    const bytes = unzeroedBytes(length);
    bytes.set(held);
    let filled = held.length;
    for (;;) {
      const part = chunk.bytes.subarray(position + filled - chunk.at, position + length - chunk.at);
      bytes.set(part, filled);
      filled += part.length;
      const next = filled < length ? (await source.next()).value : undefined;
      if (next === undefined) {
        last = { at: position, bytes: bytes.subarray(0, filled) };
        return last.bytes;
      }
      chunk = { at: chunk.at + chunk.bytes.length, bytes: next };
    }
  };
}
