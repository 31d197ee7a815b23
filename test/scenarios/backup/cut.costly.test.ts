import { rmSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { pause } from '../../../src/env/pause.js';
import { BackupPart } from '../../../src/node/backup/backup-part.js';
import { Acceptor } from '../../../src/node/serial/paxos/acceptor.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { backUp, endOfBackup, MemoryMount, SPEC } from '../../support/backup/backup-cluster.js';
import { withLittleUpkeep, type BootedCluster } from '../../support/cluster/booted-cluster.js';
import {
  BackupDir,
  LOG_FINDER,
  loggedCluster,
  nowOf,
  upkeepOf,
  type Content,
} from '../../support/restore/backup-dir.js';
import { RestoredCluster } from '../../support/restore/by-node.js';
import { restore } from '../../support/restore/run-restore.js';
import { A, B, SerialCluster, via, X, Y } from '../../support/serial/serial-cluster.js';
import {
  add,
  put,
  transact,
  transactionCluster,
} from '../../support/serial/transaction-cluster.js';
import { inMethod } from '../../support/sim/find-violation.js';

const NODES = ['n1', 'n2', 'n3'];
const SERIAL = { namespace: NAMESPACE };
const ONE_PIECE = { pieceBytes: 1e9 };
const CREATE = { action: 'create', order: SPEC } as const;

function mounted(cluster: BootedCluster, mount = new MemoryMount()) {
  const backups = new BackupDir(cluster);
  mount.store = async ({ name }, manifest) => backups.store(name, manifest);
  return { mount, backups };
}

async function bank({ collects = true } = {}) {
  const backupFiles = new MemoryMount();
  const stage = await transactionCluster((cluster) => {
    withLittleUpkeep(cluster);
    cluster.observer = LOG_FINDER;
    const { logLimits } = cluster;
    if (!collects)
      cluster.logLimits = {
        ...logLimits,
        garbage: { ...logLimits.garbage, minBytes: 1e9 },
        removals: 1,
      };
    cluster.startOptions = { ...cluster.startOptions, backupFiles };
  });
  return { ...stage, ...mounted(stage.cluster, backupFiles) };
}

/** Starts a backup, and stops it before or after its seal. The result lets it finish, and returns its id. */
async function heldAtSeal(cluster: BootedCluster, when: 'before' | 'after') {
  const [reached, go] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const hold = inMethod(
    BackupPart.prototype,
    'seal',
    (right) =>
      async function (this: BackupPart, ...given) {
        if (when === 'after') await right.call(this, ...given);
        reached.resolve();
        await go.promise;
        if (when === 'before') await right.call(this, ...given);
      },
  );
  onTestFinished(hold());
  await cluster.run(cluster.at('n1').node.backups.call(CREATE, 5_000));
  await cluster.run(reached.promise);
  return async (): Promise<string> => {
    go.resolve();
    const { id, error } = await endOfBackup(cluster, 'n1');
    expect(error).toBeUndefined();
    return id;
  };
}

/** Makes the replicas lose some requests of a partition. Returns how to end that. */
function losing(isLost: (partition: string) => boolean) {
  const end = inMethod(
    Acceptor.prototype,
    'handle',
    (right) =>
      function (this: Acceptor, ...[register, request, done]) {
        if (!isLost(utf8Decode(register.address.partition)))
          right.call(this, register, request, done);
        else done(new KvError('KV_UNREACHABLE', 'the message is lost'));
      },
  )();
  onTestFinished(end);
  return end;
}

const transfer = (from: string, to: string, amount: number) =>
  transact([add(from, -amount), add(to, amount)]);
const payment = (to: string, amount: number, id: string) =>
  transact([add('a', -amount), add(to, amount)], [], { id });
const total = (content: Content): number =>
  Object.values(content).reduce((sum, value) => sum + Number(value), 0);

describe('a backup during transfers', () => {
  it('has the total in every restore: by key, by node, at a moment, and without any one part', async () => {
    const { cluster, backups, hooks, send, wait } = await bank({ collects: false });
    // Some transfer is then always applied in only one partition.
    hooks.intercept = ({ kind }, _, run) =>
      kind === 'resolve' ? pause(cluster.at('n1').process, 30).then(run) : undefined;
    const load = { isOver: false, done: 0 };
    const workers = NODES.map(async (node, at) => {
      for (let turn = at; !load.isOver; turn++) {
        await send(transfer(`a${turn % 5}`, turn % 2 ? 'shop' : `b${turn % 3}`, 1 + turn), node);
        load.done += 1;
        await pause(cluster.at(node).process, 10);
      }
    });
    await cluster.until(() => load.done >= 12);
    const atMs = Math.floor(nowOf(cluster));
    await cluster.until(() => load.done >= 24);
    const finish = await heldAtSeal(cluster, 'before');
    await wait(30);
    const id = await finish();
    load.isOver = true;
    await cluster.run(Promise.all(workers));

    const whole = await backups.content();
    const earlier = await backups.content({ atMs, ...ONE_PIECE });
    expect([total(whole), total(earlier)]).toEqual([0, 0]);
    expect(Number(earlier['serial/shop'])).toBeGreaterThan(0);
    expect(Number(earlier['serial/shop'])).toBeLessThan(Number(whole['serial/shop']));
    for (const name of NODES)
      expect(await backups.content({ without: [name], ...ONE_PIECE })).toEqual(whole);
    expect(await backups.content({ without: ['n1'], atMs, ...ONE_PIECE })).toEqual(earlier);
    rmSync(backups.folderOf('n2'), { recursive: true });
    const restored = await RestoredCluster.before(backups, id);
    expect(await restored.content()).toEqual(whole);
    const { client } = restored.client('after');
    const writes = Object.keys(whole).map((name) => {
      return { kind: 'add', key: name.slice('serial/'.length), amount: 0 } as const;
    });
    const { sums } = await restored.run(client.transact({ writes }, SERIAL));
    expect(sums?.map(String), 'no key is locked').toEqual(Object.values(whole));
  });

  it('finishes a transfer that was answered, but whose intent is still there', async () => {
    const { cluster, backups, hooks, call } = await bank();
    hooks.intercept = ({ kind }) =>
      kind === 'resolve' ? Promise.withResolvers<never>().promise : undefined;
    await call(transfer('a', 'b', 5));
    await cluster.scheduler.advance(50);
    hooks.intercept = undefined;
    await backUp(cluster, 'n2');
    expect(await backups.content({ without: ['n1'] })).toEqual({
      'serial/a': '-5',
      'serial/b': '5',
    });
  });

  it('keeps the values that are replaced and collected before the seal, and leaves out later ids', async () => {
    const { cluster, backups, call, wait } = await bank();
    await call(payment('b', 5, 'before'));
    const finish = await heldAtSeal(cluster, 'before');
    await call(payment('c', 1, 'after'));
    for (let i = 0; i < 3; i++) await call(transact([put('{x}', 'x'.repeat(5_000))]));
    await wait(100);
    for (const run of cluster.running()) {
      const first = upkeepOf(run).segments()[0]!.number;
      await cluster.run(upkeepOf(run).reclaim(new AbortController().signal));
      expect(upkeepOf(run).segments()[0]!.number).toBeGreaterThan(first);
    }
    const id = await finish();
    const expected = { 'serial/a': '-5', 'serial/b': '5' };
    expect(await backups.content()).toEqual(expected);

    const byKey = await loggedCluster(3, { atMs: nowOf(cluster) });
    const source = await backups.open();
    byKey.kill('n3');
    await restore(byKey, { source });
    await byKey.start('n3');
    byKey.kill('n1');
    const byNode = await RestoredCluster.before(backups, id);
    expect(await byNode.content()).toEqual(expected);
    for (const restored of [byKey, byNode]) {
      const { client } = restored.client('after');
      const pay = (to: string, amount: number, name: string) => {
        const writes = [
          { kind: 'add', key: 'a', amount: -amount },
          { kind: 'add', key: to, amount },
        ] as const;
        return restored.run(client.transact({ writes }, { id: name, ...SERIAL }));
      };
      expect(await pay('b', 5, 'before')).toMatchObject({ repeated: true, sums: [-5n, 5n] });
      expect(await pay('c', 1, 'after')).toMatchObject({ repeated: false, sums: [-6n, 1n] });
    }
  });

  it('seals again if a proposal that only an absent node held is finished meanwhile', async () => {
    const stage = await SerialCluster.open();
    const { mount, backups } = mounted(stage);
    stage.startOptions = { ...stage.startOptions, backupFiles: mount };
    for (const { machine } of stage.running()) {
      await stage.run(stage.drain(machine.name));
      await stage.start(machine.name);
    }
    await stage.scheduler.advance(15_000);
    stage.silenceOwners();
    stage.steer(X, { prepare: [A, B], accept: [A] });
    const changes = [
      { cell: 'a', add: -5 },
      { cell: 'b', add: 5 },
    ] as const;
    expect(await stage.call(X, { changes, timeoutMs: 100 })).toMatchObject({ kind: 'unknown' });
    stage.kill(X);
    stage.kill(A);
    const finish = await heldAtSeal(stage, 'after');
    await stage.start(A);
    await stage.scheduler.advance(3_000);
    stage.steer(Y, { ...via(A, B), commit: [A, B] });
    expect(await stage.call(Y, { get: 'b' })).toMatchObject({ value: '5' });
    await finish();
    expect(Object.values(await backups.content())).toEqual(['-5', '5']);
  });
});

describe('an earlier moment', () => {
  it('is refused if the logs end before a transfer of that time', async () => {
    const { cluster, backups, hooks, call, wait } = await bank();
    await call(transfer('a', 'b', 5));
    await wait(100);
    const atMs = Math.floor(nowOf(cluster));
    await wait(5);
    hooks.intercept = ({ kind }) =>
      kind === 'resolve' ? Promise.withResolvers<never>().promise : undefined;
    await call(transfer('a', 'b', 1));
    await wait(100);
    // No barrier has run, as at a gap in the history.
    const cutMs = Math.floor(nowOf(cluster));
    backups.take(undefined, cutMs);
    await expect(backups.content({ atMs: cutMs - 10 })).rejects.toThrow(
      /a transaction in partition "[ab]" of serial/,
    );
    expect(await backups.content({ atMs })).toEqual({ 'serial/a': '-5', 'serial/b': '5' });
  });

  it('has a value whose replica committed it together with the next one', async () => {
    const { cluster, backups, call, wait } = await bank();
    await call(transact([put('k', 'zero')]));
    await wait(100);
    cluster.isolate('n3');
    await call(transact([put('k', 'first')]), 'n2');
    const atMs = Math.ceil(nowOf(cluster));
    await wait(2);
    await call(transact([put('k', 'second')]), 'n1');
    await wait(100);
    backups.take(undefined, Math.floor(nowOf(cluster)));
    expect(await backups.content({ atMs, without: ['n2'] })).toEqual({ 'serial/k': 'first' });
  });
});

describe('a partition whose messages are lost', () => {
  it('does not fail a backup while it makes progress', async () => {
    const { cluster, backups, send } = await bank();
    losing((partition) => partition === 'busy' && cluster.random.nextFloat() < 0.6);
    const load = { isOver: false };
    const workers = NODES.map(async (node) => {
      while (!load.isOver) {
        await send(transact([add('{busy}a', -1), add('{busy}b', 1)]), node);
        await pause(cluster.at(node).process, 20);
      }
    });
    for (let i = 0; i < 4; i++) {
      await cluster.scheduler.advance(100);
      expect(await backUp(cluster, 'n1')).toMatchObject({ state: 'done', absent: [] });
    }
    load.isOver = true;
    await cluster.run(Promise.all(workers));
    expect(total(await backups.content())).toBe(0);
  });

  it('is named by the backup that it fails', async () => {
    const { cluster, call } = await bank();
    await call(transact([add('{stuck}a', 1)]));
    const endLoss = losing((partition) => partition === 'stuck');
    expect((await backUp(cluster, 'n1')).error).toMatchObject({
      code: 'KV_UNAVAILABLE',
      message: expect.stringContaining('partition "stuck" of serial') as string,
    });
    endLoss();
    expect(await backUp(cluster, 'n2')).toMatchObject({ state: 'done', absent: [] });
  });
});
