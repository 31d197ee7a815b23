import { expect, it, onTestFinished } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { Acceptor } from '../../../src/node/serial/paxos/acceptor.js';
import { CutBarrier } from '../../../src/node/serial/cut-barrier.js';
import { LockTableDraft } from '../../../src/node/serial/transactions/lock-table-draft.js';
import { Resolver } from '../../../src/node/serial/transactions/resolver.js';
import { Round } from '../../../src/node/serial/paxos/round.js';
import { SerialCoordinator } from '../../../src/node/serial/serial-coordinator.js';
import { SERIAL_LIMITS } from '../../../src/node/serial/serial-limits.js';
import { StepDraft } from '../../../src/node/serial/transactions/step-draft.js';
import { TransactionCoordinator } from '../../../src/node/serial/transactions/transaction-coordinator.js';
import { LogReader } from '../../../src/restore/log-reader.js';
import { Restores } from '../../../src/sim/bank/restores.js';
import { auditProblems } from '../../../src/sim/bank/check-books.js';
import type { Cell, Change, SerialIntent } from '../../../src/sim/serial/check-serial.js';
import { BackupDir, nowOf } from '../../support/restore/backup-dir.js';
import { OWNERS, GroupCluster, X, Y } from '../../support/serial/group-cluster.js';
import { both, expectCaught, inMethod } from '../../support/sim/find-violation.js';

type Plant = ReturnType<typeof inMethod>;
/** Plays a history, and returns the checker's complaint, if any. */
type Story = () => Promise<string | undefined>;

/** The first key's partition decides, unless the other one is busier. */
function transfer(from: Cell, to: Cell, amount = 5): { readonly changes: readonly Change[] } {
  return {
    changes: [
      { cell: from, add: -amount },
      { cell: to, add: amount },
    ],
  };
}

/** The only partition that writes decides. */
function addIf(tested: Cell, is: string, cell: Cell): SerialIntent {
  return { tests: [{ cell: tested, is }], changes: [{ cell, add: 1 }] };
}

/** X's `decide` in the partition of `cell` arrives after `meanwhile`. */
async function withSlowDecide(
  stage: GroupCluster,
  [cell, intent]: readonly [Cell, SerialIntent],
  meanwhile: () => Promise<unknown>,
): Promise<string | undefined> {
  const decide = stage.hold(X, 'decide', cell);
  const slow = stage.begin(X, intent);
  await stage.scheduler.advance(50);
  await meanwhile();
  decide.deliver();
  await stage.run(slow);
  return await stage.verdict();
}

/** X has answered a transfer from `a` to `b`, and the intent on `b` is still there. */
async function unresolved(
  options?: Parameters<typeof GroupCluster.open>[0],
): Promise<GroupCluster> {
  const stage = await GroupCluster.open(options);
  stage.hold(X, 'resolve', 'b');
  expect(await stage.call(X, transfer('a', 'b'))).toMatchObject({ kind: 'applied' });
  return stage;
}

const readerAborts: Story = async () => {
  const stage = await GroupCluster.open();
  return await withSlowDecide(stage, ['a', transfer('a', 'b')], () => stage.call(Y, { get: 'b' }));
};

const writeSkew: Story = async () => {
  const stage = await GroupCluster.open();
  return await withSlowDecide(stage, ['b', addIf('a', '', 'b')], () =>
    stage.call(Y, addIf('b', '', 'a')),
  );
};

const getAfterAnswer: Story = async () => (await unresolved()).verdict();

const ownerAwayPastGrace: Story = async () => {
  const stage = await unresolved({ replicas: 1, graceMs: 15_000 });
  stage.kill(X);
  const { rules } = stage.network;
  rules.cut('n2', 'n3');
  rules.cut('n3', 'n2');
  await stage.scheduler.advance(60_000);
  rules.clear();
  await stage.scheduler.advance(10_000);
  return await stage.verdict();
};

/** A second record has the version of the first, so it takes a few rounds until one wins. */
const lateDuplicate: Story = async () => {
  const stage = await GroupCluster.open();
  for (let amount = 1; amount <= 12; amount++) {
    const [intend, resolve] = [stage.hold(X, 'intend', 'b'), stage.hold(X, 'resolve', 'note')];
    const changes = [
      ...transfer('a', 'b', amount).changes,
      { cell: 'note', set: `x${amount}` } as const,
    ];
    const call = stage.begin(X, { changes });
    await stage.scheduler.advance(10);
    intend.deliver();
    await stage.run(call);
    await stage.scheduler.advance(50);
    intend.deliver();
    await stage.scheduler.advance(50);
    await stage.call(Y, { get: 'b' });
    resolve.deliver();
    // Keys that count as busy would be borrowed, and get no intent.
    await stage.scheduler.advance(2 * SERIAL_LIMITS.uses.periodMs);
  }
  return await stage.verdict();
};

