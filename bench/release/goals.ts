import { GOAL_P99_MS } from '../../src/cli/bench/rate-search.js';
import { MACHINES } from './capacity.js';
import { casesOf, highestOf, measuredOf, p99sOf } from './cases.js';
import { availabilityOf } from './headlines.js';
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
import { loadOf } from './one-node.js';
import { finished, rowsWith, type Results } from './results.js';

const NOT_SHOWN = 'not shown';

const verdictOf = (isMet: boolean): string => (isMet ? 'yes' : '**no**');

/** The README's table, with one row for each goal. It uses no term of the benchmarks. */
export function goals(results: Results): string {
  const { total, isMet, tally } = availabilityOf(results);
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
    ['300 nodes, each with 10 TB and a billion records', 'Only simulated and computed', NOT_SHOWN],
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
  const [steady, held] = [measuredOf(results, 'steady'), measuredOf(results, 'core')];
  const availability = availabilityOf(results);
  const rows = [
    [
      '[p99 of three nodes on two cores](#10-kb-values-at-a-steady-rate)',
      steady && msOf(highestOf([steady])),
    ],
    [
      '[Rate of one node with a p99 below 10 ms](reference/benchmarks.md#one-node-on-one-core)',
      held && loadOf(held.report),
    ],
    ['[Availability during faults](#availability)', availability.tally],
    [
      '[CPU time for a write of 10 KB](#compared-with-other-stores)',
      `${cpuOf(results, 'kv').put} µs; etcd takes ${cpuOf(results, 'etcd').put}`,
    ],
  ] as const;
  const runs = [steady?.run, held?.run, availability.run, results.peers];
  return paragraphs(
    table(
      'What | Result',
      rows.map(([what, result]) => [what, result || NOT_MEASURED]),
    ),
    builds(runs.flatMap((run) => run ?? [])),
  );
}

/** One high figure is a miss, but the goal is met only if every case has a result. */
function verdictOn(p99s: readonly (number | undefined)[]): string {
  if (p99s.some((p99) => p99 !== undefined && p99 >= GOAL_P99_MS)) return verdictOf(false);
  return p99s.includes(undefined) ? NOT_SHOWN : verdictOf(true);
}

function inOrdinaryService(results: Results): [measured: string, met: string] {
  const cases = casesOf(results, 'steady');
  const p99s = cases.map((one) => highestOf([one]));
  const disk = cases.find(({ name }) => name === 'disk');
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
  const cases = casesOf(results, 'work');
  const each = cases.map((one) => `${msOf(highestOf([one]))} during a ${one.name}`);
  const measured = `On the same two cores: ${listOf(each)}`;
  return [measured, verdictOn(cases.map((one) => highestOf([one])))];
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
