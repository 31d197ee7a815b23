import { expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { RangeCondition } from '../../../src/core/range-condition.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import {
  APPLIED,
  FAILED,
  many,
  RANGE_STORIES,
  rangeStage,
} from '../../support/serial/range-stories.js';
import { A, B, C, via, X, Y } from '../../support/serial/serial-cluster.js';
import {
  put as putOf,
  transact,
  transactionCluster,
} from '../../support/serial/transaction-cluster.js';

const WHERE = { namespace: NAMESPACE };

it.each(Object.entries(RANGE_STORIES))('a range is judged right when %s', async (_, story) => {
  expect(await story.play()).toBe(story.expected);
});

it('a range holds behind thousands of deleted, expired and stale keys', async () => {
  const { stage, put, remove, read, commit, behindBackOf } = await rangeStage();
  const range = await read();
  await put(many(2_500, 'k0'));
  await behindBackOf(C, () => remove(many(2_500, 'k0')));
  await put(many(2_500, 'k2'), 100);
  await stage.scheduler.advance(200);
  stage.steer(Y, via(B, C));
  expect(await commit(range)).toBe(APPLIED);
});

it('a ballot gives a replica the deletes that it has missed in a range', async () => {
  const { stage, put, remove, read, commit, behindBackOf } = await rangeStage();
  const range = await read();
  await put(many(100, 'k0'));
  await behindBackOf(C, () => remove(many(100, 'k0')));
  stage.steer(Y, { ...via(B, C), write: [C] });
  const repairs = (): number => stage.at(Y).metrics.value('kv_read_repairs_total');
  for (let round = 0; round < 2; round++) {
    expect(await commit(range)).toBe(APPLIED);
    await stage.scheduler.advance(100);
    expect(repairs()).toBe(100);
  }
});

it('a commit names the range and the key that has changed', async () => {
  const { stage, at, keyOf, put, read } = await rangeStage();
  const ranges = [await read(), { kind: 'range', prefix: keyOf('m'), entries: [] }] as const;
  const commit = () => at(A).transact({ conditions: ranges }, WHERE);
  await stage.run(commit());
  await put(['m1']);
  expect(await stage.failure(commit())).toMatchObject({
    code: FAILED,
    condition: { index: 1, key: utf8Encode(keyOf('m1')) },
  });
});

it.each(['the same tag', 'another tag'])('holds never exceed a balance in %s', async (where) => {
  const { stage, at, keyOf } = await rangeStage();
  const prefix = keyOf('hold:');
  const hold = (n: number) =>
    at([A, X, Y][n % 3]!).transaction(async (t) => {
      if ((await t.scan({ prefix }).count()) >= 2) return false;
      t.put(`${prefix}${n}`, '50');
      t.put(where === 'the same tag' ? keyOf(`order:${n}`) : `order:${n}`, 'held');
      return true;
    }, WHERE);
  const granted = await stage.run(Promise.all(Array.from({ length: 8 }, (_, n) => hold(n))));
  expect(granted.filter(Boolean)).toHaveLength(2);
});

it('a transaction fails if a key of its range expires before another partition decides', async () => {
  const { cluster, hooks, send, call, wait } = await transactionCluster();
  const written = await call(transact([putOf('{t}a', 'v', 1_000)]));
  if (written instanceof KvError || written.kind !== 'written') expect.fail('the put has failed');
  const [key, none] = [utf8Encode('{t}a'), new Uint8Array(0)];
  const keys = [{ key, version: written.version }];
  const range: RangeCondition = { kind: 'range', key, from: none, to: none, keys };
  const gate = Promise.withResolvers<undefined>();
  hooks.intercept = (step, _, run) => (step.kind === 'decide' ? gate.promise.then(run) : undefined);
  const slow = send(transact([putOf('b', 'v')], [range]), 'n1', 5_000);
  await wait(1_500);
  gate.resolve(undefined);
  expect(await cluster.run(slow)).toMatchObject({ code: FAILED });
});
