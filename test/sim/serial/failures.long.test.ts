import { expect, it } from 'vitest';
import type { MetadataChange } from '../../../src/core/metadata/cluster-metadata.js';
import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import { assert } from '../../../src/stdx/assert.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { acceptedByTwo, ADD, GET } from '../../support/serial/scenarios.js';
import { A, B, C, D, SerialCluster, via, X, Y } from '../../support/serial/serial-cluster.js';

it('keeps an open decision when the only next owner loses its disk', async () => {
  const stage = await SerialCluster.open();
  const { metadata } = stage.at(D).node;
  await acceptedByTwo(stage);
  for (const name of [D, X, Y]) stage.steer(name, {});
  const change = {
    kind: 'stage-replication',
    namespace: stage.namespaceId,
    replication: { dc1: 1 },
  } as const;
  for (const entry of [change, { kind: 'begin-plan' } as const])
    await stage.run(metadata.change(() => entry, 5_000));
  await stage.until(() => stage.view(A).metadata.plan?.step === 'write-both');
  await stage.loseDisk(A);
  await stage.scheduler.advance(40_000);
  stage.steer(Y, via(A, C));
  await stage.call(Y, GET);
  for (const name of [A, B, C, D, X, Y]) stage.steer(name);
  await stage.until(() => stage.view(D).metadata.plan === undefined);
  expect(await stage.call(Y, GET)).toMatchObject({ value: '1' });
  expect(stage.verdict()).toBeUndefined();
});

it('removes one of two owners as dead, and keeps the decision that the other has open', async () => {
  const stage = await SerialCluster.open({ replication: { dc1: 2 } });
  await acceptedByTwo(stage, { ...ADD, id: 'once' });
  const holders = [B, C].filter((name) => stage.stateKeys(name, 'open').length > 0);
  expect(holders).toEqual([B]);
  const { nodeId } = stage.at(B).node;
  stage.kill(B);
  for (const name of [A, C]) stage.steer(name);
  await stage.plan({ kind: 'stage-leave', nodeId, isDead: true });

  expect(await stage.call(Y, { ...ADD, id: 'once' })).toMatchObject({ sums: [1] });
  expect(await stage.call(Y, GET)).toMatchObject({ value: '1' });
  expect(stage.verdict()).toBeUndefined();
});

function propose(stage: SerialCluster, entry: MetadataChange): Promise<unknown> {
  return stage.run(stage.at(D).node.metadata.change(() => entry, 5_000));
}

/** Stops `dead` and removes them, until `witnesses` have handed over their proposals. */
async function beginRemoval(
  stage: SerialCluster,
  dead: readonly string[],
  witnesses: readonly string[],
): Promise<void> {
  const nodeIds = dead.map((name) => stage.at(name).node.nodeId);
  for (const name of dead) stage.kill(name);
  await stage.scheduler.advance(30_000);
  for (const name of witnesses) stage.steer(name);
  stage.stallsMoves = true;
  for (const nodeId of nodeIds) await propose(stage, { kind: 'stage-leave', nodeId, isDead: true });
  await propose(stage, { kind: 'begin-plan' });
  await stage.scheduler.advance(10_000);
}

async function cancel(stage: SerialCluster): Promise<void> {
  const { plan } = stage.view(D).metadata;
  assert(plan?.step === 'write-both', 'the ranges are moving');
  await propose(stage, { kind: 'step-plan', plan: plan.id, to: 'cancelled' });
  stage.stallsMoves = false;
}

it('applies an id once after the removal of one of two owners is cancelled', async () => {
  const stage = await SerialCluster.open({ replication: { dc1: 2 } });
  await acceptedByTwo(stage, { ...ADD, id: 'once' });
  await beginRemoval(stage, [B], [A, B, C]);
  await cancel(stage);
  await stage.start(B);
  await stage.scheduler.advance(60_000);
  await stage.loseDisk(A);
  await stage.scheduler.advance(60_000);

  expect(await stage.call(Y, { ...ADD, id: 'once' })).toMatchObject({ sums: [1] });
  expect(stage.verdict()).toBeUndefined();
});

