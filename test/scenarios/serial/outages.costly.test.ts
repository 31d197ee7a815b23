import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import type { StepResult } from '../../../src/core/serial/steps.js';
import { Acceptor } from '../../../src/node/serial/paxos/acceptor.js';
import { hex32, utf8Encode } from '../../../src/stdx/bytes.js';
import {
  absent,
  add,
  put,
  snapshot,
  transact,
  transactionCluster,
} from '../../support/serial/transaction-cluster.js';

const LOST = ['n4', 'n5'];
const LEFT = ['n1', 'n2', 'n3'];

/** Five nodes. Without n4 and n5, the key `lost` has one owner left, which is n1. */
async function fiveNodes() {
  const stage = await transactionCluster(undefined, {}, 5);
  const { cluster } = stage;
  const ownedBy = (...names: string[]): string =>
    cluster.keyWhere('n1', (owners) => names.every((name) => owners.includes(name)));
  return {
    ...stage,
    lost: ownedBy('n1', ...LOST),
    healthy: ownedBy(...LEFT),
    kill: () => LOST.forEach((name) => cluster.kill(name)),
    freeze: () => LOST.forEach((name) => cluster.at(name).process.pause()),
    /** Lets the next `decide` never return, and runs `then` in its place. */
    atDecide: (then: () => void): void => {
      stage.hooks.intercept = (step) => {
        if (step.kind !== 'decide') return undefined;
        stage.hooks.intercept = undefined;
        then();
        return Promise.withResolvers<StepResult>().promise;
      };
    },
  };
}

describe('a transaction with a range that has no quorum', () => {
  it.each(LEFT)('locks nothing on %s, and says that it was not applied', async (node) => {
    const { call, kill, wait, read, lockTables, lost, healthy } = await fiveNodes();
    kill();
    await wait(500);
    for (const request of [
      transact([add(lost, -1), add(healthy, 1)]),
      transact([add(healthy, -1), add(lost, 1)]),
      transact([put(lost, 'x')], [absent(healthy)]),
    ])
      expect(await call(request, node)).toMatchObject({
        code: 'KV_UNAVAILABLE',
        outcome: 'not_applied',
      });
    expect(lockTables(LEFT)).toBe(0);
    expect(await read(healthy)).toEqual([undefined]);
  });

  it('leaves its id free for a call with other keys', async () => {
    const { call, kill, wait, lost, healthy } = await fiveNodes();
    kill();
    await wait(500);
    const id = { id: healthy };
    expect(await call(transact([add(lost, -1), add(healthy, 1)], [], id))).toMatchObject({
      code: 'KV_UNAVAILABLE',
    });
    expect(await call(transact([add(healthy, 1)], [], id))).toMatchObject({ sums: [1n] });
  });

  it('locks nothing after a failure, although the voters answer without voting', async () => {
    const { cluster, call, read, lost, healthy } = await fiveNodes();
    const token = tokenOf(utf8Encode(lost));
    const right = Reflect.get(Acceptor.prototype, 'handle');
    const abstaining = vi.spyOn(Acceptor.prototype, 'handle');
    onTestFinished(() => abstaining.mockRestore());
    abstaining.mockImplementation(function (this: Acceptor, ...[register, request, done]) {
      if (register.address.token === token) done(new KvError('KV_NOT_READY', 'recovering'));
      else right.call(this, register, request, done);
    });
    const first = cluster.keyWhere('n1', (owners) => !owners.includes('n1'));
    for (const key of [first, healthy]) await call(transact([add(lost, -1), add(key, 1)]), 'n2');
    expect(await read(healthy)).toEqual([undefined]);
  });

  it('locks nothing while the owners are frozen, and still count as alive', async () => {
    const { call, send, freeze, wait, read, lost, healthy } = await fiveNodes();
    freeze();
    void send(snapshot([lost]), 'n2');
    await wait(200);
    expect(await call(transact([add(lost, -1), add(healthy, 1)]), 'n2')).toMatchObject({
      outcome: 'not_applied',
    });
    expect(await read(healthy)).toEqual([undefined]);
  });

  it('frees its keys if the quorum is lost before `decide` is proposed', async () => {
    const { cluster, send, hooks, kill, wait, read, lost, healthy } = await fiveNodes();
    const gate = Promise.withResolvers<undefined>();
    hooks.intercept = (step, _, run) =>
      step.kind === 'intend' ? gate.promise.then(run) : undefined;
    const transfer = send(transact([add(lost, -1), add(healthy, 1)]));
    await wait(10);
    kill();
    await wait(500);
    gate.resolve(undefined);
    expect(await cluster.run(transfer)).toMatchObject({
      code: 'KV_UNAVAILABLE',
      outcome: 'not_applied',
    });
    await wait(50);
    expect(await read(healthy)).toEqual([undefined]);
  });
});

