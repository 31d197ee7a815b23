import { Readable } from 'node:stream';
import { Input } from '../../../../src/cli/data/input.js';

/** Returns input that arrives in chunks of the given size. */
export function piped(content: string | Buffer, chunkBytes = 65_536, encoding?: string): Input {
  const bytes = Buffer.from(content);
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, i) =>
    bytes.subarray(i * chunkBytes, (i + 1) * chunkBytes),
  );
  return new Input('input', Readable.from(chunks), { encoding });
}
