import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import type { Step, StepResult } from '../../../src/core/serial/steps.js';
import { formatVersion } from '../../../src/core/version/version.js';
import { Round } from '../../../src/node/serial/paxos/round.js';
import { RegisterWrite } from '../../../src/node/serial/paxos/register-write.js';
import { Resolver } from '../../../src/node/serial/transactions/resolver.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { A, B, D, SerialCluster, X } from '../../support/serial/serial-cluster.js';
import {
  absent,
  add,
  present,
  put,
  snapshot,
  transact,
  transactionCluster,
} from '../../support/serial/transaction-cluster.js';

type Stage = Awaited<ReturnType<typeof transactionCluster>>;

/** On a new node, `a` decides this, and `b` gets the intent. */
const TRANSFER = [add('a', -1), add('b', 1)];
const NEVER = Promise.withResolvers<StepResult>().promise;

/** Holds back the next step of a kind, until the test calls the result. */
function delay({ hooks }: Stage, kind: Step['kind']): () => void {
  const gate = Promise.withResolvers<void>();
  hooks.intercept = (step, _, run) => {
    if (step.kind !== kind) return undefined;
    hooks.intercept = undefined;
    return gate.promise.then(run);
  };
  return () => gate.resolve();
}

function versionAt({ cluster }: Stage, writerLo = 1) {
  const ms = Math.floor(cluster.machine('n1').clock.wallMs());
  return { ms, logical: 0, writerHi: 1 << 20, writerLo };
}

describe('a transaction across partitions', () => {
  it('applies whole with one version, or names its first failed condition, and leaves nothing', async () => {
    const { call, read, wait, lockTables } = await transactionCluster();
    const written = await call(transact([add('a', 5), put('c', 'x'), add('b', 7)]));
    expect(written).toMatchObject({ sums: [5n, 7n], repeated: false });
    const { version } = written as ClientResult;
    expect(await call(snapshot(['b', 'c', 'a']), 'n2')).toMatchObject({
      snapshot: { entries: [{ version }, { version }, { version }] },
    });
    expect(await call(transact(TRANSFER, [present('a'), absent('b'), absent('a')]))).toMatchObject({
      code: 'KV_CONDITION_FAILED',
      condition: { index: 1, found: true },
    });
    expect(await call(transact([add('a', 1), add('c', 1)]))).toMatchObject({
      code: 'KV_NOT_A_COUNTER',
    });
    expect(await read('a', 'b', 'c')).toEqual(['5', '7', 'x']);
    await wait(200);
    expect(lockTables()).toBe(0);
  });

  it('takes hundreds of partitions', async () => {
    const { call, read } = await transactionCluster();
    const keys = Array.from({ length: 300 }, (_, i) => `k${i}`);
    expect(await call(transact(keys.map((key) => put(key, key))))).toMatchObject({
      kind: 'written',
    });
    expect(await read(...keys)).toEqual(keys);
  });

  it('counts against the limit of each partition that it writes', async () => {
    const keyLimit = { count: 1, periodMs: 3_600_000 };
    const { call } = await transactionCluster(undefined, { keyLimit });
    await call(transact(TRANSFER));
    expect(await call(transact([add('c', 1), add('b', 1)]))).toMatchObject({
      code: 'KV_RATE_LIMITED',
    });
    expect(await call(transact([add('c', 1)]))).toMatchObject({ sums: [1n] });
  });

  it('goes on while one node is dead', async () => {
    const { cluster, call, read } = await transactionCluster();
    cluster.kill('n2');
    for (let i = 0; i < 5; i++)
      expect(await call(transact(TRANSFER), i % 2 === 0 ? 'n1' : 'n3')).toMatchObject({
        kind: 'written',
      });
    expect(await read('a', 'b')).toEqual(['-5', '5']);
  });

  it('keeps the total in every snapshot, while transfers cross on three nodes', async () => {
    const { cluster, send, valuesIn, read } = await transactionCluster();
    const keys = ['a', 'b', 'c', 'd'];
    const work = async (worker: number): Promise<void> => {
      for (let i = 0; i < 12; i++) {
        const node = `n${1 + (worker % 3)}`;
        const [from, to] = [keys[(worker + i) % 4]!, keys[(worker + i + 1 + (i % 3)) % 4]!];
        if (worker < 6)
          expect(await send(transact([add(from, -3), add(to, 3)]), node)).toMatchObject({
            kind: 'written',
          });
        else
          expect(
            valuesIn(await send(snapshot(keys), node)).reduce(
              (sum, one) => sum + Number(one ?? 0),
              0,
            ),
          ).toBe(0);
      }
    };
    await cluster.run(Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map(work)));
    expect(await read(...keys)).toEqual(['0', '0', '0', '0']);
  });

  it('applies an id once, whichever partition decides', async () => {
    const { call, read } = await transactionCluster();
    const pay = transact(TRANSFER, [], { id: 'pay' });
    for (const other of ['x', 'y']) await call(transact([add('b', 0), add(other, 0)]));
    expect(await call(pay)).toMatchObject({ sums: [-1n, 1n], repeated: false });
    for (const node of ['n2', 'n1'])
      expect(await call(pay, node)).toMatchObject({ sums: [-1n, 1n], repeated: true });
    expect(await read('a', 'b')).toEqual(['-1', '1']);
  });

  it('does not let two that check each other both commit', async () => {
    const { cluster, send } = await transactionCluster();
    const results = await cluster.run(
      Promise.all([
        send(transact([put('a', '1')], [absent('b')]), 'n1'),
        send(transact([put('b', '1')], [absent('a')]), 'n2'),
      ]),
    );
    expect(results.filter((one) => one instanceof KvError)).toMatchObject([
      { code: 'KV_CONDITION_FAILED' },
    ]);
  });
});

