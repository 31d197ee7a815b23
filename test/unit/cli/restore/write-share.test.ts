import { expect, it } from 'vitest';
import type { RestoreWriter } from '../../../../src/cli/restore/restore-writer.js';
import { writeShare } from '../../../../src/cli/restore/write-share.js';

it.for([
  { keys: 0, expected: [] },
  { keys: 4, expected: [0.5] },
])('a worker that streams 2 keys and owns $keys reports $expected', async ({ keys, expected }) => {
  const shares: number[] = [];
  const write: RestoreWriter['write'] = async ({ onKeys }) => onKeys(2, 20);
  const task = {
    writer: { write, windowKeys: 0 },
    targets: [{ id: 1 }],
    version: { ms: 1, logical: 0, writerHi: 0, writerLo: 1 },
    snapshot: {
      namespaces: [{ namespace: { id: 1 }, own: { keys, sizeBytes: 10 * keys } }],
      streamed: { read: () => [], meet: () => undefined },
      eachPiece: async (stage: string, work: (piece: object) => Promise<unknown>) =>
        stage.startsWith('write') ? [await work({ keysBefore: 0, bytesBefore: 0 })] : [],
    },
    onProgress: (_: string, done: number, total: number) => shares.push(done / total),
  };
  const { written } = await writeShare(task as unknown as Parameters<typeof writeShare>[0]);
  expect({ written, shares }).toEqual({ written: 2, shares: expected });
});
