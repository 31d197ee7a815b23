import { expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import {
  needsOf,
  type CallKeys,
  type TimedOperation,
} from '../../../../src/sim/data-centres/ended-operation.js';
import { place } from '../../../../src/sim/data-centres/level-groups.js';
import { parseScenario } from '../../../../src/sim/faults/scenario-file.js';
import { AvailabilityWatch } from '../../../../src/sim/run/availability-watch.js';
import { BootedCluster, withLittleUpkeep } from '../../../support/cluster/booted-cluster.js';
import { worldOf } from '../../../support/sim/world-of.js';

const TIMEOUT = new KvError('KV_READ_TIMEOUT', 'no quorum replied');
const CORRUPT = new KvError('KV_READ_TIMEOUT', 'no quorum replied', {
  replicas: [{ node: 'n1', state: 'corrupt' }],
});
const INTERNAL = new KvError('KV_INTERNAL', 'a bug');
const CUT = 'partition n1 | n2 | n3';

/** The faults, the second in which a quorum read fails, its error, and the verdict. */
const CASES = [
  ['', 20, TIMEOUT, 'violation'],
  ['', 20, INTERNAL, 'violation'],
  [`at 10s ${CUT} for 11s`, 20.5, TIMEOUT, 'long-cut'],
  [`at 12s ${CUT} for 9s`, 20.5, TIMEOUT, 'violation'],
  [`at 10s ${CUT} for 11s`, 21.5, TIMEOUT, 'violation'],
  [`at 10s ${CUT} for 11s`, 15, TIMEOUT, 'not judged'],
  ['at 10s partition n1 | n2,n3 for 11s', 20.5, TIMEOUT, 'violation'],
  ['at 10s hang-disk n1,n2 for 11s', 20.5, TIMEOUT, 'violation'],
  ['at 1s hang-disk n1,n2 for 26s', 31.5, TIMEOUT, 'long-outage'],
  ['at 1s hang-disk n1,n2 for 26s', 32.5, TIMEOUT, 'violation'],
  ['at 3s hang-disk n1,n2 for 24s', 31.5, TIMEOUT, 'violation'],
  ['at 0s hang-disk n1,n2 for 2s', 4, TIMEOUT, 'violation'],
  ['at 10s network loss 5% for 10s', 15, TIMEOUT, 'network-fault'],
  ['at 10s network loss 5% for 10s', 21, TIMEOUT, 'violation'],
  [`at 10s network loss 5% for 10s\nat 10s ${CUT} for 10s`, 15, TIMEOUT, 'not judged'],
  ['at 1s clock of n1 +1h', 15, TIMEOUT, 'wrong-clocks'],
  ['at 1s clock of n1 +1h', 22, TIMEOUT, 'violation'],
  ['at 10s rot n1\nat 10s hang-disk n2 for 20s', 20, CORRUPT, 'corrupt-record'],
  ['at 10s rot n1', 20, CORRUPT, 'violation'],
  ['at 30s rot n1\nat 10s hang-disk n2 for 20s', 20, CORRUPT, 'violation'],
] as const;

// The watches only read these faults from their schedules, so one healthy cluster serves them all.
it('excuses a failed call only within the bounds of each excuse', async () => {
  const cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  const { scheduler } = cluster;
  const world = worldOf(cluster, ['c1']);
  const read = { client: 'c1', kind: 'get', namespace: 'default', key: 'k', level: 'quorum' };
  const watches = CASES.map(([lines, second, result]) => {
    const watch = new AvailabilityWatch(world, 1);
    watch.start(parseScenario(`nodes 3\n${lines}`).faults);
    const startMs = scheduler.nowMs() + second * 1000;
    watch.ended({ ...read, startMs, endMs: startMs + 5_000, result });
    return watch;
  });
  await scheduler.advance(40_000);
  for (const [at, [lines, second, , wanted]] of CASES.entries()) {
    let verdict = 'not judged';
    watches[at]?.check({
      report: () => (verdict = 'violation'),
      excuse: (excuse) => (verdict = excuse),
    });
    expect.soft(verdict, `second ${second} of "${lines}"`).toBe(wanted);
  }
});

/** A call of the namespace `default`, which fails after `tookMs` unless `result` says otherwise. */
interface Call extends CallKeys {
  readonly second: number;
  readonly tookMs?: number;
  readonly isInRush?: boolean;
  /** When its snapshot began to open, which takes two seconds. */
  readonly sinceSecond?: number;
  readonly result?: TimedOperation['result'];
}

/** Returns the verdict on the last call of each row. Only the other calls' client is exempt. */
async function verdictsOf(
  cluster: BootedCluster,
  rows: readonly { dcs?: number; lines?: string; hasDelays?: boolean; calls: readonly Call[] }[],
): Promise<readonly string[]> {
  const { scheduler } = cluster;
  const world = worldOf(cluster, ['c1']);
  const common = { kind: 'call', namespace: 'default', key: 'k', level: 'quorum' };
  const watches = rows.map(({ dcs = 1, lines = '', hasDelays = false, calls }) => {
    const watch = new AvailabilityWatch(world, dcs);
    watch.hasDelays = hasDelays;
    watch.start(parseScenario(`nodes 5\n${lines}`).faults);
    watch.exempt.add('c2');
    for (const call of calls) {
      const { second, tookMs = 5_000, result = TIMEOUT } = call;
      const client = call === calls.at(-1) ? 'c1' : 'c2';
      const startMs = scheduler.nowMs() + second * 1000;
      const sinceMs = scheduler.nowMs() + (call.sinceSecond ?? 0) * 1000;
      if (call.isInRush === true) watch.rushes.push({ startMs, endMs: startMs + tookMs });
      watch.ended({
        client,
        startMs,
        endMs: startMs + tookMs,
        result,
        opening:
          call.sinceSecond === undefined ? undefined : { startMs: sinceMs, endMs: sinceMs + 2_000 },
        ...needsOf(call),
        ...common,
      });
    }
    return watch;
  });
  await scheduler.advance(50_000);
  return watches.map((watch) => {
    let verdict = 'not judged';
    watch.check({ report: () => (verdict = 'violation'), excuse: (excuse) => (verdict = excuse) });
    return verdict;
  });
}

it('excuses contention only where decisions are slow, behind transactions that get through', async () => {
  const waiter: Call = { second: 1, writes: ['a', 'b'] };
  const rival: Call = { second: 2, tookMs: 500, result: [], writes: ['b', 'c'] };
  const rushing: Call = { ...waiter, isInRush: true };
  const refused = new KvError('KV_CONTENDED', 'the line is too long');
  const delayed = (...calls: Call[]) => ({ calls, hasDelays: true });
  const behind = (one: Call, last = waiter) => ({ dcs: 2, calls: [one, last] });
  const rows = [
    [behind(rival), 'far-contention'],
    [behind(rival, { ...waiter, tookMs: 1_500, result: refused }), 'far-contention'],
    [delayed(rival, rushing), 'slow-contention'],
    [
      delayed({ ...rival, second: 0.6 }, { ...rushing, tookMs: 500, result: refused }),
      'slow-contention',
    ],
    [delayed({ ...rival, second: 1 }, rushing), 'violation'],
    [delayed({ ...rival, second: 5 }, rushing), 'violation'],
    [delayed({ ...rival, second: 0 }, waiter, rushing), 'violation'],
    [{ calls: [rival, rushing] }, 'violation'],
    [{ calls: [rival, waiter], hasDelays: true }, 'violation'],
    [{ ...behind(rival), dcs: 1 }, 'violation'],
    [{ dcs: 2, calls: [waiter] }, 'violation'],
    [behind({ ...rival, result: TIMEOUT }), 'violation'],
    [behind({ ...rival, writes: ['c', 'd'] }), 'violation'],
    [behind({ ...rival, writes: ['b'] }), 'violation'],
    [behind({ ...rival, second: 7 }), 'violation'],
    [behind(rival, { ...waiter, tookMs: 2_000 }), 'violation'],
    [behind(rival, { ...waiter, result: INTERNAL }), 'violation'],
  ] as const;
  const cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  const verdicts = await verdictsOf(
    cluster,
    rows.map(([row]) => row),
  );
  expect(verdicts).toEqual(rows.map(([, wanted]) => wanted));
});

it('judges a call by its own keys, unless a transaction in mid-flight has locked one', async () => {
  const cluster = await BootedCluster.of(5, 1, withLittleUpkeep);
  const isLost = (key: string): boolean => {
    const [owners = []] = place(cluster.view('n1'), { namespace: 'default', key })?.sets ?? [];
    return owners.filter(({ name }) => name === 'n1' || name === 'n2').length === 2;
  };
  const keys = Array.from({ length: 50 }, (_, i) => `k${i}`);
  const [lost = ''] = keys.filter(isLost);
  const [healthy = '', other = ''] = keys.filter((key) => !isLost(key));
  const cut = (from: number, seconds: number) =>
    `at ${from}s partition n1 | n2 | n3,n4,n5 for ${seconds}s`;
  const holder: Call = { second: 9, writes: [healthy, lost] };
  const read: Call = { second: 30, reads: [healthy] };
  const rows = [
    [[read], 'violation'],
    [[{ ...read, reads: [healthy, lost] }], 'not judged'],
    [[{ ...read, id: lost }], 'not judged'],
    [[holder, read], 'lost-decider'],
    [[{ ...holder, second: 9.5, tookMs: 10, result: [] }, read], 'lost-decider'],
    [[{ ...holder, second: 5, tookMs: 10, result: [] }, read], 'violation'],
    [[{ ...holder, writes: [healthy, other] }, read], 'violation'],
    [[{ ...holder, writes: [other, lost] }, read], 'violation'],
    [[{ ...holder, reads: [healthy], writes: [lost] }, read], 'violation'],
    [[{ ...holder, second: 12 }, read], 'violation'],
  ] as const;
  const freed = { lines: `${cut(10, 5)}\n${cut(28, 20)}`, calls: [holder, read] };
  const cases = [...rows.map(([calls]) => ({ lines: cut(10, 40), calls })), freed];
  expect(await verdictsOf(cluster, cases)).toEqual([...rows.map(([, one]) => one), 'violation']);
});

it('judges a call that has outlasted the default timeout by its whole time', async () => {
  const calls = [{ second: 5, tookMs: 10_000, reads: ['a'] }];
  const rows = [{ calls }, { calls, lines: 'at 11s partition n1 | n2 | n3 for 10s' }];
  const cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  expect(await verdictsOf(cluster, rows)).toEqual(['violation', 'not judged']);
});

it('excuses the ranges that a snapshot lacks only if the cluster was split while it opened', async () => {
  const cluster = await BootedCluster.of(5, 1, withLittleUpkeep);
  const key = cluster.keyWhere('n1', (owners) => ['n1', 'n2'].every((one) => owners.includes(one)));
  const result = new KvError('KV_UNAVAILABLE', 'absent when the snapshot opened');
  const calls = [{ second: 20, sinceSecond: 5, reads: [key], result }];
  const rows = [
    [{ lines: 'at 6s partition n1,n2 | n3,n4,n5 for 4s', calls }, 'lost-snapshot'],
    [{ lines: 'at 6s partition n1,n2 | n3,n4,n5 for 4s one-way', calls }, 'lost-snapshot'],
    [{ lines: 'at 8s partition n1,n2 | n3,n4,n5 for 4s', calls }, 'violation'],
    [{ lines: 'at 6s partition n5 | n1,n2,n3,n4 for 4s', calls }, 'violation'],
  ] as const;
  const verdicts = await verdictsOf(
    cluster,
    rows.map(([row]) => row),
  );
  expect(verdicts).toEqual(rows.map(([, wanted]) => wanted));
});

it('excuses the end of a snapshot only if no quorum has worked since it was opened', async () => {
  const ended = new KvError('KV_SNAPSHOT_ENDED', 'the snapshot has ended');
  const read: Call = { second: 20, sinceSecond: 5, reads: ['a'], result: ended };
  const inTurn = 'at 6s hang-disk n1 for 2s\nat 10s hang-disk n2 for 2s';
  const rows = [
    [{ lines: inTurn, calls: [read] }, 'lost-snapshot'],
    [{ lines: inTurn, calls: [{ ...read, result: TIMEOUT }] }, 'violation'],
    [{ lines: inTurn, calls: [{ ...read, sinceSecond: 9 }] }, 'violation'],
    [{ lines: 'at 6s crash n1 for 20s', calls: [read] }, 'violation'],
    [{ calls: [read] }, 'violation'],
  ] as const;
  const cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  const verdicts = await verdictsOf(
    cluster,
    rows.map(([row]) => row),
  );
  expect(verdicts).toEqual(rows.map(([, wanted]) => wanted));
});
