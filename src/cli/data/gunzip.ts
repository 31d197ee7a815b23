import { pipeline, Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { KvError } from '../../core/errors.js';
import { asError } from '../../stdx/as-error.js';
import { invalidInput } from './file-errors.js';

const SIGNATURE = Buffer.from([0x1f, 0x8b]);
const CHUNK_BYTES = 64 * 1024;

/** Yields the bytes of a stream, unpacked if they start like gzip. @throws KvError */
export async function* unpacked(
  name: string,
  source: AsyncGenerator<Buffer>,
  onGzip?: () => void,
): AsyncGenerator<Buffer> {
  let start: Buffer = Buffer.alloc(0);
  while (start.length < SIGNATURE.length && start.equals(SIGNATURE.subarray(0, start.length))) {
    const next = await source.next();
    if (next.done === true) break;
    start = Buffer.concat([start, next.value]);
  }
  let packedBytes = start.length;
  async function* bytes(): AsyncGenerator<Buffer> {
    yield start;
    for await (const chunk of source) {
      packedBytes += chunk.length;
      yield chunk;
    }
  }
  if (!start.subarray(0, SIGNATURE.length).equals(SIGNATURE)) {
    yield* bytes();
    return;
  }
  onGzip?.();
  const gunzip = createGunzip({ chunkSize: CHUNK_BYTES });
  // An error of either stream reaches the reader of `gunzip`.
  pipeline(Readable.from(bytes(), { objectMode: false }), gunzip, () => undefined);
  try {
    yield* gunzip as AsyncIterable<Buffer>;
    // zlib ends quietly at a zero byte behind the compressed data, whatever follows it.
    if (gunzip.bytesWritten < packedBytes) throw new Error('other data follows its end');
  } catch (error) {
    if (error instanceof KvError) throw error;
    const reason = asError(error).message;
    throw invalidInput(`${name} is a damaged gzip file (${reason}): copy or compress it again`);
  }
}