describe('after its coordinator has stopped', () => {
  it.each([
    ['decide', [undefined, undefined]],
    ['resolve', ['-1', '1']],
  ] as const)('before `%s`, the next reader ends it', async (kind, values) => {
    const stage = await transactionCluster();
    delay(stage, kind);
    void stage.send(transact(TRANSFER));
    await stage.wait(50);
    stage.cluster.kill('n1');
    expect(await stage.read('a', 'b')).toEqual(values);
  });

  it('a direct read and a scan see the answered transaction', async () => {
    const stage = await transactionCluster();
    const { client: kv } = stage.cluster.client('c');
    const where = { namespace: NAMESPACE };
    await stage.cluster.run(kv.get('b', where));
    delay(stage, 'resolve');
    await stage.call(transact(TRANSFER));
    await stage.wait(50);
    expect((await stage.cluster.run(kv.get('b', where))).text()).toBe('1');
    delay(stage, 'resolve');
    await stage.call(transact([put('c', '1'), put('d', '1')]));
    await stage.wait(50);
    const count = async (): Promise<number> => {
      const found = [];
      for await (const entry of kv.scan(where)) found.push(entry);
      return found.length;
    };
    expect(await stage.cluster.run(count())).toBe(4);
  });

  it('full disks refuse new transactions, but end this one', async () => {
    const stage = await transactionCluster();
    delay(stage, 'resolve');
    await stage.call(transact(TRANSFER));
    for (const name of ['n1', 'n2', 'n3']) stage.cluster.machine(name).disk.setFreeBytes(1 << 20);
    await stage.wait(3_000);
    expect(await stage.call(transact([add('x', 1), add('y', 1)]))).toMatchObject({
      code: 'KV_DISK_FULL',
      outcome: 'not_applied',
    });
    expect(await stage.read('b')).toEqual(['1']);
    await stage.wait(10_000);
    expect(stage.lockTables()).toBe(0);
  });

  it('no purge passes it while it cannot be ended', async () => {
    const stage = await transactionCluster((cluster) => {
      cluster.startOptions = { vnodes: 4, repairCycleMs: 15_000 };
      cluster.settings = { ...cluster.settings, graceMs: 15_000, hintWindowMs: 15_000 };
    });
    stage.hooks.intercept = (step) =>
      step.kind === 'resolve' ? Promise.reject(new KvError('KV_UNAVAILABLE', 'lost')) : undefined;
    await stage.call(transact(TRANSFER));
    await stage.wait(70_000);
    stage.hooks.intercept = undefined;
    expect(await stage.read('a', 'b')).toEqual(['-1', '1']);
    await stage.wait(10_000);
    expect(stage.lockTables()).toBe(0);
  });

  it.each([
    ['open proposals', true],
    ['heads', false],
  ])('the owners end it from their %s, even after a restart of all', async (_, staysOpen) => {
    const stage = await transactionCluster();
    const amends = vi.spyOn(Round.prototype, 'suitsAmendment').mockReturnValue(staysOpen);
    onTestFinished(() => amends.mockRestore());
    delay(stage, 'resolve');
    await stage.call(transact(TRANSFER));
    await stage.wait(200);
    expect(stage.lockTables()).toBe(6);
    for (const name of ['n1', 'n2', 'n3']) stage.cluster.kill(name);
    await Promise.all(['n1', 'n2', 'n3'].map((name) => stage.cluster.start(name)));
    await stage.wait(20_000);
    expect(stage.lockTables()).toBe(0);
    expect(await stage.read('a', 'b')).toEqual(['-1', '1']);
  });
});

