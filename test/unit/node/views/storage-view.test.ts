import { expect, it } from 'vitest';
import { amplification } from '../../../../src/node/views/storage-view.js';

const MIB = 1024 * 1024;

const levels = [
  { level: 0, files: 1, bytes: 4 * MIB, readBytes: 0, writtenBytes: 5 * MIB },
  { level: 1, files: 1, bytes: 4 * MIB, readBytes: 5 * MIB, writtenBytes: 15 * MIB },
];

const log = {
  ...{ segments: 3, bytes: 140 * MIB, neededBytes: 100 * MIB },
  ...{ writtenBytes: 170 * MIB, indexedBytes: 10 * MIB, movedBytes: 60 * MIB },
  ...{ freedSegments: 1, freedBytes: 30 * MIB, stuckSegments: 0, stuckBytes: 0 },
  ...{ migration: undefined, rebuilt: undefined },
};

it('write amplification counts both logs, including moved values, and the tables', () => {
  expect(amplification({ levels, log }, 100 * MIB)).toBe((170 + 10 + 5 + 15) / 100);
});

it('write amplification is not reported until enough data is written', () => {
  expect(amplification({ levels, log }, 10 * MIB)).toBeUndefined();
});
