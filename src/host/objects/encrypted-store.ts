import { posix } from 'node:path';
import { KvError } from '../../core/errors.js';
import {
  CHUNK_BYTES,
  chunkNonce,
  HEADER_BYTES,
  makeHeader,
  openHeader,
  seal,
  TAG_BYTES,
  unseal,
} from './age-format.js';
import type { BackupKey } from './key-file.js';
import type { Content, ObjectStore } from './object-store.js';
import { rechunk } from './rechunk.js';

const SEALED_BYTES = CHUNK_BYTES + TAG_BYTES;

interface Target {
  readonly keys: readonly BackupKey[];
  readonly where: string;
  /** The name without folders and extension, which may change. */
  readonly label: string;
}

/**
 * Encrypts each object with the first key, and decrypts with any. Sizes are those of the plain
 * content, and a reader gets only authenticated bytes.
 */
export function encryptedStore(inner: ObjectStore, keys: readonly BackupKey[]): ObjectStore {
  const target = (name: string): Target => ({
    keys,
    where: inner.locate(name),
    label: posix.parse(name).name,
  });
  return {
    locate: (name) => inner.locate(name),
    remove: (names) => inner.remove(names),
    async *list(folder) {
      for await (const page of inner.list(folder))
        yield page.map(({ name, isFolder, bytes }) => ({
          name,
          isFolder,
          bytes: bytes && plainBytes(bytes),
        }));
    },
    read(name, use, { maxBytes, ...options } = {}) {
      return inner.read(
        name,
        async (stored) => use(await decrypt(stored, target(name), maxBytes)),
        {
          maxBytes: maxBytes === undefined ? undefined : bytesToFetch(maxBytes),
          ...options,
        },
      );
    },
    write(name, content, signal) {
      const bytes = storedBytes(content.bytes);
      const chunks = rechunk({ bytes, chunks: encrypt(content, target(name)) }, inner.locate(name));
      return inner.write(name, { bytes, chunks }, signal);
    },
  };
}

const chunkCount = (plain: number): number => Math.max(1, Math.ceil(plain / CHUNK_BYTES));
const storedBytes = (plain: number): number => HEADER_BYTES + plain + chunkCount(plain) * TAG_BYTES;
const bytesToFetch = (plain: number): number => HEADER_BYTES + chunkCount(plain) * SEALED_BYTES;

function plainBytes(stored: number): number {
  const payload = stored - HEADER_BYTES;
  return Math.max(0, payload - Math.ceil(payload / SEALED_BYTES) * TAG_BYTES);
}

async function* encrypt(content: Content, { keys, where, label }: Target): AsyncIterable<Buffer> {
  const { header, payloadKey } = makeHeader(keys[0]!, label);
  yield header;
  let index = 0;
  for await (const plain of rechunk(content, where, { size: CHUNK_BYTES }))
    yield* seal(payloadKey, chunkNonce(index, ++index === chunkCount(content.bytes)), plain);
}

async function decrypt(
  stored: Content,
  { keys, where, label }: Target,
  maxBytes = Infinity,
): Promise<Content> {
  const damaged = (problem: string): KvError =>
    new KvError('KV_BACKUP_DAMAGED', `${where} ${problem}`);
  const fetched = { bytes: Math.min(stored.bytes, bytesToFetch(maxBytes)), chunks: stored.chunks };
  const pieces = rechunk(fetched, where, { size: SEALED_BYTES, firstSize: HEADER_BYTES });
  const header = openHeader((await pieces.next()).value ?? Buffer.alloc(0), keys, label);
  if ('problem' in header) throw damaged(header.problem);
  const bytes = plainBytes(stored.bytes);
  if (storedBytes(bytes) !== stored.bytes) throw damaged('was changed or cut: its size is wrong');

  async function* chunks(payloadKey: Buffer): AsyncIterable<Buffer> {
    let index = 0;
    for await (const sealed of pieces) {
      const at = index * CHUNK_BYTES;
      const plain = unseal(payloadKey, chunkNonce(index, ++index === chunkCount(bytes)), sealed);
      if (plain === undefined)
        throw damaged(`was changed or cut: it fails authentication from byte ${at}`);
      yield plain.subarray(0, maxBytes - at);
    }
  }
  return { bytes, chunks: chunks(header.payloadKey) };
}