it('a move carries an intent and its outcome to the new owners', async () => {
  const stage = await SerialCluster.open();
  const other = stage.keyWhere(D, (owners) => owners.includes(D));
  const lost = vi.spyOn(Resolver.prototype, 'release').mockResolvedValue();
  onTestFinished(() => lost.mockRestore());
  await stage.run(stage.send(X, transact([add(other, -1), add(stage.partition, 1)])));
  await stage.plan({ kind: 'stage-leave', nodeId: stage.at(A).node.nodeId, isDead: false });
  stage.kill(B);
  expect(await stage.run(stage.send(X, snapshot([other, stage.partition])))).toMatchObject({
    snapshot: { entries: [{ value: utf8Encode('-1') }, { value: utf8Encode('1') }] },
  });
});

describe('a late or repeated step', () => {
  it('cannot commit an attempt that a reader has aborted', async () => {
    const stage = await transactionCluster();
    const resume = delay(stage, 'decide');
    const slow = stage.send(transact(TRANSFER));
    await stage.wait(50);
    expect(await stage.read('b')).toEqual([undefined]);
    await stage.call(transact([put('b', '10')]), 'n2');
    resume();
    expect(await stage.cluster.run(slow)).toMatchObject({ sums: [-1n, 11n] });
    expect(await stage.read('a', 'b')).toEqual(['-1', '11']);
  });

  it('stores an intent that no outcome names', async () => {
    const stage = await transactionCluster();
    const intends: (() => Promise<StepResult>)[] = [];
    stage.hooks.intercept = (step, _, run) => {
      if (step.kind === 'intend') intends.push(run);
      return step.kind === 'forget' ? NEVER : undefined;
    };
    await stage.call(transact(TRANSFER));
    await stage.wait(50);
    await stage.call(transact([put('b', '10')]));
    expect(await stage.cluster.run(intends[0]!())).toMatchObject({ kind: 'held' });
    expect(await stage.read('a', 'b')).toEqual(['-1', '10']);
  });

  it('makes no second outcome for a `decide` with an id and no writes', async () => {
    const stage = await transactionCluster();
    for (const other of ['x', 'y']) await stage.call(transact([add('b', 0), add(other, 0)]));
    const decides: (() => Promise<StepResult>)[] = [];
    stage.hooks.intercept = (step, _, run) => {
      if (step.kind === 'decide') decides.push(run);
      return undefined;
    };
    const check = transact([], [absent('a'), present('b')], { id: 'check' });
    const { version } = (await stage.call(check)) as ClientResult;
    await stage.wait(50);
    expect(await stage.cluster.run(decides[0]!())).toMatchObject({
      receipt: { version },
      outcome: undefined,
    });
    expect(await stage.call(check, 'n2')).toMatchObject({ version, repeated: true });
  });

  it('reports a commit whose reply was lost', async () => {
    const stage = await transactionCluster();
    stage.hooks.intercept = (step, _, run) =>
      step.kind === 'decide'
        ? run().then(() => Promise.reject(new KvError('KV_UNAVAILABLE', 'lost')))
        : undefined;
    expect(await stage.call(transact(TRANSFER))).toMatchObject({ sums: [-1n, 1n] });
  });

  it('applies once when two attempts of one call cross', async () => {
    const stage = await transactionCluster();
    for (const other of ['x', 'y']) await stage.call(transact([add('b', 0), add(other, 0)]));
    const request = transact(TRANSFER, [], { version: versionAt(stage), isRetry: true });
    const startMs = stage.cluster.scheduler.nowMs();
    const both = await stage.cluster.run(
      Promise.all([stage.send(request, 'n1'), stage.send(request, 'n2')]),
    );
    expect(both).toMatchObject([{ sums: [-1n, 1n] }, { sums: [-1n, 1n] }]);
    for (const one of both) expect(one).toHaveProperty('acks.1');
    // Neither has waited until the other's intent was overdue.
    expect(stage.cluster.scheduler.nowMs() - startMs).toBeLessThan(200);
    expect(await stage.read('a', 'b')).toEqual(['-1', '1']);
  });
});

