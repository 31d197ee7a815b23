import { expect, it } from 'vitest';
import type { LogFolder } from '../../../../src/env/storage.js';
import { KeyFiles } from '../../../../src/store/log/key-files.js';
import { LOG_LIMITS } from '../../../../src/store/log/log-limits.js';

it('key files take turns with two buffers, and keep their own content', async () => {
  const buffers = new Set<ArrayBufferLike>();
  const contents: number[][] = [];
  const create: LogFolder['create'] = async (_, content) => {
    buffers.add(content.buffer);
    contents.push([...content]);
  };
  const files = { create } as LogFolder;
  const keyFiles = new KeyFiles({ files, limits: LOG_LIMITS, lengths: new Map() });
  for (let segment = 1; segment <= 6; segment++) {
    keyFiles.seal(segment - 1);
    keyFiles.begin(10_000 + 100 * segment);
    keyFiles.add(Uint8Array.of(segment));
    await keyFiles.idle();
  }
  expect(contents).toEqual([[1], [2], [3], [4], [5]]);
  expect(buffers.size).toBe(2);
});
