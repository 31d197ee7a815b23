import { expect, it } from 'vitest';
import { CursorFile } from '../../../../src/cli/feed/cursor-file.js';
import { changesGap } from '../../../../src/node/feed/note-sources.js';

const gap = changesGap('n1 lost its notes; n2 is down');

it("a mirror's advice replaces the node's, and keeps the cause of the gap", () => {
  expect(new CursorFile('a.cursor').explain(gap, { text: 'add --mend', hints: [] })).toMatchObject({
    code: 'KV_CHANGES_GAP',
    message: expect.stringMatching(/n1 lost its notes; n2 is down; add --mend$/) as unknown,
  });
});

it('another consumer is told to take a snapshot, and to move its file', () => {
  expect(String(new CursorFile('a.cursor').explain(gap))).toMatch(/--snapshot.*move a\.cursor/);
});
