import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { replay } from './transcript.js';

const folder = new URL('transcripts/', import.meta.url);

/**
 * Each transcript is both a worked example and a golden test. The indented lines are output, which
 * `vitest -u` regenerates.
 */
describe('Paxos', () => {
  for (const file of readdirSync(folder)) {
    const name = file.replace('.txt', '').replaceAll('-', ' ');
    it(`matches the transcript "${name}"`, async () => {
      const path = new URL(file, folder);
      const transcript = readFileSync(path, 'utf8');
      expect(transcript).toMatch(/^> /m);
      await expect(replay(transcript)).toMatchFileSnapshot(path.pathname);
    });
  }
});