const lockExpires: Story = async () => {
  const stage = await GroupCluster.open();
  await stage.call(Y, { changes: [{ cell: 'note', set: 'x', ttlMs: 150 }] });
  return await withSlowDecide(stage, ['a', addIf('note', 'x', 'a')], async () => {
    await stage.scheduler.advance(100);
    expect(await stage.call(Y, { get: 'note' })).toMatchObject({ value: '' });
    await stage.call(Y, { get: 'a' });
  });
};

const repeatWithOtherDecider: Story = async () => {
  const stage = await GroupCluster.open();
  await stage.call(X, { id: 'once', ...transfer('a', 'b') });
  // Once `b` is busy, it decides the repeat.
  for (let uses = 0; uses < SERIAL_LIMITS.uses.busy; uses++)
    await stage.call(Y, addIf('note', '', 'b'));
  await stage.call(Y, { id: 'once', ...transfer('a', 'b') });
  return await stage.verdict();
};

const disksFill: Story = async () => {
  const stage = await unresolved();
  stage.kill(X);
  for (const name of OWNERS) stage.machine(name).disk.setFreeBytes(1_000_000);
  await stage.scheduler.advance(2_500);
  expect(await stage.call(Y, transfer('note', 'a'))).toMatchObject({ code: 'KV_DISK_FULL' });
  return await stage.verdict();
};

const deciderForgotten: Story = async () => {
  const stage = await GroupCluster.open({ replicas: 1 });
  await stage.call(X, { changes: [{ cell: 'a', add: 1 }] });
  stage.hold(X, 'decide', 'a');
  void stage.begin(X, transfer('a', 'b'));
  await stage.scheduler.advance(50);
  const { nodeId } = stage.at('n2').node;
  stage.kill('n2');
  await stage.scheduler.advance(30_000);
  const forget = { kind: 'stage-leave', nodeId, isDead: true, isForgotten: true } as const;
  for (const entry of [forget, { kind: 'begin-plan' } as const])
    await stage.run(stage.at('n1').node.metadata.change(() => entry, 5_000));
  await stage.until(() => stage.view('n1').metadata.plan === undefined);
  return await stage.verdict(['b']);
};

/** The logs are sealed after the decider has applied a transfer that began after the cut. */
const sealedMidway: Story = async () => {
  const stage = await GroupCluster.open();
  const cutMs = Math.floor(nowOf(stage));
  await stage.scheduler.advance(5);
  stage.hold(X, 'resolve', 'b');
  await stage.call(X, transfer('a', 'b'));
  // The decider's next write commits the transfer there.
  await stage.call(Y, { changes: [{ cell: 'a', add: 0 }] });
  const backups = new BackupDir(stage);
  backups.take(undefined, cutMs);
  const restored = Object.entries(await backups.content());
  const [problem] = auditProblems(new Map(restored.map(([key, value]) => [key, Number(value)])));
  return problem;
};

const unstoredAbort = inMethod(StepDraft.prototype, 'abort', () => () => ({
  kind: 'stepped',
  result: { kind: 'aborted', passedMs: 0 },
}));

const unlockedReads = inMethod(
  LockTableDraft.prototype,
  'addIntent',
  (right) =>
    function (this: LockTableDraft, intent) {
      right.call(this, { ...intent, reads: [] });
    },
);

const blindReaders = inMethod(
  LockTableDraft.prototype,
  'blockerOf',
  (right) =>
    function (this: LockTableDraft, locks) {
      return right.call(
        this,
        locks.filter(({ mode }) => mode !== 'read'),
      );
    },
);

const forgettingFirst = inMethod(
  Resolver.prototype,
  'release',
  (right) =>
    async function (this: Resolver, ...[decider, resolutions, forgets]) {
      await right.call(this, decider, [], forgets);
      await right.call(this, decider, resolutions, undefined);
    },
);