describe('expiry', () => {
  const GUARDED = transact([put('a', 'written')], [present('lock')]);

  it('stops a write whose lock expires before the commit', async () => {
    const stage = await transactionCluster();
    await stage.call(transact([put('lock', 'mine', 1_000)]));
    await stage.wait(900);
    const resume = delay(stage, 'decide');
    const guarded = stage.send(GUARDED);
    await stage.wait(150);
    resume();
    expect(await stage.cluster.run(guarded)).toMatchObject({ code: 'KV_CONDITION_FAILED' });
  });

  it("ends a transaction whose decider's clock is ahead of a lock's expiry", async () => {
    const stage = await transactionCluster();
    await stage.call(transact([put('lock', 'mine', 5_000)]));
    // The decider has seen the expiry pass, and the clocks of the lock's owners have not.
    stage.hooks.intercept = (step) => {
      if (step.kind !== 'decide' || step.report.validUntilMs === undefined) return undefined;
      return Promise.resolve({ kind: 'aborted', passedMs: step.report.validUntilMs });
    };
    expect(await stage.call(GUARDED)).toMatchObject({ code: 'KV_CONDITION_FAILED' });
    expect(await stage.read('a', 'lock')).toEqual([undefined, undefined]);
  });

  it('hides a value that has expired before its commit, also from its own batch', async () => {
    // Until the upgrade is finished, a TTL counts from the start of the attempt.
    const stage = await transactionCluster((cluster) => {
      withLittleUpkeep(cluster);
      cluster.settings = { ...cluster.settings, finishedFormat: 12 };
    });
    const resume = delay(stage, 'decide');
    const slow = stage.send(transact([put('a', 'brief', 50), put('b', 'x')]));
    await stage.wait(150);
    // The decision and the read wait for this write, and then share a ballot.
    void stage.send(transact([put('{a}other', '1')]));
    resume();
    await stage.wait(0);
    const reading = stage.send(snapshot(['a']));
    expect(await stage.cluster.run(slow)).toMatchObject({ kind: 'written' });
    expect(stage.valuesIn(await stage.cluster.run(reading))).toEqual([undefined]);
  });

  it('is not delayed by a reservation', async () => {
    const stage = await transactionCluster();
    await stage.call(transact([put('lock', 'mine', 1_000)]));
    await stage.wait(900);
    const age = versionAt(stage);
    expect(
      stage.valuesIn(await stage.call(snapshot(['lock'], { turn: { age, holdMs: 1_000 } }))),
    ).toEqual(['mine']);
    await stage.wait(200);
    const renew = transact([put('lock', 'again')], [present('lock')], { turn: age });
    expect(await stage.call(renew)).toMatchObject({ code: 'KV_CONDITION_FAILED' });
    await stage.wait(100);
    expect(stage.lockTables()).toBe(0);
  });
});

