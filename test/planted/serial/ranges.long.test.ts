import { expect, it } from 'vitest';
import { PageRead } from '../../../src/node/pages/page-read.js';
import { Draft } from '../../../src/node/serial/paxos/draft.js';
import { RangeDraft } from '../../../src/node/serial/paxos/range-draft.js';
import { Round } from '../../../src/node/serial/paxos/round.js';
import { RANGE_STORIES } from '../../support/serial/range-stories.js';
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

const ignoringProposal = inMethod(
  Round.prototype,
  'prepare',
  (prepare) =>
    async function (this: Round, ...given) {
      const basis = await prepare.apply(this, given);
      const open = basis?.quorumState.proposal?.version.ms;
      const ranges = basis?.scanned?.entries().map(([name, range]) => {
        const copies = range.copies.filter(({ record }) => record.version.ms !== open);
        return [name, { ...range, copies }] as const;
      });
      return basis && { ...basis, scanned: ranges && new Map(ranges) };
    },
);

const ignoringBatch = inMethod(
  RangeDraft.prototype,
  'liveIn',
  (liveIn) =>
    function (this: RangeDraft, range) {
      const stored = new Set(this.storedIn(range).map((key) => key.toHex()));
      return liveIn.call(this, range).filter(({ key }) => stored.has(key.toHex()));
    },
);

const BUGS: readonly (readonly [string, keyof typeof RANGE_STORIES, Plant])[] = [
  [
    'a listed key is not looked up',
    'a listed key is live only on a stale replica',
    omittingSilently,
  ],
  [
    'an unlisted key is not looked up',
    'an unlisted key is live only on a stale replica',
    omittingSilently,
  ],
  ['the newest proposal does not count', 'a new key is only in an open proposal', ignoringProposal],
  [
    "the batch's own writes do not count",
    'another call of the same batch adds a key',
    ignoringBatch,
  ],
  [
    'a part of a range passes for the whole',
    'a key appears behind more expired keys than a ballot reads',
    inMethod(RangeDraft.prototype, 'canJudge', () => () => true),
  ],
  [
    'an expiry gets no tombstone',
    'a key expires',
    inMethod(Draft.prototype, 'expire', () => () => undefined),
  ],
];

it.each(BUGS)('a range is judged wrong when %s', async (_, name, plant) => {
  const { expected, play } = RANGE_STORIES[name];
  const takeOut = plant();
  expect(await play().finally(takeOut)).not.toBe(expected);
});
