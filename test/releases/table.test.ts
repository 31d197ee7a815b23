import { expect, it } from 'vitest';
import { EARLIER_RELEASES } from '../../src/core/releases.js';
import { earlierBuild, RELEASE_NAMES } from '../support/processes/earlier-build.js';

it('has a row for every earlier release', () => {
  expect(RELEASE_NAMES.toReversed()).toEqual(EARLIER_RELEASES.map(({ release }) => release));
});

it('says how to get a commit that a shallow clone lacks', async () => {
  await expect(earlierBuild('0'.repeat(40))).rejects.toThrow('git fetch --unshallow');
});
