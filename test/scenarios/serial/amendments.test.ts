import { expect, it } from 'vitest';
import { GroupCluster, OWNERS, X, Y } from '../../support/serial/group-cluster.js';

const TRANSFER = {
  changes: [
    { cell: 'a', add: -5 },
    { cell: 'b', add: 5 },
  ],
} as const;

/** Returns a function that tells by how much the sum of a metric over all nodes has risen. */
function riseOf(stage: GroupCluster, name: string): () => number {
  const sum = (): number =>
    stage.running().reduce((total, { metrics }) => total + metrics.value(name), 0);
  const before = sum();
  return () => sum() - before;
}

it('a transfer between quiet partitions takes two ballots, and leaves nothing to finish', async () => {
  const stage = await GroupCluster.open();
  const kinds = new Set<string>();
  stage.loses = ({ kind }) => !kinds.add(kind);
  const ballots = riseOf(stage, 'kv_serial_ballots_total');
  const amendments = riseOf(stage, 'kv_serial_amendments_total');
  await stage.call(X, TRANSFER);
  await stage.scheduler.advance(500);
  expect(await stage.verdict()).toBeUndefined();
  expect([ballots(), amendments()]).toEqual([2, 2]);
  expect(kinds).not.toContain('commit');
  expect(kinds).not.toContain('commits');
  for (const name of ['kv_serial_open_proposals', 'kv_serial_intents'])
    expect(OWNERS.map((owner) => stage.at(owner).metrics.value(name))).toEqual([0, 0, 0]);
});

it('a replica that misses an amendment gets it as a commit', async () => {
  const stage = await GroupCluster.open();
  stage.loses = ({ kind, to }) => kind === 'amend' && to === 'n1';
  const ballots = riseOf(stage, 'kv_serial_ballots_total');
  await stage.call(X, TRANSFER);
  expect(ballots()).toBe(2);
  stage.kill('n2');
  const later = riseOf(stage, 'kv_serial_ballots_total');
  expect(await stage.verdict()).toBeUndefined();
  expect(later()).toBe(0);
});

it('a replica that misses an amendment and its commit gets a hint', async () => {
  const stage = await GroupCluster.open();
  const resolve = stage.hold(X, 'resolve', 'b');
  await stage.call(X, TRANSFER);
  const hinted: string[] = [];
  stage.loses = ({ from, to, kind }) => {
    if (kind === 'write') hinted.push(to);
    return from === X && to === 'n1' && kind !== 'write';
  };
  resolve.deliver();
  await stage.until(() => hinted.length > 0);
  expect(new Set(hinted)).toEqual(new Set(['n1']));
});

it('the id of an amended transfer survives a restart of all owners', async () => {
  const stage = await GroupCluster.open();
  await stage.call(X, { id: 'once', ...TRANSFER });
  for (const name of OWNERS) stage.kill(name);
  await stage.run(Promise.all(OWNERS.map((name) => stage.start(name))));
  await stage.until(() => stage.isSettled(5));
  expect(await stage.call(Y, { id: 'once', ...TRANSFER })).toMatchObject({ kind: 'applied' });
  expect(await stage.verdict()).toBeUndefined();
});

it('a replica that has amended a decision supplies it to one that has missed it', async () => {
  const stage = await GroupCluster.open({ sharesTag: true });
  const resolve = stage.hold(X, 'resolve', 'b');
  stage.loses = ({ from, to }) => from === 'n3' && to === 'n2';
  await stage.call(X, TRANSFER);
  // Only n1 amends the intent's decision. It then accepts a rival, which n2 cannot take yet.
  stage.loses = ({ from, to, kind }) =>
    (from === X && to !== 'n1') ||
    (from === X && kind !== 'amend') ||
    (from === Y && (kind === 'commit' || kind === (to === 'n1' ? 'prepare' : 'accept')));
  const accept = stage.hold(Y, 'accept', 'b');
  void stage.begin(Y, { changes: [{ cell: 'note', set: 'x' }] });
  await stage.scheduler.advance(5);
  resolve.deliver();
  await stage.scheduler.advance(5);
  accept.deliver();
  stage.kill('n3');
  await stage.scheduler.advance(5);
  stage.loses = () => false;
  expect(await stage.verdict()).toBeUndefined();
});
