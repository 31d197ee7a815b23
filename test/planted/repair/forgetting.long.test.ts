import { describe, it, vi } from 'vitest';
import type { NodeId } from '../../../src/core/metadata/cluster-metadata.js';
import { GroupRepairs } from '../../../src/node/repair/group-repair.js';
import type * as PurgeRunModule from '../../../src/node/repair/purge-run.js';
import { PurgeSchedule } from '../../../src/node/repair/purge-schedule.js';
import { RepairReplica } from '../../../src/node/repair/repair-replica.js';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import { replacing } from '../../../src/sim/run/replacing.js';
import { DurableHlc } from '../../../src/store/hlc-service.js';
import type * as ResetModule from '../../../src/store/loss/reset-after-data-loss.js';
import { PurgeWatermarks } from '../../../src/store/purge-watermarks.js';
import { Store } from '../../../src/store/store.js';
import type * as WriteBatchModule from '../../../src/store/write-batch.js';
import { expectCaught, inMethod, named } from '../../support/sim/find-violation.js';

type Mistake =
  | 'purged by age'
  | 'old hints are applied'
  | 'old writes are applied'
  | 'a rollback discards the cut-offs';

const planted = vi.hoisted((): { mistake: Mistake | undefined } => ({ mistake: undefined }));

const GRACE_MS = 20_000;

vi.mock('../../../src/node/repair/purge-run.js', async (importOriginal) => {
  const original = await importOriginal<typeof PurgeRunModule>();
  class PurgeRuns extends original.PurgeRuns {
    constructor(parts: PurgeRunModule.PurgeRunParts, stopping: AbortSignal) {
      const { clock, store } = parts;
      const byAge: Partial<Store['watermarks']> = {
        cutOffsWithin: (_, run) => [{ ...run, deletedMs: clock.wallMs() - GRACE_MS, expiredMs: 0 }],
        isPurgeable: () => true,
      };
      const misled = {
        scan: store.scan.bind(store),
        swap: store.swap.bind(store),
        writeSystem: store.writeSystem.bind(store),
        watermarks: replacing(store.watermarks, byAge),
      } as typeof store;
      super(planted.mistake === 'purged by age' ? { ...parts, store: misled } : parts, stopping);
    }
  }
  return { ...original, PurgeRuns };
});

vi.mock('../../../src/store/write-batch.js', async (importOriginal) => {
  const original = await importOriginal<typeof WriteBatchModule>();
  class WriteBatch extends original.WriteBatch {
    readonly #newKeys: Set<string>;

    constructor(rules: WriteBatchModule.BatchRules) {
      const newKeys = new Set<string>();
      const watermarkMsOf: typeof rules.watermarkMsOf = (dataKey) =>
        newKeys.has(dataKey.toHex()) ? 0 : rules.watermarkMsOf(dataKey);
      super({ ...rules, watermarkMsOf });
      this.#newKeys = newKeys;
    }

    override add(...[one, before]: Parameters<WriteBatchModule.WriteBatch['add']>): void {
      if (isNewRecord(one)) this.#newKeys.add(one.pending.dataKey.toHex());
      super.add(one, before);
    }
  }
  return { ...original, WriteBatch };
});

vi.mock('../../../src/store/loss/reset-after-data-loss.js', async (importOriginal) => {
  const original = await importOriginal<typeof ResetModule>();
  const resetAfterDataLoss: typeof original.resetAfterDataLoss = (storage, env, loss) => {
    const discards = planted.mistake === 'a rollback discards the cut-offs';
    return original.resetAfterDataLoss(storage, env, discards ? { count: loss.count } : loss);
  };
  return { ...original, resetAfterDataLoss };
});

type Added = Parameters<WriteBatchModule.WriteBatch['add']>[0];
type AddedRecord = Added & { readonly pending: Extract<Added['pending'], { kind: 'merge' }> };

/** Returns true if the planted bug lets this mutation bypass the purge watermark. */
function isNewRecord(one: Added): one is AddedRecord {
  const { pending, priority } = one;
  if (pending.kind !== 'merge') return false;
  if (planted.mistake === 'old hints are applied') return !pending.repair && priority !== 'live';
  return planted.mistake === 'old writes are applied' && priority === 'live';
}

const AWAY: readonly ScheduledFault[] = [
  { atMs: 8_000, fault: { kind: 'crash', node: 'n3', forMs: 70_000, underWay: 'lost' } },
];