it('decides one history when each half of four owners is removed as dead and returns', async () => {
  const stage = await SerialCluster.open({ replication: { dc1: 2, dc2: 2 } });
  const halves = [
    [A, X],
    [B, Y],
  ] as const;
  for (const name of halves.flat()) stage.steer(name, {});
  for (const [id, holder] of [
    ['p', A],
    ['q', B],
  ] as const) {
    stage.steer(C, { prepare: [holder, X, Y], accept: [holder] });
    await stage.call(C, { ...ADD, id });
    await stage.scheduler.advance(3_000);
  }
  stage.steer(C);
  for (const [live, dead] of [halves, halves.toReversed()]) {
    await beginRemoval(stage, dead, live);
    await cancel(stage);
    for (const name of halves.flat()) stage.steer(name, {});
    for (const name of dead) await stage.start(name);
    await stage.scheduler.advance(3_000);
  }
  for (const name of halves.flat()) stage.steer(name);
  await stage.scheduler.advance(10_000);

  for (const id of ['p', 'q']) await stage.call(C, { ...ADD, id });
  expect(await stage.call(C, GET)).toMatchObject({ value: '2' });
  expect(stage.verdict()).toBeUndefined();
});

it('carries a committed proposal whose predecessor no survivor can supply', async () => {
  const stage = await SerialCluster.open({ replication: { dc1: 2, dc2: 2 } });
  for (const name of [A, B, X, Y]) stage.steer(name, {});
  stage.steer(C, via(A, B, Y));
  await stage.call(C, ADD);
  stage.steer(C, { ...via(A, B, Y), commit: [A] });
  await stage.call(C, ADD);
  // A read that finishes the second addition opens it again on A.
  stage.steer(D, { ...via(B, X, Y), accept: [A] });
  await stage.call(D, GET);
  await beginRemoval(stage, [B, Y], [A, X, C, D]);
  stage.stallsMoves = false;
  await stage.until(() => stage.view(D).metadata.plan === undefined);

  expect(await stage.call(C, GET)).toMatchObject({ value: '2' });
  expect(stage.verdict()).toBeUndefined();
});

it('carries a decision that only one survivor has, as its head', async () => {
  const stage = await SerialCluster.open({ replication: { dc1: 2, dc2: 2 } });
  for (const name of [A, B, X, Y]) stage.steer(name, {});
  stage.steer(C, { prepare: [B, X, Y], accept: [X] });
  await stage.call(C, ADD);
  await stage.scheduler.advance(3_000);
  stage.steer(C, { ...via(A, B, Y), commit: [A] });
  await stage.call(C, ADD);
  const open = (names: readonly string[]): number =>
    names.flatMap((name) => stage.stateKeys(name, 'open')).length;
  expect([open([A]), open([X]), open([C, D])]).toEqual([0, 1, 0]);
  await beginRemoval(stage, [B, Y], [A, X, C, D]);

  // The repair that would copy the head may have started without A.
  expect(open([C, D])).toBe(1);
  stage.stallsMoves = false;
  await stage.until(() => stage.view(D).metadata.plan === undefined);
  expect(await stage.call(C, GET)).toMatchObject({ value: '1' });
  expect(stage.verdict()).toBeUndefined();
});

it.each([
  ['on the only replica', 1, [A], undefined],
  ['on one of two replicas', 2, [A], undefined],
  ['on two of three replicas', 3, [A, B], undefined],
  ['beside a lost disk', 3, [B], A],
] as const)('replaces a corrupt head %s', async (...[, dc1, names, lost]) => {
  const stage = await SerialCluster.open({ replication: { dc1 } });
  await stage.call(X, ADD);
  for (const name of names) {
    stage
      .machine(name)
      .disk.damage(SHARD_FOLDER, stage.stateKeys(name, 'head')[0]!, (value) => value.with(0, 9));
    await stage.run(stage.drain(name));
    await stage.start(name);
  }
  if (lost !== undefined) await stage.loseDisk(lost);
  await stage.call(A, GET);
  await stage.scheduler.advance(lost === undefined ? 5_000 : 40_000);
  expect(await stage.call(Y, ADD)).toMatchObject({ sums: [2] });
});

it('stores no new writes on a full disk, and applies none without room on a quorum', async () => {
  const stage = await SerialCluster.open();
  for (const [name, kind] of [
    [C, 'applied'],
    [B, 'not_applied'],
  ] as const) {
    stage.machine(name).disk.setFreeBytes(1_000_000);
    await stage.scheduler.advance(2_500);
    for (let i = 0; i < 2; i++) expect(await stage.call(A, ADD)).toMatchObject({ kind });
  }
  expect(stage.machine(C).disk.keys(SHARD_FOLDER, DATA_KEYS)).toEqual([]);
});
