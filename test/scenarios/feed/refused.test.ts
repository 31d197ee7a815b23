import { expect, it } from 'vitest';
import type { Step } from '../../../src/core/serial/steps.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import type { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { collect } from '../../support/scan/scan-cluster.js';
import { SerialCluster, A, B, C, via, X, Y } from '../../support/serial/serial-cluster.js';
import {
  present,
  put,
  transact,
  transactionCluster,
} from '../../support/serial/transaction-cluster.js';

const FEED = { changesMs: 86_400_000 };

/** Starts a feed. The result reads what is new, as a consumer that polls. */
async function poller(cluster: BootedCluster): Promise<() => Promise<readonly string[]>> {
  const { client } = cluster.client('consumer', { namespace: NAMESPACE });
  let cursor: string | undefined = await cluster.run(client.changes().ready());
  return async () => {
    const feed = client.changes({ cursor, follow: false });
    const changes = await cluster.run(collect(feed));
    cursor = feed.cursor;
    return changes.map((one) => `${one.keyText()} ${one.text() ?? 'deleted'}`).sort();
  };
}

const lose = (lost: Step['kind']) => (step: Step) =>
  step.kind === lost ? new Promise<never>(() => undefined) : undefined;
const GIFTS = ['a', 'b', 'c', 'old'].map((key) => put(key, 'new'));

it.each([
  ['refused', 'resolve', [present('voucher')]],
  ['aborted', 'decide', []],
] as const)('a transaction that is %s changes nothing in the feed', async (_, lost, conditions) => {
  const { cluster, hooks, send, call, wait } = await transactionCluster(undefined, FEED);
  await call(transact([put('old', 'old')]));
  await wait(100);
  const poll = await poller(cluster);
  hooks.intercept = lose(lost);
  void send(transact(GIFTS, conditions), 'n1', 150);
  await wait(100);
  hooks.intercept = undefined;
  expect(await poll()).toEqual([]);
});

it('delivers a transaction that was acknowledged while its keys are still locked', async () => {
  const { cluster, hooks, call } = await transactionCluster(undefined, FEED);
  const poll = await poller(cluster);
  hooks.intercept = lose('resolve');
  await call(transact(GIFTS));
  hooks.intercept = undefined;
  expect(await poll()).toEqual(['a new', 'b new', 'c new', 'old new']);
});

it('delivers a write beside a later transaction on its key that is refused', async () => {
  const { cluster, hooks, call, wait } = await transactionCluster(undefined, FEED);
  const poll = await poller(cluster);
  await call(transact(GIFTS));
  await wait(10);
  hooks.intercept = lose('resolve');
  await call(transact(GIFTS, [present('voucher')]));
  hooks.intercept = undefined;
  expect(await poll()).toEqual(['a new', 'b new', 'c new', 'old new']);
});

it('a proposal that has lost changes nothing in the feed', async () => {
  const cluster = await SerialCluster.open(FEED);
  const poll = await poller(cluster);
  const { partition } = cluster;
  cluster.silenceOwners();
  cluster.steer(X, { inspect: [A, B], prepare: [A, B], accept: [A] });
  await cluster.run(cluster.send(X, transact([put(`{${partition}}lost`, 'v')]), 200));
  cluster.steer(X, {});
  cluster.steer(Y, { commit: [B, C], ...via(B, C) });
  await cluster.run(cluster.send(Y, transact([put(`{${partition}}won`, 'v')])));
  for (const owner of [A, B, C]) cluster.steer(owner);
  expect(await poll()).toEqual([`{${partition}}won v`]);
});
