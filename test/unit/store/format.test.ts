import { expect, it } from 'vitest';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import {
  checkFormat,
  FORMAT_FILE,
  hasRecordLog,
  noteRecordLog,
} from '../../../src/store/format.js';

it('a new directory starts with format 1 and is accepted from then on', async () => {
  const disk = new MemoryDisk();
  await checkFormat(disk);
  expect(await disk.readFile(FORMAT_FILE)).toEqual(utf8Encode('kv-data 1\n'));
  expect(await hasRecordLog(disk)).toBe(false);
  expect(await checkFormat(disk)).toContain('cannot downgrade to kv 0.1.0');
  await noteRecordLog(disk);
  expect(await hasRecordLog(disk)).toBe(true);
  expect(await checkFormat(disk)).toBeUndefined();
});

it.each(['kv-data 4\n', '', 'kv-data 1', '\u0000garbage'])(
  'a directory with format %j is rejected and left unchanged',
  async (format) => {
    const disk = new MemoryDisk();
    await disk.replaceFile(FORMAT_FILE, utf8Encode(format));
    await expect(checkFormat(disk)).rejects.toMatchObject({ code: 'KV_FORMAT_UNKNOWN' });
    expect(await disk.readFile(FORMAT_FILE)).toEqual(utf8Encode(format));
  },
);