describe('after the decider was lost in mid-flight', () => {
  it('an intent with which 0.10.0 has read a key keeps no writer waiting', async () => {
    const { send, call, hooks, kill, wait, lost, healthy } = await fiveNodes();
    hooks.intercept = (step, partition) => {
      // Such an intent names its own partition as its decider.
      if (step.kind === 'intend') Object.assign(step, { decider: utf8Encode(partition) });
      if (step.kind !== 'decide') return undefined;
      hooks.intercept = undefined;
      kill();
      return Promise.withResolvers<StepResult>().promise;
    };
    void send(transact([], [absent(lost), absent(healthy)]));
    await wait(50);
    expect(await call(transact([put(healthy, 'x')]), 'n2')).toMatchObject({ kind: 'written' });
  });

  it('a command that waits for a locked key holds up no transaction on its other keys', async () => {
    const { cluster, send, call, atDecide, kill, wait, lost, healthy } = await fiveNodes();
    const [locked, free] = [`{${healthy}}locked`, `{${healthy}}free`];
    const other = cluster.keyWhere(
      'n1',
      (owners) => owners.includes('n4') && !owners.includes('n5'),
    );
    // The busiest partition decides, so the tag of the locked key gets an intent.
    for (const key of ['x', 'y']) await call(transact([put(other, 'x'), put(key, 'x')]));
    atDecide(kill);
    void send(transact([add(lost, -1), add(locked, 1)]));
    await wait(20);
    void send(transact([put(locked, 'x'), put(free, 'x')]));
    await wait(20);
    expect(await call(transact([put(other, 'x'), put(free, 'y')]))).toMatchObject({
      kind: 'written',
    });
  });

  it('an alert counts a locked key and its error names the range, until that is back', async () => {
    const { cluster, send, call, atDecide, kill, wait, read, lost, healthy } = await fiveNodes();
    atDecide(kill);
    void send(transact([add(lost, -1), add(healthy, 1)]));
    await wait(50);
    const { start, end } = cluster.view('n1').ring.rangeOf(tokenOf(utf8Encode(lost)));
    for (const request of [snapshot([healthy]), transact([put(healthy, 'x')])]) {
      const error = await call(request, 'n2');
      expect(error).toBeInstanceOf(KvError);
      expect(error).toMatchObject({
        code: 'KV_UNAVAILABLE',
        outcome: 'not_applied',
        message: expect.stringContaining(`0x${hex32(start)}..0x${hex32(end)}`) as string,
      });
    }
    const alerts = async (): Promise<readonly string[]> =>
      (await cluster.run(cluster.at('n2').node.admin.status())).alerts
        .filter(({ code }) => code === 'KV_KEYS_LOCKED')
        .map(({ message }) => message);
    expect(await alerts()).toEqual([expect.stringContaining('keep 1 key locked')]);
    await cluster.start('n4');
    await wait(15_000);
    expect(await alerts()).toEqual([]);
    expect(await read(healthy)).toEqual([undefined]);
  });
});

it('a transaction that only has conditions starts again if it has lost a lock', async () => {
  const { cluster, hooks, send, call, wait } = await transactionCluster();
  await call(transact([put('a', 'x')]));
  const gate = Promise.withResolvers<undefined>();
  hooks.intercept = (step, _, run) => {
    if (step.kind !== 'decide') return undefined;
    hooks.intercept = undefined;
    return gate.promise.then(run);
  };
  const slow = send(transact([], [absent('a'), absent('b')]));
  await wait(50);
  // At no instant are both keys absent.
  await call(transact([put('b', 'x')]), 'n2');
  await call(transact([{ kind: 'delete', key: utf8Encode('a') }]), 'n2');
  gate.resolve(undefined);
  expect(await cluster.run(slow)).toMatchObject({ code: 'KV_CONDITION_FAILED' });
});
