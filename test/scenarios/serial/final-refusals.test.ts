import { expect, it } from 'vitest';
import {
  add,
  present,
  transact,
  transactionCluster,
} from '../../support/serial/transaction-cluster.js';

it.each([
  ['one partition', [add('a', 1)]],
  ['several partitions', [add('a', 1), add('b', 1)]],
])('a refusal in %s says whether another copy can still apply', async (_, writes) => {
  const { call, cluster } = await transactionCluster();
  const ms = Math.floor(cluster.machine('n1').clock.wallMs());
  const version = { ms, logical: 0, writerHi: 1, writerLo: 1 };
  const refusalOf = (fields: Parameters<typeof transact>[2], own = writes) =>
    call(transact(own, [present('a')], fields));
  const code = 'KV_CONDITION_FAILED';
  expect(await refusalOf({ version })).toMatchObject({ code, isFinal: false });
  expect(await refusalOf({ version, isRetry: true })).toMatchObject({ code, isFinal: true });
  // The first copy arrives late, and finds the receipt of the retry.
  expect(await refusalOf({ version, trace: true })).toMatchObject({ code, isFinal: true });
  expect(await refusalOf({ id: 'once' })).toMatchObject({ code, isFinal: true });
  expect(await refusalOf({}, [])).toMatchObject({ code, isFinal: true });
});
