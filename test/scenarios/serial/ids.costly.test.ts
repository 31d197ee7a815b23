import { describe, expect, it } from 'vitest';
import type { TransactionScope } from '../../../src/client/transaction.js';
import type { ClientRequest } from '../../../src/core/operations.js';
import type { Condition, TransactionWrite } from '../../../src/core/transaction.js';
import { FINISHED_FORMAT } from '../../../src/core/features.js';
import { STATE_KEYS } from '../../../src/core/serial/state-format.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import {
  absent,
  add,
  present,
  put,
  transact,
  transactionCluster,
} from '../../support/serial/transaction-cluster.js';

const ID = { id: 'pay' };
const HOUR_MS = 3_600_000;

describe.each([
  ['several partitions', 'bob', 'ada'],
  ['one partition', '{t}bob', '{t}ada'],
])('an id in %s', (_, from, to) => {
  const writes = [add(from, -5), add(to, 7)];

  it('applies once if the writes come in another order, and returns their sums in that order', async () => {
    const { call, read } = await transactionCluster();
    const conditions = [absent(`${to}:closed`), absent(`${from}:closed`)];
    expect(await call(transact(writes, conditions, ID))).toMatchObject({ sums: [-5n, 7n] });
    expect(
      await call(transact(writes.toReversed(), conditions.toReversed(), ID), 'n2'),
    ).toMatchObject({ sums: [7n, -5n], repeated: true });
    expect(await read(from, to)).toEqual(['-5', '7']);
  });

  it('applies once if both orders run at the same time', async () => {
    const { cluster, send, read } = await transactionCluster();
    const results = await cluster.run(
      Promise.all([
        send(transact(writes, [], ID), 'n1'),
        send(transact(writes.toReversed(), [], ID), 'n2'),
      ]),
    );
    expect(results).toMatchObject([{ sums: [-5n, 7n] }, { sums: [7n, -5n] }]);
    expect(await read(from, to)).toEqual(['-5', '7']);
  });

  it('repeats a refusal with the position of the condition in the repeat', async () => {
    const { call } = await transactionCluster();
    const conditions = [absent(to), present(from)];
    expect(await call(transact(writes, conditions, ID))).toMatchObject({ condition: { index: 1 } });
    await call(transact([add(from, 1)]));
    expect(await call(transact(writes, conditions.toReversed(), ID))).toMatchObject({
      condition: { index: 0 },
    });
    expect(await call(transact([add('eve', 1)], [], ID))).toMatchObject({
      code: 'KV_ID_REUSED',
      message: expect.stringContaining('was refused') as string,
    });
  });

  it('refuses other keys and a function, and says that the first call has applied', async () => {
    const { cluster, call, read } = await transactionCluster();
    const { client: kv } = cluster.client('c');
    await call(transact(writes, [], ID));
    const reused = {
      code: 'KV_ID_REUSED',
      message: expect.stringContaining('has applied') as string,
    };
    expect(await call(transact([add('eve', 1)], [], ID))).toMatchObject(reused);
    const options = { namespace: NAMESPACE, ...ID };
    expect(await cluster.failure(kv.transaction((t) => t.add('eve', 1), options))).toMatchObject(
      reused,
    );
    expect(await read('eve')).toEqual([undefined]);
  });

  it('is found in any order after the upgrade, although it has no claim', async () => {
    const { cluster, call, wait, read } = await transactionCluster((one) => {
      withLittleUpkeep(one);
      one.settings = { ...one.settings, finishedFormat: 12 };
    });
    await call(transact(writes, [], ID));
    await wait(200);
    await cluster.run(
      cluster.at('n1').node.metadata.change(
        ({ metadata: { settings } }) => ({
          kind: 'set-settings',
          settings: { ...settings, finishedFormat: FINISHED_FORMAT },
        }),
        5_000,
      ),
    );
    await wait(2_000);
    expect(await call(transact(writes.toReversed(), [], ID))).toMatchObject({
      code: 'KV_ID_REUSED',
    });
    expect(await call(transact(writes, [], ID))).toMatchObject({ sums: [-5n, 7n], repeated: true });
    expect(await read(from, to)).toEqual(['-5', '7']);
  });
});

it('the order of two conditions on one key does not matter', async () => {
  const { call } = await transactionCluster();
  await call(transact([add('n', 5)]));
  const key = utf8Encode('n');
  const bounds: Condition[] = [
    { kind: 'number', key, comparison: '>=', operand: 0n },
    { kind: 'number', key, comparison: '<=', operand: 10n },
  ];
  await call(transact([add('n', 1)], bounds, ID));
  expect(await call(transact([add('n', 1)], bounds.toReversed(), ID))).toMatchObject({
    repeated: true,
  });
});

it('a function for another tag is refused, and not taken for a repeat', async () => {
  const { cluster } = await transactionCluster();
  const { client: kv } = cluster.client('c');
  const credit = (tag: string) =>
    kv.transaction(tag, (t) => t.add(`{${tag}}`, 1), { namespace: NAMESPACE, ...ID });
  await cluster.run(credit('ada'));
  expect(await cluster.failure(credit('bob'))).toMatchObject({ code: 'KV_ID_REUSED' });
});