describe('a waiting command', () => {
  it('is not starved by intents that alternate on its two keys', async () => {
    const stage = await transactionCluster();
    const { cluster, send } = stage;
    const sleep = (ms: number) =>
      new Promise<void>((done) => void cluster.scheduler.after(ms, done));
    // Each intent lasts for 40 ms, and the two chains overlap.
    stage.hooks.intercept = (step, _, run) =>
      step.kind === 'decide' ? sleep(40).then(run) : undefined;
    const state = { isDone: false };
    const chain = async (key: string): Promise<void> => {
      while (!state.isDone) await send(transact([add(`own-${key.at(-1)}`, 1)], [absent(key)]));
    };
    const chains = [chain('{t}x'), sleep(20).then(() => chain('{t}y'))];
    await stage.wait(100);
    const startMs = cluster.scheduler.nowMs();
    const both = transact([
      { kind: 'delete', key: utf8Encode('{t}x') },
      { kind: 'delete', key: utf8Encode('{t}y') },
    ]);
    expect(await stage.call(both)).toMatchObject({ kind: 'written' });
    expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(200);
    state.isDone = true;
    await cluster.run(Promise.all(chains));
  });

  it('says that it timed out behind a transaction', async () => {
    const stage = await transactionCluster();
    await stage.call(snapshot(['a'], { turn: { age: versionAt(stage), holdMs: 1_000 } }));
    const owner = stage.cluster.replicas('n1', 'a')[0];
    expect(await stage.call(transact(TRANSFER), owner, 600)).toMatchObject({
      code: 'KV_CONTENDED',
      outcome: 'not_applied',
    });
    await stage.wait(1_000);
    expect(await stage.call(transact(TRANSFER))).toMatchObject({ sums: [-1n, 1n] });
  });
});

describe('the copies of a call that waits', () => {
  /** Sends a request to every node while `b` is reserved, and counts the attempts that lock a key. */
  async function attemptsOf(stage: Stage, first: ClientRequest, copy: ClientRequest) {
    await stage.call(snapshot(['b'], { turn: { age: versionAt(stage, 0), holdMs: 150 } }));
    const attempts = new Set<string>();
    stage.hooks.intercept = (step) => {
      if (step.kind === 'intend') attempts.add(formatVersion(step.attempt));
      return undefined;
    };
    const owner = stage.cluster.replicas('n1', utf8Decode(first.key))[0];
    const sent = [stage.send(first, owner)];
    for (const node of ['n1', 'n2', 'n3']) {
      await stage.wait(20);
      sent.push(stage.send(copy, node));
    }
    const results = await stage.cluster.run(Promise.all(sent));
    expect(results.filter((one) => one instanceof KvError)).toEqual([]);
    return attempts.size;
  }

  it('share one attempt', async () => {
    const stage = await transactionCluster();
    await stage.wait(10);
    const version = versionAt(stage, 2);
    const copy = transact(TRANSFER, [], { version, isRetry: true });
    expect(await attemptsOf(stage, transact(TRANSFER, [], { version }), copy)).toBe(1);
    expect(await stage.read('a', 'b')).toEqual(['-1', '1']);
  });

  it('share one reservation', async () => {
    const stage = await transactionCluster();
    const request = snapshot(['b'], { turn: { age: versionAt(stage, 2), holdMs: 100 } });
    expect(await attemptsOf(stage, request, request)).toBe(1);
  });
});

