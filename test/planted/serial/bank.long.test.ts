import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { Dispatcher } from '../../../src/client/operations/dispatcher.js';
import { KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import { pause } from '../../../src/env/pause.js';
import { ReceiptDraft } from '../../../src/node/serial/receipts/receipt-draft.js';
import { StepDraft } from '../../../src/node/serial/transactions/step-draft.js';
import { StepRouter } from '../../../src/node/serial/transactions/step-router.js';
import { TransactionCoordinator } from '../../../src/node/serial/transactions/transaction-coordinator.js';
import { InFlight } from '../../../src/restore/by-node/in-flight.js';
import { Payers } from '../../../src/sim/bank/payers.js';
import { Reading } from '../../../src/sim/bank/reading.js';
import { ACCOUNTS, SHOP } from '../../../src/sim/bank/transfer.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { both, expectCaught, inMethod, named, scripted } from '../../support/sim/find-violation.js';

const planted = vi.hoisted(() => ({ mistake: undefined as 'late moment' | undefined }));

vi.mock(import('../../../src/restore/merge-logs.js'), async (original) => {
  const right = await original();
  const mergeLogs: typeof right.mergeLogs = (parts) =>
    right.mergeLogs(
      planted.mistake === undefined || parts.atMs === undefined
        ? parts
        : { ...parts, atMs: parts.atMs + 1_000 },
    );
  return { ...right, mergeLogs };
});

const CALM = { mode: 'bank', nodes: 3, clients: 4, minutes: 0.3, faults: 'none' } as const;

const MARKER = /\}:\d+$/;

function transfersFailWith(error: KvError) {
  return inMethod(
    Dispatcher.prototype,
    'run',
    (run) =>
      async function (this: Dispatcher, request, options) {
        const isTransfer =
          request.kind === 'transact' &&
          request.writes.some(({ key }) => MARKER.test(utf8Decode(key)));
        if (!isTransfer) return await run.call(this, request, options);
        await pause(this.context.clock, LIMITS.clientTotalMs);
        throw error;
      },
  );
}

/** The error and the wait are those of real contention. */
const everyTransferFails = transfersFailWith(
  new KvError('KV_CONTENDED', 'other transactions used the same keys'),
);

/** For seven seconds, no transfer gets the shop's account. Before and after that, all is well. */
const stall = inMethod(Dispatcher.prototype, 'run', (run) => {
  const firstMs = new WeakMap<Dispatcher, number>();
  return async function (this: Dispatcher, request, options) {
    const { clock } = this.context;
    const ageMs = clock.monotonicMs() - firstMs.getOrInsert(this, clock.monotonicMs());
    const paysShop =
      request.kind === 'transact' && request.writes.some(({ key }) => utf8Decode(key) === SHOP);
    if (!paysShop || ageMs < 2_000 || ageMs > 9_000) return await run.call(this, request, options);
    await pause(clock, LIMITS.clientTotalMs);
    throw new KvError('KV_CONTENDED', 'other transactions used the same keys');
  };
});

/** Each audit is consistent, but returns what the client's first one found. */
const staleAudits = inMethod(KvClient.prototype, 'transaction', (right) => {
  const first = new WeakMap<KvClient, unknown>();
  return async function (this: KvClient, ...call: Parameters<typeof right>) {
    const result = await right.apply(this, call);
    const isAudit = result instanceof Reading && result.entries.size > ACCOUNTS.length;
    return isAudit ? first.getOrInsert(this, result) : result;
  } as typeof right;
});

/** A call locks before it knows its quorums, and keeps the locks although `decide` never left. */
const lockingBlindly = both(
  inMethod(TransactionCoordinator.prototype, 'checkQuorums', () => () => Promise.resolve()),
  inMethod(
    StepRouter.prototype,
    'run',
    (run) =>
      function (this: StepRouter, task, step) {
        task.onSent?.();
        return run.call(this, task, step);
      },
  ),
);

const noClaims = inMethod(StepDraft.prototype, 'claim', () => ({ anchor }) => ({
  kind: 'stepped',
  result: { kind: 'claimed', anchor },
}));

/** The other partitions look for a receipt too, in case it has no claim. */
const onlyFirstKey = both(
  noClaims,
  inMethod(
    StepDraft.prototype,
    'run',
    (run) =>
      function (this: StepDraft, ...[step, version, ahead]) {
        const blind =
          'part' in step ? { ...step, part: { ...step.part, claimedId: undefined } } : step;
        return run.call(this, blind, version, ahead);
      },
  ),
);

