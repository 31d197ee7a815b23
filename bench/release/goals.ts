import { GOAL_P99_MS } from '../../src/cli/bench/rate-search.js';
import { MACHINES } from './capacity.js';
import { casesOf, highestOf, isMeasured, measuredOf, p99sOf, type Case } from './cases.js';
import { churnRuns } from './churn.js';
import { availabilityOf, soakOf } from './headlines.js';
import { lifeOf } from './large-node.js';
import {
  builds,
  count,
  listOf,
  NOT_MEASURED,
  number,
  paragraphs,
  rounded,
  table,
  text,
} from './markdown.js';
import { heldShares, loadOf, nodeWork } from './one-node.js';
import { finished, rowsWith, rowWith, type Results } from './results.js';

const NOT_SHOWN = 'not shown';

const verdictOf = (isMet: boolean): string => (isMet ? 'yes' : '**no**');

/** The README's table, with one row for each goal. It uses no term of the benchmarks. */
export function goals(results: Results): string {
  const { total, isMet, tally } = availabilityOf(results);
  const nodes = Math.max(
    ...rowsWith(finished(results, 'members'), 'members').map((row) => number(row.members)),
  );
  const life = lifeOf(results);
  const wrongKeys = `${count(total.wrongKeys)} of ${count(total.keys)} keys`;
  const isRight = verdictOf(number(total.wrongKeys) === 0);
  const rows = [
    ['99 % of reads and writes take under 10 ms, in `lww` mode', ...inOrdinaryService(results)],
    ['The same during background work', ...duringWork(results)],
    ...inSerialMode(results),
    [
      '99.999 % of calls succeed',
      `${tally} during upgrades, crashes and network faults`,
      verdictOf(isMet),
    ],
    ['No acknowledged write is lost', `${wrongKeys} lost a write in that run`, isRight],
    [
      'Each call chooses its consistency',
      `${wrongKeys} gave a read that its level forbids`,
      isRight,
    ],
    ['300 nodes', `${count(nodes)} real nodes. Larger clusters were only simulated`, NOT_SHOWN],
    [
      '10 TB and a billion records on each node',
      `${count(life('fill', 'records'))} records, or ${count(number(life('fill', 'store MB')) / 1000)} GB, on one node`,
      NOT_SHOWN,
    ],
    [
      '100,000 writes and 500,000 reads a second on 1 PB',
      `Not run. The disk space alone would need [${count(MACHINES)} machines](docs/reference/capacity.md#a-petabyte)`,
      NOT_SHOWN,
    ],
  ];
  const [kv, etcd] = [cpuOf(results, 'kv'), cpuOf(results, 'etcd')];
  return paragraphs(
    table('Goal | Measured | Met', rows),
    `In \`lww\` mode, a write of 10 KB takes ${kv.put} µs of the nodes' CPU time at full load, and a read ${kv.get} µs. [etcd](docs/benchmarks.md#compared-with-other-stores) takes ${etcd.put} and ${etcd.get}.`,
  );
}

/** The table with which the benchmarks open. */
export function summary(results: Results): string {
  const [steady, [held], work] = [fastestSteady(results), heldShares(results), nodeWork(results)];
  const [availability, churns] = [availabilityOf(results), churnRuns(results)];
  const purges = churns.map((run) => rowWith(run, 'purgedKeys'));
  const purgeSeconds = Math.max(...purges.map((row) => number(row.longestSeconds)));
  const isPurged = purges.every((row) => number(row.purgedKeys) > 0);
  const [fromMemory, duringNodeWork] = [highestOf(steady), highestOf(work)];
  const rows = [
    [
      '[p99 of three nodes on two cores](#10-kb-values-at-a-steady-rate)',
      fromMemory !== undefined && msOf(fromMemory),
    ],
    [
      '[Rate of one node with a p99 below 10 ms](#one-node-on-one-core)',
      held && loadOf(held.report),
    ],
    [
      '[p99 of one node during background work](#one-node-on-one-core)',
      duringNodeWork !== undefined && `Up to ${msOf(duringNodeWork)}`,
    ],
    ['[Availability during faults](#availability)', availability.tally],
    [
      '[Time until an expired key is gone](reference/benchmarks.md#keys-that-expire)',
      purges.length > 0 &&
        `${isPurged ? 'At most' : 'Over'} ${count(purgeSeconds)} s, with a short hint window`,
    ],
    [
      '[CPU time for a write of 10 KB](#compared-with-other-stores)',
      `${cpuOf(results, 'kv').put} µs; etcd takes ${cpuOf(results, 'etcd').put}`,
    ],
  ] as const;
  const runs = [steady[0]?.run, held?.run, availability.run, ...churns, results.peers];
  return paragraphs(
    table(
      'What | Result',
      rows.map(([what, result]) => [what, result || NOT_MEASURED]),
    ),
    builds(runs.flatMap((run) => run ?? [])),
  );
}

