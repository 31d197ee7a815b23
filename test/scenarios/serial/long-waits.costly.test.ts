import { expect, it, onTestFinished, vi } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { LIMITS } from '../../../src/core/limits.js';
import { isSame } from '../../../src/core/serial/paxos-rules.js';
import type { StepOf } from '../../../src/core/serial/steps.js';
import { ReplicaRouter } from '../../../src/node/routing/replica-router.js';
import { SERIAL_LIMITS } from '../../../src/node/serial/serial-limits.js';
import type { NodeRun } from '../../../src/sim/node-run.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { LOG_LIMITS } from '../../../src/store/log/log-limits.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { marketplace, move, plus, WHERE } from '../../support/serial/busy-keys.js';
import { add, transact, transactionCluster } from '../../support/serial/transaction-cluster.js';

const TRANSFER = { writes: [plus('a', -5), plus('b', 5)] };

/** The simulator's small log holds each write for 50 ms once it has 32 KiB of garbage. */
function withUsualLog(cluster: SimCluster): void {
  withLittleUpkeep(cluster);
  cluster.logLimits = LOG_LIMITS;
}

const waitsOn = ({ metrics }: NodeRun): number => metrics.value('kv_serial_blocked_total');

/** Reads one of eight payers, and adds to the merchant and the fees without reading those. */
function charge(kv: KvClient, nth: number): Promise<void> {
  const payer = `payer-${nth % 8}`;
  return kv.transaction(async (t) => {
    await t.get(payer);
    t.put(payer, `${nth}`);
    t.add('merchant', 1);
    t.add('fees', 1);
  }, WHERE);
}

it('if one sync in five is slow, 40 functions commit more than one, and their surplus is refused', async () => {
  const { cluster, rush, numberOf } = await marketplace(withUsualLog);
  cluster.diskDelayMs = (_, step) =>
    step === 'sync' && cluster.random.nextFloat() < 0.2 ? 100 : 0;
  const alone = await cluster.run(rush(1, 20, charge));
  const many = await cluster.run(rush(40, 120, charge));
  expect.soft(many.perSecond).toBeGreaterThan(alone.perSecond);
  const kinds = many.errors.map(({ code, outcome }) => `${code} ${outcome}`);
  expect.soft(kinds.filter((kind) => kind !== 'KV_CONTENDED not_applied')).toEqual([]);
  expect(await numberOf('fees')).toBe(20 + many.results.length);
});

it.each([600, 1_500])(
  'no function fails if the node that keeps its line pauses for %i ms',
  async (ms) => {
    const { cluster, rush } = await marketplace(withUsualLog);
    cluster.diskDelayMs = (_, step) => (step === 'sync' ? 8 : 0);
    const moving = rush(30, 150, (kv) => move(kv));
    await cluster.scheduler.advance(500);
    const { process } = cluster.running().reduce((a, b) => (waitsOn(a) > waitsOn(b) ? a : b));
    process.pause();
    await cluster.scheduler.advance(ms);
    process.resume();
    expect((await cluster.run(moving)).errors).toEqual([]);
  },
);

it('a long call outlasts the loss of the messages of a ballot', async () => {
  const { cluster, send, wait } = await transactionCluster();
  for (const peer of ['n2', 'n3']) cluster.network.cut('n1', peer);
  const adding = send(transact([add('a', 1), add('b', 1)]), 'n1', LIMITS.clientTotalMs);
  await wait(20);
  cluster.network.healAll();
  // Other replies show that the voters are not frozen.
  for (let i = 0; i < 3; i++) {
    await cluster.execute('n1', { kind: 'get', key: 'other', level: 'all' });
    await wait(500);
  }
  expect(await cluster.run(adding)).toMatchObject({ sums: [1n, 1n] });
});

