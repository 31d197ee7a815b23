import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { EARLIER_RELEASES, wayBackNotice } from '../../../src/core/releases.js';

it('lists every release of the changelog but the current one', () => {
  const changelog = readFileSync(new URL('../../../CHANGELOG.md', import.meta.url), 'utf8');
  expect(EARLIER_RELEASES.map(({ release }) => release)).toEqual(
    changelog.match(/(?<=^## )[\d.]+/gm)?.slice(1),
  );
});

it.each([
  ['metadata', 7, 8, '0.3.0'],
  ['metadata', 2, 8, '0.3.0 or earlier'],
  ['metadata', 2, 10, '0.5.0 or earlier'],
  ['metadata', 6, 7, '0.2.0'],
  ['metadata', 7, 7, undefined],
  ['metadata', 2, 6, undefined],
  ['data', 1, 2, '0.1.0'],
  ['data', 2, 2, undefined],
] as const)('%s format %i to %i ends the way back to %s', (...[kind, from, to, releases]) => {
  expect(wayBackNotice(kind, from, to)?.match(/kv (.*),/)?.[1]).toBe(releases);
});
