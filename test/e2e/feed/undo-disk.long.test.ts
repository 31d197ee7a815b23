import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { UndoFile } from '../../../src/cli/feed/undo-file.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { SmallDisk } from '../../support/processes/small-disk.js';
import { Stage } from '../../support/processes/stage.js';

const stage = new Stage();

afterAll(() => stage.clear());

it('a default undo file leaves room for the cursor on a disk that it fills', async () => {
  const { outside } = await SmallDisk.mount(stage, 'small', 256 * 1024);
  const cursorPath = join(outside, 'cursor');
  const undo = await UndoFile.prepare({
    path: undefined,
    name: join(outside, 'undo.jsonl'),
    namespace: 'copy',
    cursorPath,
    env: { XDG_STATE_HOME: outside },
    onCreated: () => Promise.resolve(),
  });
  const values = [{ value: utf8Encode('v'.repeat(3000)) }];
  const fill = async (): Promise<void> => {
    for (let i = 0; i < 100; i++) await undo.save({ key: utf8Encode(`k${i}`), values });
  };
  await expect(fill()).rejects.toMatchObject({ code: 'KV_IO_FAILED' });
  await undo.close();
  expect(() => writeFileSync(cursorPath, 'c'.repeat(16_384))).not.toThrow();
});
