import { GOAL_P99_MS } from '../../src/cli/bench/rate-search.js';
import { MACHINES } from './capacity.js';
import { availabilityOf, casesOf, p99sOf, steadyBeforeWork } from './headlines.js';
import { lifeOf } from './large-node.js';
import { count, number, paragraphs, rounded, table, text } from './markdown.js';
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
    ['99 % of reads and writes take under 10 ms', ...latency(results)],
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
      `Not run. It would need about [${count(MACHINES)} machines](docs/operating/capacity.md#a-petabyte)`,
      NOT_SHOWN,
    ],
  ];
  return paragraphs(table('Goal | Measured | Met', rows), besideEtcd(results));
}

/** One high figure is a miss, but the goal is met only if every case has a result. */
function latency(results: Results): [measured: string, met: string] {
  const steady = [casesOf(results, 'steady')[0], steadyBeforeWork(results)];
  const variants = results.variants === undefined ? [] : casesOf(results, 'variants');
  const disk = variants.find(({ name }) => name === 'disk');
  const work = casesOf(results, 'work', 'plans').filter(({ name }) => name !== 'restart');
  const fromMemory = highest(steady.flatMap((one) => one?.p99s ?? []));
  const fromDisk = highest(disk?.p99s ?? []);
  const withTls = highest(variants.find(({ name }) => name === 'tls')?.p99s ?? []);
  const duringWork = highest([...work.flatMap(({ p99s }) => p99s), ...soakP99s(results)]);
  const floor = disk?.report && highest(p99sOf(disk.report, 'floor'));
  const isFloorSlow = floor !== undefined && floor >= GOAL_P99_MS;
  const measured = [
    `${msOf(fromMemory)} from memory`,
    `${msOf(fromDisk)} from disk${isFloorSlow ? `, where a bare Node.js server took ${msOf(floor)}` : ''}`,
    `${msOf(withTls)} with TLS`,
    `Up to ${msOf(duringWork)} during repairs, backups and joins`,
  ].join('. ');
  const all = [fromMemory, fromDisk, withTls, duringWork];
  if (all.some((p99) => p99 !== undefined && p99 >= GOAL_P99_MS))
    return [measured, verdictOf(false)];
  const isWhole = !all.includes(undefined) && work.every(({ report }) => report !== undefined);
  return [measured, isWhole ? verdictOf(true) : NOT_SHOWN];
}

function highest(p99s: readonly number[]): number | undefined {
  return p99s.length === 0 ? undefined : Math.max(...p99s);
}

function msOf(p99: number | undefined): string {
  return p99 === undefined ? 'No result' : `${rounded(p99)} ms`;
}

function soakP99s(results: Results): readonly number[] {
  const total = rowWith(finished(results, 'soak'), 'verdict');
  return [total.lastHalfWriteP99Ms, total.lastHalfReadP99Ms].map(number);
}

function besideEtcd(results: Results): string {
  const rows = rowsWith(finished(results, 'peers'), 'case');
  const usOf = (store: string, kind: string): string =>
    count(
      rows.find((row) => row.store === store && text(row.case).startsWith(`${kind} 10 KB`))
        ?.nodesCpuUs,
    );
  return `A write of 10 KB takes ${usOf('kv', 'put')} µs of the nodes' CPU time at full load, and a read ${usOf('kv', 'get')} µs. [etcd](docs/benchmarks.md#compared-with-other-stores) takes ${usOf('etcd', 'put')} and ${usOf('etcd', 'get')}.`;
}
