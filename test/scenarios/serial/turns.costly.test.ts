import { afterEach, expect, it, vi } from 'vitest';
import { ContendedPartitions } from '../../../src/node/serial/contended-partitions.js';
import { Round } from '../../../src/node/serial/paxos/round.js';
import { SerialCoordinator } from '../../../src/node/serial/serial-coordinator.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { LOG_LIMITS } from '../../../src/store/log/log-limits.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { marketplace, move } from '../../support/serial/busy-keys.js';
import {
  add,
  put,
  snapshot,
  transact,
  transactionCluster,
} from '../../support/serial/transaction-cluster.js';

const turn = { age: { ms: 1, logical: 0, writerHi: 1, writerLo: 1 }, holdMs: 100 };

afterEach(() => vi.restoreAllMocks());

/** Returns a function that counts the proposals for some partitions from now on. */
function countDecisions(...partitions: string[]): () => number {
  const spies = [vi.spyOn(Round.prototype, 'offer'), vi.spyOn(Round.prototype, 'accept')];
  return () =>
    spies
      .flatMap(({ mock }) => mock.contexts as Round[])
      .filter(({ key }) => partitions.includes(utf8Decode(key))).length;
}

it('in a line, a function on two busy keys takes three decisions, and reads no lock table', async () => {
  const { cluster, hooks, rush } = await marketplace((one) => {
    withLittleUpkeep(one);
    one.logLimits = LOG_LIMITS;
  });
  await cluster.run(rush(10, 30, (kv) => move(kv)));
  cluster.diskDelayMs = (_, step) => (step === 'sync' ? 2 : 0);
  const decisions = countDecisions('fees', 'merchant');
  let questions = 0;
  hooks.intercept = ({ kind }) => void (questions += Number(kind === 'lockTable'));
  const { results } = await cluster.run(rush(10, 100, (kv) => move(kv)));
  expect(results).toHaveLength(100);
  expect.soft(decisions() / 100).toBeCloseTo(3, 0);
  expect.soft(questions).toBeLessThan(25);
});

it('a turn that has lost its first reservation still reads one moment', async () => {
  const { cluster, hooks, send, call, wait, valuesIn } = await transactionCluster();
  await call(transact([add('a', 5), add('b', 5)]));
  const go = Promise.withResolvers<void>();
  hooks.intercept = (step, partition, run) =>
    step.kind === 'intend' && step.decider === undefined && partition === 'b'
      ? go.promise.then(run)
      : undefined;
  const reading = send(snapshot(['a', 'b'], { turn }));
  await wait(10);
  await call(transact([add('a', -1), add('b', 1)]));
  go.resolve();
  expect(valuesIn(await cluster.run(reading))).toEqual(['4', '6']);
});

it.each([
  { ttlMs: undefined, value: 'new', ballots: 1 },
  { ttlMs: 50, value: undefined, ballots: 2 },
])('a turn just before a `resolve` reads $value if the TTL is $ttlMs', async (row) => {
  const { cluster, hooks, send, call, wait, valuesIn } = await transactionCluster();
  // Neither an amendment nor another owner takes a step, so both meet in the queue of n1.
  vi.spyOn(Round.prototype, 'mayAmend').mockReturnValue(false);
  vi.spyOn(ContendedPartitions.prototype, 'has').mockReturnValue(false);
  const resolved = Promise.withResolvers<void>();
  hooks.intercept = (step, _, run) => {
    if (step.kind === 'resolve') return resolved.promise.then(run);
    if (step.kind === 'intend' && step.decider === undefined) resolved.resolve();
    return undefined;
  };
  await call(transact([put('a', 'new'), put('b', 'new', row.ttlMs)]));
  await wait(500);
  const decisions = countDecisions('b');
  const read = valuesIn(await cluster.run(send(snapshot(['b'], { turn }))));
  expect([read, decisions()]).toEqual([[row.value], row.ballots]);
});

it('a `forget` that waits beside a sleeper does not hold up a move of its partition', async () => {
  const { cluster, hooks, send, call, wait } = await transactionCluster();
  vi.spyOn(Round.prototype, 'mayAmend').mockReturnValue(false);
  vi.spyOn(ContendedPartitions.prototype, 'has').mockReturnValue(false);
  const execute = vi.spyOn(SerialCoordinator.prototype, 'execute');
  const forgotten = Promise.withResolvers<void>();
  hooks.intercept = ({ kind }, _, run) =>
    kind === 'forget' ? forgotten.promise.then(run) : undefined;
  await call(transact([put('a', 'old'), put('b', 'old')]));
  await call(snapshot(['a'], { turn: { ...turn, holdMs: 1_000 } }));
  const sleeper = send(transact([put('a', 'new')]));
  await wait(20);
  const decisions = countDecisions('a');
  forgotten.resolve();
  await wait(20);
  expect(decisions()).toBe(0);
  // A carry shares no ballot, so the `forget` before it is a batch of its own.
  const serial = execute.mock.contexts[0] as SerialCoordinator;
  const carried = serial.carry(execute.mock.calls[0]![0].id, utf8Encode('a'));
  const ends = [carried.then(() => 'carried'), sleeper.then(() => 'written')];
  expect(await cluster.run(Promise.race(ends))).toBe('carried');
  expect(await cluster.run(sleeper)).toMatchObject({ kind: 'written' });
});