/** `steady` on the processor whose floor took the least CPU time, or nothing. */
function fastestSteady(results: Results): readonly Case[] {
  return casesOf(results, 'steady')
    .filter(isMeasured)
    .sort((a, b) => number(a.report.floorUs) - number(b.report.floorUs))
    .slice(0, 1);
}

/** One high figure is a miss, but the goal is met only if every case has a result. */
function verdictOn(p99s: readonly (number | undefined)[]): string {
  if (p99s.some((p99) => p99 !== undefined && p99 >= GOAL_P99_MS)) return verdictOf(false);
  return p99s.includes(undefined) ? NOT_SHOWN : verdictOf(true);
}

function inOrdinaryService(results: Results): [measured: string, met: string] {
  const variants = casesOf(results, 'variants');
  const [disk, tls] = ['disk', 'tls'].map((one) => variants.find(({ name }) => name === one));
  const p99s = [fastestSteady(results), disk ? [disk] : [], tls ? [tls] : []].map(highestOf);
  const floor = disk?.report && Math.max(...p99sOf(disk.report, 'floor'));
  const isFloorSlow = floor !== undefined && floor >= GOAL_P99_MS;
  const measured = listOf([
    `${msOf(p99s[0])} from memory`,
    `${msOf(p99s[1])} from disk${isFloorSlow ? ` (a bare Node.js server took ${msOf(floor)})` : ''}`,
    `${msOf(p99s[2])} with TLS`,
  ]);
  return [`When three nodes and their client shared two cores: ${measured}`, verdictOn(p99s)];
}

function inSerialMode(results: Results): readonly (readonly string[])[] {
  const p99s = measuredOf(results, 'steady-serial')?.p99s;
  if (p99s === undefined) return [];
  const measured = `From memory, on the same two cores: ${msOf(p99s[0])} for writes and ${msOf(p99s[1])} for reads`;
  return [['99 % take under 10 ms in `serial` mode', measured, verdictOn(p99s)]];
}

function duringWork(results: Results): [measured: string, met: string] {
  const own = nodeWork(results);
  const plans = casesOf(results, 'work', 'plans').filter(({ name }) => name !== 'restart');
  const shared = [...plans, soakOf(results)];
  const upTo = (p99: number | undefined) =>
    p99 === undefined ? 'not measured yet' : `up to ${msOf(p99)}`;
  const measured = [
    `Backups, compactions, drops and expiry on a node with its own core: ${upTo(highestOf(own))}`,
    `Scans, repairs, backups and joins when up to four nodes and their client shared two cores: ${upTo(highestOf(shared))}`,
  ].join('. ');
  const verdictOnAll = (cases: readonly Pick<Case, 'p99s'>[]) =>
    verdictOn(cases.map((one) => highestOf([one])));
  const met = verdictOnAll([...own, ...shared]);
  const needsOwnCore = met === verdictOf(false) && verdictOnAll(own) === verdictOf(true);
  return [measured, needsOwnCore ? '**not on shared cores**' : met];
}

function msOf(p99: number | undefined): string {
  return p99 === undefined ? 'no result' : `${rounded(p99)} ms`;
}

/** The servers' CPU time for an operation on 10 KB, in µs. */
function cpuOf(results: Results, store: string): Readonly<Record<'put' | 'get', string>> {
  const rows = rowsWith(finished(results, 'peers'), 'case').filter((row) => row.store === store);
  const usOf = (kind: string): string =>
    count(rows.find((row) => text(row.case).startsWith(`${kind} 10 KB`))?.nodesCpuUs);
  return { put: usOf('put'), get: usOf('get') };
}
