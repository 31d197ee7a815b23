import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../../src/core/store-limits.js';
import { DATA_KEYS, decodeDataKey, encodeDataKey } from '../../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../../src/core/version/record-codec.js';
import { TaskGroup } from '../../../../src/env/task-group.js';
import { CleanupProgress } from '../../../../src/node/cleanup/cleanup-progress.js';
import { DroppedCleaner } from '../../../../src/node/cleanup/dropped-cleaner.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../../src/store/format.js';
import type { ApplyOutcome } from '../../../../src/store/mutation.js';
import { lowestBudget } from '../../../support/cluster/fixed-budget.js';
import { after, clusterOfSize } from '../../../support/metadata/states.js';
import { coordinates, StoreUnderTest } from '../../../support/store/store-harness.js';
import { ViewsUnderTest } from './views-under-test.js';

let under: StoreUnderTest;
let cleaner: DroppedCleaner;
let tasks: TaskGroup;
let hasClients: boolean;
let views: ViewsUnderTest;
let progress: CleanupProgress;

/** Epoch 3, in which only the default namespace is left. */
const DROPPED = after(
  after(clusterOfSize(1), {
    kind: 'create-namespace',
    namespace: {
      name: 'gone',
      mode: 'lww',
      replication: undefined,
      defaultTtlMs: undefined,
      defaultLevel: 'quorum',
    },
  }),
  { kind: 'drop-namespace', id: 2 },
);

beforeEach(async () => {
  hasClients = false;
  under = await StoreUnderTest.open();
  tasks = new TaskGroup(under.clock);
  views = new ViewsUnderTest(DROPPED);
  progress = new CleanupProgress(under);
  cleaner = new DroppedCleaner({
    progress,
    tasks,
    env: {
      background: lowestBudget(under.clock, () => hasClients),
      clock: under.clock,
      log: under.log.logger('store'),
      metrics: under.metrics,
    },
    store: under.store,
    metadata: views,
  });
  for (const namespace of [1, 2, 3, 4]) for (let i = 0; i < 600; i++) await put(namespace, `k${i}`);
});

afterEach(async () => {
  await under.scheduler.settle(tasks.stop(), 60_000);
});

/** Writes a record to the given namespace. */
async function put(namespace: number, name: string): Promise<void> {
  const place = { ...coordinates(name), namespace };
  const version = { ms: 5, logical: 0, writerHi: 0, writerLo: 1 };
  const kept = { version, tombstone: name.endsWith('3'), expiresAtMs: undefined };
  const value = utf8Encode(kept.tombstone ? '' : 'v');
  const record = encodeRecord(encodeDataKey(place), { ...kept, value });
  const outcome = await new Promise<ApplyOutcome>((resolve) => {
    under.store.apply({ ...place, record, repair: false, priority: 'live' }, resolve);
  });
  expect(outcome.kind).toBe('written');
}

function left(): readonly number[] {
  const counts = new Map<number, number>();
  for (const key of under.disk.keys(SHARD_FOLDER, DATA_KEYS)) {
    const { namespace } = decodeDataKey(key);
    counts.set(namespace, (counts.get(namespace) ?? 0) + 1);
  }
  return [1, 2, 3, 4].map((namespace) => counts.get(namespace) ?? 0);
}

describe('the dropped namespace cleaner', () => {
  it('removes all records of dropped namespaces, and none of existing or not yet known ones', async () => {
    cleaner.start();
    await under.scheduler.until(() => left()[1] === 0 && left()[2] === 0, 60_000);
    expect(left()).toEqual([600, 0, 0, 600]);
    const counted = (): number => under.metrics.value('kv_store_dropped_records_total');
    await under.scheduler.until(() => counted() === 1200, 60_000);
  });

  it('starts as soon as the node applies a drop, and names the namespace until it is done', async () => {
    const namespace = {
      name: 'next',
      mode: 'lww',
      replication: undefined,
      defaultTtlMs: undefined,
      defaultLevel: 'quorum',
    } as const;
    views.change({ kind: 'create-namespace', namespace });
    cleaner.start();
    await under.scheduler.advance(1_000);
    expect(left()).toEqual([600, 0, 0, 600]);
    views.change({ kind: 'drop-namespace', id: 4 });
    expect(progress.work()).toMatchObject([{ group: 4, name: 'next' }]);
    await under.scheduler.advance(1_000);
    expect(left()).toEqual([600, 0, 0, 0]);
    expect(progress.work()).toEqual([]);
  });

  it('slows down beside clients', async () => {
    hasClients = true;
    cleaner.start();
    const timeOf = async (place: number): Promise<number> => {
      await under.scheduler.until(() => left()[place]! < 600, 60_000);
      const fromMs = under.scheduler.nowMs();
      await under.scheduler.until(() => left()[place] === 0, 60_000);
      return under.scheduler.nowMs() - fromMs;
    };
    const lateMs = await timeOf(1);
    hasClients = false;
    expect(lateMs).toBeGreaterThan(4 * (await timeOf(2)));
  });

  it('also removes corrupt records and late writes', async () => {
    await under.ruleOutRebuild();
    const { key, token } = coordinates('k7');
    under.disk.failReads(SHARD_FOLDER, encodeDataKey({ namespace: 2, token, key }));
    cleaner.start();
    await under.scheduler.until(() => left()[1] === 0, 60_000);
    await put(2, 'late');
    expect(left()[1]).toBe(1);
    await under.scheduler.advance(STORE_LIMITS.droppedEveryMs + 1_000);
    expect(left()[1]).toBe(0);
  });
});