const unrenewedLockTable = inMethod(
  SerialCoordinator.prototype,
  'settle',
  () => () => Promise.resolve(),
);

const unfenced = inMethod(
  Resolver.prototype,
  'outcomeFor',
  () => (_partition, _intent, outcome) => outcome,
);

const separateExpiries = both(
  inMethod(StepDraft.prototype, 'hasLapsed', () => () => false),
  inMethod(LockTableDraft.prototype, 'delaysExpiry', () => () => false),
);

/** The other partitions look for a receipt too, in case it has no claim. */
const receiptInDecider = both(
  inMethod(TransactionCoordinator.prototype, 'anchorOf', () => (_, decider) => decider),
  inMethod(
    StepDraft.prototype,
    'run',
    (right) =>
      function (this: StepDraft, ...[step, version, ahead]) {
        const blind =
          'part' in step ? { ...step, part: { ...step.part, claimedId: undefined } } : step;
        return right.call(this, blind, version, ahead);
      },
  ),
);

const noRoomToFinish = inMethod(
  Acceptor.prototype,
  'handle',
  (right) =>
    function (this: Acceptor, ...[register, request, done]) {
      const isFinish = 'use' in request && request.use === 'finish';
      right.call(this, register, isFinish ? { ...request, use: 'write' } : request, done);
    },
);

/** The prepare of an abort has the attempt's id, and neither reads nor writes a key. */
const waitingForLostDecider = inMethod(
  Round.prototype,
  'prepare',
  (right) =>
    async function (this: Round, request, mayOffer) {
      const basis = await right.call(this, request, mayOffer);
      const isAbort = request.onlyDeletes === true && request.keys.length === 0;
      if (isAbort && basis?.quorumState.version === undefined)
        throw new KvError('KV_UNAVAILABLE', 'the partition knows nothing of the attempt');
      return basis;
    },
);

const noBarrier = inMethod(CutBarrier.prototype, 'isUnfinished', () => () => false);

const noCut = inMethod(LogReader.prototype, 'isLate', () => () => false);

const NO_ORDER = /no order of the operations/;
const BLOCKED = /b cannot be read/;

const BUGS: readonly (readonly [bug: string, story: Story, plant: Plant, complaint: RegExp])[] = [
  ['an abort is not stored', readerAborts, unstoredAbort, NO_ORDER],
  ['a key that is only read gets no intent', writeSkew, unlockedReads, NO_ORDER],
  ['readers ignore intents', getAfterAnswer, blindReaders, NO_ORDER],
  ['an outcome goes before its intents', getAfterAnswer, forgettingFirst, NO_ORDER],
  ['an outcome is purged while an owner is away', ownerAwayPastGrace, unrenewedLockTable, NO_ORDER],
  ['an outcome applies a late intent', lateDuplicate, unfenced, NO_ORDER],
  ['each partition judges expiry alone', lockExpires, separateExpiries, NO_ORDER],
  ['the decider keeps the receipt', repeatWithOtherDecider, receiptInDecider, NO_ORDER],
  ['a restore has no common cut', sealedMidway, noCut, /add up to -5/],
  ['a full disk refuses to resolve an intent', disksFill, noRoomToFinish, BLOCKED],
  [
    'the heirs of a forgotten decider do not abort',
    deciderForgotten,
    waitingForLostDecider,
    BLOCKED,
  ],
];

it.each(BUGS)('the checker catches it when %s', async (...[, story, plant, complaint]) => {
  expect(await story()).toBeUndefined();
  const takeOut = plant();
  expect(await story().finally(takeOut)).toMatch(complaint);
});

/** A short run has only one or two backups, and few of those meet a transaction in flight. */
const manyBackups = inMethod(Restores.prototype, 'start', (right) => {
  const begun = new WeakSet<Restores>();
  return function (this: Restores) {
    const series = begun.has(this) ? 1 : 6;
    begun.add(this);
    for (let i = 0; i < series; i++) right.call(this);
  };
});

it.each([
  ['an abort is not stored', unstoredAbort, 'books-differ'],
  ['a backup does not wait for the transactions before its cut', noBarrier, 'books-differ'],
] as const)('the bank workload catches it when %s', async (_, plant, rule) => {
  if (plant === noBarrier) onTestFinished(manyBackups());
  await expectCaught({
    mode: 'bank',
    nodes: 3,
    minutes: 0.3,
    faults: 'none',
    seeds: 12,
    plant,
    rule,
  });
});
