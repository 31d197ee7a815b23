import { expect, it } from 'vitest';
import { PageRead } from '../../../src/node/pages/page-read.js';
import { RecentDeaths } from '../../../src/store/tombstones/recent-deaths.js';
import { RunList } from '../../../src/store/tombstones/run-list.js';
import { STORIES } from '../../support/scan/deleted-keys.js';
import { inMethod } from '../../support/sim/find-violation.js';

type Plant = ReturnType<typeof inMethod>;

const omittingSilently = inMethod(
  PageRead.prototype,
  'run',
  (run) =>
    async function (this: PageRead) {
      return { ...(await run.call(this)), omitted: undefined };
    },
);

const noting = (tombstone: boolean): Plant =>
  inMethod(
    RunList.prototype,
    'note',
    (note) =>
      function (this: RunList, dataKey, record) {
        if (record.tombstone === tombstone) note.call(this, dataKey, record);
      },
  );

const BUGS: readonly (readonly [string, keyof typeof STORIES, Plant])[] = [
  ['an omitted tombstone is not looked up', 'staleValue', omittingSilently],
  ['an omitted sibling set is not looked up', 'staleSibling', omittingSilently],
  ["a voter's omitted tombstone is not looked up", 'staleVoter', omittingSilently],
  ['a value does not split its run', 'valueInKnownRun', noting(true)],
  ["a tombstone does not raise its run's version", 'deleteInKnownRun', noting(false)],
  [
    'the third question omits a new tombstone',
    'deleteBetweenQuestions',
    inMethod(RecentDeaths.prototype, 'since', () => () => []),
  ],
];

it.each(BUGS)('a scan goes wrong when %s', async (_, story, plant) => {
  const takeOut = plant();
  const { shown, live } = await STORIES[story]().finally(takeOut);
  expect(shown).not.toEqual(live);
});
