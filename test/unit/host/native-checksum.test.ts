import { afterEach, expect, it } from 'vitest';
import { loadNativeChecksum } from '../../../src/host/native-checksum.js';
import { LogRecorder } from '../../../src/sim/recorders.js';
import { crc32c, useNativeCrc32c } from '../../../src/stdx/crc32c.js';

afterEach(() => {
  useNativeCrc32c(undefined);
});

it('the native checksum equals the portable one for any offset, length and seed', async () => {
  const bytes = Uint8Array.from({ length: 70_000 }, (_, i) => Math.imul(i, 0x9e3779b1) >>> 24);
  const checksums = (): number[] =>
    [255, 256, 769, 10_022, 65_537, undefined].flatMap((length) =>
      [0, 1, 0x8000_0000, 0xffff_ffff].map((seed, at) => crc32c(bytes.subarray(at), seed, length)),
    );
  useNativeCrc32c(undefined);
  const portable = checksums();
  // This stays in place if the addon does not load.
  useNativeCrc32c(() => 0);
  await loadNativeChecksum(new LogRecorder().logger('test'));

  expect(checksums()).toEqual(portable);
});
