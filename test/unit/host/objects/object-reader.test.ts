import { expect, it } from 'vitest';
import { forwardReads } from '../../../../src/host/objects/object-reader.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';

it.each([1, 7, 100, 5000])(
  'reads overlapping and distant ranges from borrowed chunks of %i bytes',
  async (size) => {
    const content = new SeededRandom(size).bytes(4000);
    function* chunks(): Generator<Uint8Array> {
      for (let at = 0; at < content.length; at += size) {
        const chunk = content.slice(at, at + size);
        yield chunk;
        chunk.fill(0);
      }
    }
    const read = forwardReads({ bytes: content.length, chunks: chunks() });
    for (let [at, step] = [0, 0]; at <= content.length; at += content[step++]! % 64) {
      const length = content[step++]! % 128;
      expect(await read(at, length)).toEqual(content.slice(at, at + length));
    }
  },
);