it('a full disk stores a claim only for a call that may free space', async () => {
  const { cluster, call, wait } = await transactionCluster();
  await call(transact([put('old', 'x')]));
  for (const name of ['n1', 'n2', 'n3']) cluster.machine(name).disk.setFreeBytes(200 << 20);
  await wait(3_000);
  const entries = (): number => cluster.machine('n1').disk.keys(SHARD_FOLDER, STATE_KEYS).length;
  const before = entries();
  expect(await call(transact([put('new', 'x')], [], ID))).toMatchObject({ code: 'KV_DISK_FULL' });
  await wait(1_000);
  expect(entries()).toBe(before);
  expect(await call(transact([{ kind: 'delete', key: utf8Encode('old') }], [], ID))).toMatchObject({
    kind: 'written',
  });
});

it('a claim lasts as long as a receipt that is stored many hours after it', async () => {
  const { cluster, hooks, send, call, wait, read } = await transactionCluster();
  const pass = async (ms: number): Promise<void> => {
    for (const name of ['n1', 'n2', 'n3']) cluster.stepClock(name, ms);
    await wait(30_000);
  };
  const writes = [add('ada', -5), add('bob', 5)];
  hooks.intercept = (step) => (step.kind === 'intend' ? new Promise(() => undefined) : undefined);
  void send(transact(writes, [], ID));
  await wait(100);
  hooks.intercept = undefined;
  await pass(20 * HOUR_MS);
  expect(await call(transact(writes, [], ID))).toMatchObject({ repeated: false });
  await pass(20 * HOUR_MS);
  expect(await call(transact([add('eve', 1)], [], ID))).toMatchObject({ code: 'KV_ID_REUSED' });
  await pass(5 * HOUR_MS);
  expect(await call(transact([add('eve', 1)], [], ID))).toMatchObject({ repeated: false });
  expect(await read('ada', 'eve')).toEqual(['-5', '1']);
});

describe.each([
  ['the partition of the id', undefined],
  ['the tag of its keys', '{t}'],
])("a function's id in %s", (_, tag) => {
  const seat = `${tag ?? ''}seat`;
  const free: TransactionWrite = { kind: 'delete', key: utf8Encode(seat) };

  async function takenSeat() {
    const stage = await transactionCluster();
    await stage.call(transact([put(seat, 'eve')]));
    let calls = 0;
    /** Builds the commit of a new call. Sending it again sends a copy of that call. */
    const commit = (writes: TransactionWrite[], conditions: Condition[]): ClientRequest => {
      const ms = Math.floor(stage.cluster.machine('n1').clock.wallMs());
      const version = { ms, logical: calls++, writerHi: 1 << 20, writerLo: 1 };
      return transact(writes, conditions, { anchorKey: utf8Encode(tag ?? ID.id), version, ...ID });
    };
    return { ...stage, commit, booking: () => commit([put(seat, 'ada')], [absent(seat)]) };
  }

  it('keeps a late copy of a refused commit from applying, but not the next attempt', async () => {
    const { call, read, booking } = await takenSeat();
    const first = booking();
    expect(await call(first)).toMatchObject({ code: 'KV_CONDITION_FAILED' });
    await call(transact([free]));
    expect(await call(first, 'n2')).toMatchObject({ code: 'KV_CONDITION_FAILED' });
    expect(await read(seat)).toEqual([undefined]);
    expect(await call(booking())).toMatchObject({ repeated: false });
    expect(await call(booking())).toMatchObject({ repeated: true });
  });

  it('keeps the late commit of an earlier call from applying, once a repeat has written nothing', async () => {
    const { call, read, commit, booking } = await takenSeat();
    const late = booking();
    expect(await call(commit([], [present(seat)]))).toMatchObject({ repeated: false });
    await call(transact([free]));
    expect(await call(late, 'n2')).toMatchObject({ code: 'KV_SUPERSEDED' });
    expect(await read(seat)).toEqual([undefined]);
  });

  it('does so for a client with a slow clock, and lets that client book later', async () => {
    const { cluster, call, wait, read, booking } = await takenSeat();
    const { client: kv, process } = cluster.client('slow');
    process.jumpClock(-30_000);
    await wait(100);
    const late = booking();
    const book = async (t: TransactionScope): Promise<boolean> => {
      const isFree = !(await t.get(seat)).found;
      if (isFree) t.put(seat, 'bob');
      return isFree;
    };
    const options = { namespace: NAMESPACE, ...ID };
    const run = () =>
      cluster.run(tag ? kv.transaction('t', book, options) : kv.transaction(book, options));
    expect(await run()).toBe(false);
    await call(transact([free]));
    expect(await call(late, 'n2')).toMatchObject({ code: 'KV_SUPERSEDED' });
    expect(await run()).toBe(true);
    expect(await read(seat)).toEqual(['bob']);
  });

  it.each(['n1', 'n2', 'n3'])('lets that client book once, although %s pauses', async (name) => {
    const { cluster, call, wait, read, commit } = await takenSeat();
    const { client: kv, process } = cluster.client('slow');
    process.jumpClock(-30_000);
    await wait(100);
    const { process: node } = cluster.at(name);
    const book = async (t: TransactionScope): Promise<void> => {
      const { found } = await t.get(seat);
      node.pause();
      t.put(seat, found ? 'bob' : 'nobody');
      t.add(`${seat}:bookings`, 1);
    };
    const options = { namespace: NAMESPACE, ...ID };
    await call(commit([], [present(seat)]));
    await cluster.run(tag ? kv.transaction('t', book, options) : kv.transaction(book, options));
    node.resume();
    await wait(3_000);
    expect(await read(seat, `${seat}:bookings`)).toEqual(['bob', '1']);
  });
});