it('a function with a turn borrows the busy keys that it has not read', async () => {
  const { cluster, hooks, rush, warmUp } = await marketplace();
  await warmUp();
  const borrowed = new Set<number | undefined>();
  hooks.intercept = (step) => {
    if (step.kind === 'decide' && step.part.turn !== undefined) borrowed.add(step.borrowed?.length);
    return undefined;
  };
  const { errors } = await cluster.run(rush(16, 48, charge));
  expect(errors).toEqual([]);
  // The merchant, but never the payer, whose reservation only the call's own step ends.
  expect(borrowed).toEqual(new Set([1]));
});

it('a slow loan gets the age of an older call, and its second intent is freed at once', async () => {
  const { cluster, hooks, send, wait, warmUp, total, numberOf } = await marketplace();
  await warmUp();
  const [decided, lent] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const payment = [add('fees', 1), add('merchant', 1)];
  hooks.intercept = ({ kind }, _, run) =>
    kind === 'decide' ? decided.promise.then(run) : undefined;
  const old = send(transact([...payment, add('payer', -2)]));
  await wait(10);
  const loans: StepOf<'intend'>[] = [];
  hooks.intercept = (step, partition, run) =>
    step.kind === 'intend' && partition === 'merchant' && loans.push(step) === 1
      ? lent.promise.then(run)
      : undefined;
  const young = send(transact(payment));
  await wait(10);
  decided.resolve();
  expect(await cluster.run(Promise.all([young, old]))).toMatchObject([
    { sums: [1n, 1n] },
    { sums: [2n, 2n, -2n] },
  ]);
  expect(loans.map(({ attempt }) => isSame(attempt, loans[0]?.attempt))).toEqual([
    true,
    true,
    false,
  ]);
  await wait(50);
  lent.resolve();
  await wait(3 * SERIAL_LIMITS.lateCommitMs);
  expect(total('kv_serial_intents')).toBe(0);
  expect(await numberOf('merchant')).toBe(2);
});

it('a late copy of a loan locks nothing once the loan has ended', async () => {
  const { cluster, hooks, call, wait, warmUp, total } = await marketplace();
  await warmUp();
  const loans: (() => Promise<unknown>)[] = [];
  hooks.intercept = (step, _, run) => {
    if (step.kind === 'intend') loans.push(run);
    return undefined;
  };
  await call(transact([add('fees', 1), add('merchant', 1)]));
  await wait(10);
  expect(await cluster.run(loans[0]!())).toEqual({ kind: 'declined' });
  await wait(3 * SERIAL_LIMITS.lateCommitMs);
  expect(total('kv_serial_intents')).toBe(0);
});

it.each(['an intent', 'a loan'])(
  'a call goes on if a waiter has ended an early copy of %s',
  async (kind) => {
    const { cluster, hooks, send, call, wait, warmUp } = await marketplace();
    if (kind === 'a loan') await warmUp();
    const late = Promise.withResolvers<void>();
    hooks.intercept = (step, _, run) => {
      if (step.kind !== 'intend') return undefined;
      hooks.intercept = undefined;
      return run()
        .then(() => late.promise)
        .then(run);
    };
    const paid = send(transact([add('fees', 1), add('merchant', 1)]), 'n1', LIMITS.clientTotalMs);
    await wait(10);
    await call(transact([add('merchant', 5)]), 'n1', LIMITS.clientTotalMs);
    late.resolve();
    expect(await cluster.run(paid)).toMatchObject({ sums: [1n, 6n] });
  },
);

it('a call across partitions that waits for seconds is sent once, although a put beside it is late', async () => {
  const { cluster, hooks, wait } = await transactionCluster();
  let sent = 0;
  const { client } = cluster.client('c1', {
    onRequest: ({ kind }) => (kind === 'put' ? 'lost' : void (sent += Number(kind === 'transact'))),
  });
  const later = (ms: number) => new Promise<void>((go) => cluster.scheduler.after(ms, go));
  hooks.intercept = ({ kind }, _, run) => (kind === 'intend' ? later(200).then(run) : undefined);
  await cluster.run(client.transact(TRANSFER, WHERE));
  hooks.intercept = ({ kind }, _, run) =>
    kind === 'intend' ? later(1.5 * LIMITS.requestMs).then(run) : undefined;
  const transfer = client.transact(TRANSFER, WHERE);
  await wait(10);
  await cluster.failure(client.put('a', '0', { timeoutMs: LIMITS.requestMs, ...WHERE }));
  expect(await cluster.run(transfer)).toMatchObject({ sums: [-10n, 10n] });
  expect(sent).toBe(2);
});

