import { expect, it } from 'vitest';
import type { RestoreWriter } from '../../../../src/cli/restore/restore-writer.js';
import { writeShare } from '../../../../src/cli/restore/write-share.js';

it.for([
  { keys: 0, jobs: 1, expected: [] },
  { keys: 4, jobs: 1, expected: [0.5] },
  { keys: 8, jobs: 2, expected: [0.5] },
  // Only four pieces are left for the processes.
  { keys: 16, jobs: 8, expected: [0.5] },
])(
  'one of $jobs processes that streams 2 of $keys keys reports $expected',
  async ({ keys, jobs, expected }) => {
    const shares: number[] = [];
    const write: RestoreWriter['write'] = async ({ onKeys }) => onKeys(2, 20);
    const task = {
      writer: { write, writeIds: () => undefined, windowKeys: 0 },
      share: { worker: 1, workers: 1, job: 0, jobs },
      targets: [{ id: 1 }],
      version: { ms: 1, logical: 0, writerHi: 0, writerLo: 1 },
      snapshot: {
        namespaces: [{ namespace: { id: 1 }, own: { keys, sizeBytes: 10 * keys }, ids: () => [] }],
        streamed: { read: () => [], meet: () => undefined },
        eachPiece: async (stage: string, work: (piece: object) => Promise<unknown>) =>
          stage.startsWith('write')
            ? [await work({ fromToken: 0, toToken: 2 ** 30, keysBefore: 0, bytesBefore: 0 })]
            : [],
      },
      onProgress: (_: string, done: number, total: number) => shares.push(done / total),
    };
    const { written } = await writeShare(task as unknown as Parameters<typeof writeShare>[0]);
    expect({ written, shares }).toEqual({ written: 2, shares: expected });
  },
);