it('a function that only reads locks nothing while its keys are quiet', async () => {
  const stage = await transactionCluster();
  await stage.call(transact([put('a', '1'), put('b', '2')]));
  await stage.wait(100);
  const steps: Step['kind'][] = [];
  stage.hooks.intercept = (step) => void steps.push(step.kind);
  const { client: kv } = stage.cluster.client('c');
  const reading = kv.transaction(
    async (t) => [(await t.get('a')).text(), (await t.get('b')).text()],
    { namespace: NAMESPACE },
  );
  expect(await stage.cluster.run(reading)).toEqual(['1', '2']);
  expect(steps).toEqual([]);
});

it('a transaction says that it was contended, whichever node coordinates it', async () => {
  const stage = await transactionCluster();
  await stage.call(snapshot(['b'], { turn: { age: versionAt(stage), holdMs: 1_000 } }));
  await stage.wait(5);
  for (const node of ['n1', 'n2', 'n3'])
    expect(await stage.call(transact(TRANSFER), node, 250)).toMatchObject({ code: 'KV_CONTENDED' });
});

it('a full lock table keeps further intents waiting, but not plain writes', async () => {
  const stage = await transactionCluster();
  const value = 'v'.repeat(700_000);
  const resume = Promise.withResolvers<void>();
  // `busy` then decides, and `{t}` gets the intents.
  for (let i = 0; i < 5; i++) await stage.call(transact([add('busy', 0), add(`x${i}`, 0)]));
  stage.hooks.intercept = (step, _, run) =>
    step.kind === 'resolve' ? resume.promise.then(run) : undefined;
  const sent = [1, 2, 3].map((n) => stage.send(transact([add('busy', 1), put(`{t}${n}`, value)])));
  await stage.wait(100);
  expect(await stage.call(transact([put('{t}plain', '1')]))).toMatchObject({ kind: 'written' });
  expect(await stage.read('busy')).toEqual(['2']);
  resume.resolve();
  expect(await stage.cluster.run(Promise.all(sent))).toMatchObject(
    sent.map(() => ({ kind: 'written' })),
  );
  expect(await stage.read('busy', '{t}3')).toEqual(['3', value]);
});

it('a peer commits an intent and an outcome with their next ballots', async () => {
  const stage = await transactionCluster();
  const amends = vi.spyOn(Round.prototype, 'suitsAmendment').mockReturnValue(false);
  onTestFinished(() => amends.mockRestore());
  const commits = vi.spyOn(RegisterWrite.prototype, 'commit');
  onTestFinished(() => commits.mockRestore());
  await stage.call(transact(TRANSFER));
  await stage.wait(200);
  const followed = commits.mock.calls.filter(([, , { isFollowed }]) => isFollowed === true);
  // The peer whose vote came first, in each of the two partitions.
  expect(followed.length).toBeGreaterThanOrEqual(2);
  expect(stage.lockTables()).toBe(0);
});

it('the owners leave a slow transaction alone while it may hold its keys', async () => {
  const stage = await transactionCluster();
  const version = versionAt(stage);
  await stage.wait(20_000);
  const resume = delay(stage, 'decide');
  // A late retry may hold its keys for as long as a call with thousands of partitions.
  const slow = stage.send(transact(TRANSFER, [], { version, isRetry: true }), 'n1', 40_000);
  await stage.wait(50);
  const steps: Step['kind'][] = [];
  stage.hooks.intercept = (step) => void steps.push(step.kind);
  await stage.wait(15_000);
  expect(steps).toEqual([]);
  resume();
  expect(await stage.cluster.run(slow)).toMatchObject({ sums: [-1n, 1n] });
});
