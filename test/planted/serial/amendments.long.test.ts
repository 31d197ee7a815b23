import { expect, it } from 'vitest';
import { Acceptor } from '../../../src/node/serial/paxos/acceptor.js';
import { Round } from '../../../src/node/serial/paxos/round.js';
import { GroupCluster, X, Y } from '../../support/serial/group-cluster.js';
import { inMethod } from '../../support/sim/find-violation.js';

type Plant = ReturnType<typeof inMethod>;
/** Plays a history, and returns the checker's complaint, if any. */
type Story = () => Promise<string | undefined>;

/** The partition of `a` decides on n2, and n3 proposes the intent on `b`. */
const TRANSFER = {
  changes: [
    { cell: 'a', add: -5 },
    { cell: 'b', add: 5 },
  ],
} as const;

const amendmentLost: Story = async () => {
  const stage = await GroupCluster.open();
  const resolve = stage.hold(X, 'resolve', 'b');
  await stage.call(X, TRANSFER);
  stage.loses = ({ kind }) => kind === 'amend';
  resolve.deliver();
  stage.loses = () => false;
  await stage.scheduler.advance(50);
  return await stage.verdict();
};

/** Two transactions test `b`. The first one ends while the second holds its lock too. */
const lockShared: Story = async () => {
  const stage = await GroupCluster.open();
  const tests = [{ cell: 'b', is: '' }] as const;
  const resolve = stage.hold(X, 'resolve', 'b');
  await stage.call(X, { tests, changes: [{ cell: 'a', add: 1 }] });
  const decide = stage.hold(Y, 'decide', 'note');
  stage.loses = ({ kind }) => kind === 'commits';
  const second = stage.begin(Y, { tests, changes: [{ cell: 'note', set: 'x' }] });
  await stage.scheduler.advance(50);
  resolve.deliver();
  await stage.scheduler.advance(50);
  await stage.call(X, { changes: [{ cell: 'b', add: 1 }] });
  await stage.call(X, { get: 'note' });
  decide.deliver();
  await stage.run(second);
  return await stage.verdict();
};

/** Only n2 amends the decision in `a`. n3 fetches it as its amendment, and n1 skips both. */
const amendedOnOne: Story = async () => {
  const stage = await GroupCluster.open();
  const forget = stage.hold(X, 'forget', 'a');
  stage.loses = ({ from, to }) => from === 'n2' && to === 'n3';
  await stage.call(X, TRANSFER);
  stage.loses = ({ from, to, kind }) =>
    kind === 'write' ||
    (kind === 'amend' && to !== 'n2') ||
    (from === 'n2' && to === 'n1' && kind !== 'commit');
  forget.deliver();
  await stage.scheduler.advance(50);
  stage.kill('n2');
  stage.loses = () => false;
  return await stage.verdict();
};

/** n1 and n2 decide a write beside the intent, under a ballot below the commit's version. Only n3 amends. */
const rivalBeforeCommit: Story = async () => {
  const stage = await GroupCluster.open({ sharesTag: true });
  const decide = stage.hold(X, 'decide', 'a');
  const transfer = stage.begin(X, TRANSFER);
  await stage.scheduler.advance(20);
  stage.loses = ({ from, to, kind }) =>
    kind === 'write' ||
    (from === X && (kind === 'resolve' || kind === 'prepare')) ||
    (from === Y && (kind === 'commit' ? to === 'n2' : to === 'n3'));
  const accept = stage.hold(Y, 'accept', 'b');
  const write = stage.begin(Y, { changes: [{ cell: 'note', set: 'x' }] });
  await stage.scheduler.advance(20);
  decide.deliver();
  await stage.run(transfer);
  await stage.scheduler.advance(20);
  accept.deliver();
  expect(await stage.run(write)).toMatchObject({ kind: 'applied' });
  stage.loses = ({ kind }) => kind === 'write' || kind === 'commit';
  stage.kill('n1');
  await stage.scheduler.advance(20);
  stage.loses = ({ kind }) => kind === 'write';
  return await stage.verdict();
};

const uncounted = inMethod(
  Round.prototype,
  'amend',
  (right) =>
    async function (this: Round, amendment) {
      await right.call(this, amendment);
      return true;
    },
);

const anyDecision = inMethod(
  Acceptor.prototype,
  'handle',
  (right) =>
    function (this: Acceptor, ...[register, request, done]) {
      const version = register.open?.ballot;
      const isAmend = request.kind === 'amend' && version !== undefined;
      right.call(this, register, isAmend ? { ...request, version } : request, done);
    },
);

const onlyOwnChanges = inMethod(
  Acceptor.prototype,
  'handle',
  (right) =>
    function (this: Acceptor, ...[register, request, done]) {
      const { open } = register;
      if (request.kind === 'amend' && open !== undefined)
        register.open = { ...open, proposal: { ...open.proposal, records: [] } };
      right.call(this, register, request, done);
    },
);

const ballotOfCommit = inMethod(
  Acceptor.prototype,
  'handle',
  (right) =>
    function (this: Acceptor, ...[register, request, done]) {
      right.call(this, register, request, (reply) => {
        const { version } = register.head ?? {};
        if (request.kind === 'amend' && version) register.head = { ballot: version, version };
        done(reply);
      });
    },
);

it.each<[bug: string, story: Story, plant: Plant]>([
  ['counts without a quorum', amendmentLost, uncounted],
  ['empties the lock table of a later decision', lockShared, anyDecision],
  ['leaves out the records of its decision', amendedOnOne, onlyOwnChanges],
  ["has the ballot of the transaction's commit", rivalBeforeCommit, ballotOfCommit],
])('the checker catches an amendment that %s', async (_, story, plant) => {
  expect(await story()).toBeUndefined();
  const takeOut = plant();
  expect(await story().finally(takeOut)).toMatch(/no order of the operations/);
});
