import { expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { parseScenario } from '../../../../src/sim/faults/scenario-file.js';
import { AvailabilityWatch } from '../../../../src/sim/run/availability-watch.js';
import { BootedCluster, withLittleUpkeep } from '../../../support/cluster/booted-cluster.js';
import { worldOf } from '../../../support/sim/world-of.js';

const TIMEOUT = new KvError('KV_READ_TIMEOUT', 'no quorum replied');
const CORRUPT = new KvError('KV_READ_TIMEOUT', 'no quorum replied', {
  replicas: [{ node: 'n1', state: 'corrupt' }],
});
const CUT = 'partition n1 | n2 | n3';

/** The faults, the second in which a quorum read fails, its error, and the verdict. */
const CASES = [
  ['', 20, TIMEOUT, 'violation'],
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
  ['at 10s rot n1', 20, CORRUPT, 'corrupt-record'],
  ['at 30s rot n1', 20, CORRUPT, 'violation'],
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
    watch.ended({ ...read, startMs: scheduler.nowMs() + second * 1000, result });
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

it.each([
  [2, ['a', 'b'], 2, 'far-contention'],
  [1, ['a', 'b'], 2, 'violation'],
  [2, ['{t}a', '{t}b'], 2, 'violation'],
  [2, ['a', 'b'], 1, 'violation'],
])('in %i data centres, judges the keys %j with %i calls as %s', async (...row) => {
  const [dcs, needs, calls, wanted] = row;
  const cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  const watch = new AvailabilityWatch(worldOf(cluster, ['c1']), dcs);
  watch.start([]);
  const call = { client: 'c1', kind: 'call', namespace: 'default', key: 'k', level: 'quorum' };
  for (let i = 0; i < calls; i++)
    watch.ended({ ...call, needs, startMs: cluster.scheduler.nowMs(), result: TIMEOUT });
  await cluster.scheduler.advance(6_000);
  const verdicts = new Set<string>();
  watch.check({
    report: () => void verdicts.add('violation'),
    excuse: (excuse) => void verdicts.add(excuse),
  });
  expect([...verdicts]).toEqual([wanted]);
});