const HUNT = { seeds: 5, minutes: 1.6, graceMs: GRACE_MS, rule: 'floor-broken' } as const;

describe('with ever new keys, the simulator detects a purge of expired values that', () => {
  const CHURN = {
    seeds: 2,
    nodes: 3,
    clients: 2,
    minutes: 1.8,
    churn: true,
    faults: 'none',
  } as const;

  it('is too early, because it does not wait for the hint window', async () => {
    const plant = inMethod(
      PurgeWatermarks.prototype,
      'raise',
      (right) =>
        function (this: PurgeWatermarks, ...[namespace, runs, cutOffs]) {
          const { deletedMs, expiredMs = 0 } = cutOffs;
          const earlyMs = expiredMs > 0 ? expiredMs + 40_000 : 0;
          return right.call(this, namespace, runs, { deletedMs, expiredMs: earlyMs });
        },
    );
    await expectCaught({ ...CHURN, plant, rule: 'floor-broken' });
  });

  it('never comes, because it waits for the daily repair', async () => {
    const plant = inMethod(PurgeSchedule.prototype, 'dueOf', () => async () => undefined);
    await expectCaught({ ...CHURN, plant, rule: 'tombstones-pile-up' });
  });

  it('new owners know nothing of, because a plan gives them no cut-offs', async () => {
    const plant = inMethod(
      RepairReplica.prototype,
      'handle',
      (right) =>
        function (this: RepairReplica, { body, ...request }, remainingMs) {
          const sent = body.kind === 'settle' ? { ...body, raise: undefined } : body;
          return right.call(this, { ...request, body: sent }, remainingMs);
        },
    );
    const faults = [{ atMs: 90_000, fault: { kind: 'join' } }] as const;
    await expectCaught({ ...CHURN, faults, plant, rule: 'floor-broken' });
  });

  it('an older image undoes, because a rollback of all owners discards the cut-offs', async () => {
    const faults = ['n1', 'n2', 'n3'].map((node): ScheduledFault => ({
      atMs: 100_000,
      fault: { kind: 'restore', node, ageMs: node === 'n3' ? 85_000 : 0 },
    }));
    const plant = named(planted, 'a rollback discards the cut-offs');
    await expectCaught({ ...CHURN, faults, plant, rule: 'acknowledged-write-lost' });
  });
});

describe('the simulator detects unsafe purging of tombstones when', () => {
  it('tombstones are purged by age although an owner was down', async () => {
    await expectCaught({ ...HUNT, plant: named(planted, 'purged by age'), faults: AWAY });
  });

  it('a watermark advances although an owner missed the repair', async () => {
    // Query another node in place of the owner that is down.
    let other: NodeId | undefined;
    const plant = inMethod(
      GroupRepairs.prototype,
      'partnerOf',
      (right) =>
        function (this: GroupRepairs, nodeId, namespace) {
          if (this.isAlive(nodeId)) other = nodeId;
          return right.call(this, other ?? nodeId, namespace);
        },
    );
    await expectCaught({ ...HUNT, plant, faults: AWAY, seeds: [10] });
  });

  it('a watermark comes from a clock that is a minute ahead', async () => {
    const plant = inMethod(
      DurableHlc.prototype,
      'ownMs',
      (right) =>
        function (this: DurableHlc) {
          return right.call(this) + 60_000;
        },
    );
    await expectCaught({ ...HUNT, plant, faults: 'none', minutes: 0.8 });
  });

  it('a hint at or below the watermark is applied', async () => {
    await expectCaught({ ...HUNT, plant: named(planted, 'old hints are applied'), faults: 'none' });
  });

  it('a late write or read repair at or below the watermark is applied', async () => {
    await expectCaught({
      ...HUNT,
      plant: named(planted, 'old writes are applied'),
      faults: 'none',
    });
  });

  it('the sweeper drops an expired value with its version', async () => {
    const plant = inMethod(
      Store.prototype,
      'swap',
      (right) =>
        function (this: Store, change, done) {
          const { expected } = change;
          const isSwept = typeof expected === 'object' && 'replace' in expected;
          const gone = isSwept ? { ...expected, replace: () => undefined } : expected;
          right.call(this, { ...change, expected: gone }, done);
        },
    );
    await expectCaught({ ...HUNT, plant, faults: 'none' });
  });
});