it('an owner that waits for its disk is not silent, although it owes the reply to a prepare', async () => {
  const { cluster } = await transactionCluster();
  const routers = vi.spyOn(ReplicaRouter.prototype, 'send');
  onTestFinished(() => routers.mockRestore());
  await cluster.execute('n1', { kind: 'get', key: 'a' });
  const router = routers.mock.contexts[0];
  assert(router instanceof ReplicaRouter, 'n1 has sent a read');
  const { members, namespaces } = cluster.view('n1').metadata;
  const nodeId = members.find(({ name }) => name === 'n2')?.nodeId;
  assert(nodeId !== undefined, 'n2 is a member');
  const clock = cluster.at('n1').process;
  router.monitor.timed({ nodeId, kind: 'read', sentMs: clock.monotonicMs() }, () => undefined);
  await cluster.scheduler.advance(2 * LIMITS.silentReplicaMs);
  expect(router.silentAtMs(nodeId)).toBeLessThan(clock.monotonicMs());
  routers.mockClear();
  const place = { namespace: namespaces[0]!.id, key: utf8Encode('a') };
  for (let i = 0; i < 3; i++) router.probe(nodeId, place);
  expect(routers).toHaveBeenCalledOnce();
  await cluster.scheduler.advance(5);
  expect(router.silentAtMs(nodeId)).toBeGreaterThan(clock.monotonicMs());
});

it('a `decide` whose voters freeze is given up early, and does not commit when they wake', async () => {
  const { cluster, hooks, call, read, wait } = await transactionCluster();
  const others = ['n2', 'n3'].map((name) => cluster.at(name).process);
  // Without a quick peer, the ballot begins with a prepare, so `decide` is not proposed yet.
  hooks.intercept = ({ kind }) => {
    if (kind === 'intend') cluster.kill('n3');
    if (kind === 'decide') others[0]!.pause();
    return undefined;
  };
  const startMs = cluster.scheduler.nowMs();
  const end = await call(transact([add('a', -5), add('b', 5)]), 'n1', LIMITS.clientTotalMs);
  expect(end).toMatchObject({ code: 'KV_UNAVAILABLE', outcome: 'not_applied' });
  expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(LIMITS.requestMs);
  hooks.intercept = undefined;
  others[0]!.resume();
  await wait(100);
  await cluster.run(cluster.start('n3'));
  await wait(2_000);
  expect(await read('a', 'b')).toEqual([undefined, undefined]);
});

it('a call that runs out of time keeps enough of it for a slow abort, and no copy spends that', async () => {
  const { cluster, hooks } = await transactionCluster();
  const later = (ms: number) => new Promise<void>((go) => cluster.scheduler.after(ms, go));
  const { client } = cluster.client('c1');
  // The decider's key stays locked by a transfer that is never resolved.
  hooks.intercept = ({ kind }) => (kind === 'resolve' ? new Promise(() => undefined) : undefined);
  await cluster.run(client.transact({ writes: [plus('other', -1), plus('a', 1)] }, WHERE));
  const never = hooks.intercept;
  hooks.intercept = (step, partition, run) =>
    step.kind === 'abort' ? later(300).then(run) : never(step, partition, run);
  // A coordinator that has passed `decide` on must ask the decider to abort.
  cluster.buggify = (point) => point === 'transaction.late-step';
  const error = await cluster.failure(client.transact(TRANSFER, WHERE));
  expect(error).toMatchObject({ code: 'KV_CONTENDED', outcome: 'not_applied' });
  expect(client.stats().hedges).toBeGreaterThan(0);
});