const noCancellations = inMethod(
  ReceiptDraft.prototype,
  'find',
  (find) =>
    function (this: ReceiptDraft, id) {
      return find.call(this, id);
    },
);

/** One node freezes often, for less than the time of a request. If all did, all would shed load. */
const FREEZES = Array.from({ length: 5 }, (_, i) => `at ${1 + 2 * i}s pause n1 for 1500ms`);

const manyBookings = inMethod(
  Payers.prototype,
  'trade',
  () =>
    function (this: Payers, ...[caller, , other]) {
      return this.book(caller, other);
    },
);

const uncorrected = inMethod(InFlight.prototype, 'correct', () => () => Promise.resolve());

const lateMoment = named(planted, 'late moment');

describe('the bank catches it when', () => {
  it('every transfer fails, in two data centres with ring changes', async () => {
    // This seed has no home, so far-contention may apply.
    const shape = { nodes: 6, dcs: 2, ringChanges: true, clients: 4, minutes: 0.5 };
    const hunt = { mode: 'bank', plant: everyTransferFails, seeds: [16] } as const;
    const { rules } = await expectCaught({ rule: 'level-unavailable', ...hunt, ...shape });
    expect(rules).toContain('never-succeeds');
  });

  it("one replica's rejection fails a call, which network-fault does not excuse", async () => {
    const error = new KvError('KV_UNAVAILABLE', 'n1: the simulator rejected this repair request');
    const hunt = {
      plant: transfersFailWith(error),
      rule: 'level-unavailable',
      seeds: [1],
    } as const;
    await expectCaught({ ...hunt, ...CALM, minutes: 0.15 });
  });

  it('a busy key stalls, which slow-contention does not excuse', async () => {
    const hunt = { plant: stall, rule: 'level-unavailable', seeds: 12 } as const;
    await expectCaught({ ...hunt, despite: 'slow-contention', ...CALM });
  });

  it('a busy key stalls before an upgrade is finished, although eight clients are a rush', async () => {
    const hunt = { plant: stall, rule: 'level-unavailable', seeds: [6] } as const;
    const { excused } = await expectCaught({ ...hunt, ...CALM, clients: 8 });
    expect(excused['slow-contention']).toBeGreaterThan(0);
  });

  it('an outage spreads to healthy keys, which lost-decider does not excuse', async () => {
    // Every kind of call must succeed once, so the run goes on after the outage.
    const run = { ...CALM, minutes: 0.55, ...scripted('nodes 5', 'at 1s crash n1,n2 for 22s') };
    await expectCaught({ plant: lockingBlindly, rule: 'level-unavailable', seeds: 12, ...run });
  });

  it.each([
    ['an id pays again for other keys', noClaims, /has paid 2 times/],
    ['an id pays again if another key comes first', onlyFirstKey, /was applied 2 times/],
  ])('%s', async (_, plant, message) => {
    const { violations } = await expectCaught({ plant, rule: 'books-differ', seeds: 3, ...CALM });
    expect(violations.map((one) => one.message).join()).toMatch(message);
  });

  it('a function that has returned without a write writes later', async () => {
    onTestFinished(manyBookings());
    const run = { ...CALM, minutes: 0.2, ...scripted('nodes 3', ...FREEZES) };
    const hunt = { plant: noCancellations, rule: 'books-differ', seeds: 3 } as const;
    const found = await expectCaught({ ...hunt, ...run });
    expect(found.violations[0]?.message).toMatch(/seat.* ended as not_applied, and was applied/);
  });

  it('audits are stale', async () => {
    await expectCaught({ plant: staleAudits, rule: 'books-differ', seeds: 5, ...CALM });
  });

  // Each seed checks one further kind of restore, or none.
  it.each([
    ['a restore by node keeps what is later than the cut', uncorrected, [7, 10, 13, 16], /by node/],
    ['a restore with --at takes a second too much', lateMoment, [4], /backup \S+ at \d/],
  ])('%s', async (_, ...[plant, seeds, message]) => {
    const { violations } = await expectCaught({ plant, rule: 'books-differ', seeds, ...CALM });
    expect(violations.map((one) => one.message).join()).toMatch(message);
  });
});
