import { GOAL_P99_MS } from '../../src/cli/bench/rate-search.js';
import { MACHINES, nodesNeeded } from './capacity.js';
import { availabilityOf, casesOf, steadyBeforeWork } from './headlines.js';
import { count, number, paragraphs, rounded, table, text } from './markdown.js';
import { finished, optionOf, rowsWith, rowWith, type Results } from './results.js';

const NOT_SHOWN = 'not shown';

const verdictOf = (isMet: boolean): string => (isMet ? 'yes' : '**no**');

/** The README's table. It uses no term of the benchmarks. */
export function goals(results: Results): string {
  const { total, isMet, tally } = availabilityOf(results);
  const nodes = Math.max(
    ...rowsWith(finished(results, 'members'), 'members').map((row) => number(row.members)),
  );
  const needed = nodesNeeded(results);
  const rows = [
    ['A p99 latency below 10 ms', ...steadyLatency(results)],
    ['The same, with all reads from the disk', ...latencyOf(diskP99s(results))],
    ['The same, during a repair, backup or join', ...duringWork(results)],
    ['The same, with transactions, backups and repairs', ...latencyOf(soakP99s(results))],
    ['99.999 % of calls succeed', `${tally} during upgrades and faults`, verdictOf(isMet)],
    [
      'No acknowledged write is lost',
      `${count(total.wrongKeys)} of ${count(total.keys)} keys were wrong after that run`,
      verdictOf(number(total.wrongKeys) === 0),
    ],
    ['300 nodes', `${count(nodes)} real nodes; 300 only in the simulator`, NOT_SHOWN],
    [
      '10 TB and a billion records on each',
      `${count(optionOf(finished(results, 'scale'), '--keys'))} records on one node`,
      NOT_SHOWN,
    ],
    [
      '100,000 writes and 500,000 reads a second on 1 PB',
      `Computed: ${count(MACHINES)} machines${needed === undefined ? '' : `, and at least ${count(needed)} nodes`}`,
      NOT_SHOWN,
    ],
  ];
  return paragraphs(table('Goal | Measured | Met', rows), besideEtcd(results));
}

function latencyOf(p99s: readonly number[] = []): [measured: string, met: string] {
  if (p99s.length === 0) return ['Not measured', NOT_SHOWN];
  const measured = `${rounded(p99s[0])} ms for writes, ${rounded(p99s[1])} ms for reads`;
  return [measured, verdictOf(Math.max(...p99s) < GOAL_P99_MS)];
}

/** If the two runs of the steady load disagree about the goal, it gives both. */
function steadyLatency(results: Results): [measured: string, met: string] {
  const [measured, met] = latencyOf(casesOf(results, 'steady')[0]?.p99s);
  const again = steadyBeforeWork(results)?.p99s;
  if (again === undefined || met === NOT_SHOWN || latencyOf(again)[1] === met)
    return [measured, met];
  return [`${measured}; ${again.map(rounded).join(' and ')} ms in another run`, '**not always**'];
}

function diskP99s(results: Results): readonly number[] | undefined {
  return results.variants && casesOf(results, 'variants').find(({ name }) => name === 'disk')?.p99s;
}

function soakP99s(results: Results): readonly number[] {
  const total = rowWith(finished(results, 'soak'), 'verdict');
  return [total.lastHalfWriteP99Ms, total.lastHalfReadP99Ms].map(number);
}

/** One high figure is a miss, but the goal is met only if every kind of work has a result. */
function duringWork(results: Results): [measured: string, met: string] {
  const cases = casesOf(results, 'work', 'plans').filter(({ name }) => name !== 'restart');
  const p99s = cases.flatMap((one) => one.p99s);
  if (p99s.length === 0) return latencyOf();
  const own = cases.flatMap(({ report }) => report?.ownCoreP99Ms ?? []).map(number);
  const delay =
    own.length === 0 ? '' : `; a node with its own cores adds ${rounded(Math.max(...own))} ms`;
  const isMet = Math.max(...p99s) < GOAL_P99_MS;
  const missing = cases.filter(({ report }) => report === undefined).map(({ name }) => name);
  const isWhole = missing.length === 0;
  const gap = isWhole ? '' : `, with no result for ${missing.join(', ')}`;
  return [
    `Up to ${rounded(Math.max(...p99s))} ms${gap}${delay}`,
    isMet && !isWhole ? NOT_SHOWN : verdictOf(isMet),
  ];
}

function besideEtcd(results: Results): string {
  const rows = rowsWith(finished(results, 'peers'), 'case');
  const usOf = (store: string, kind: string): string =>
    count(
      rows.find((row) => row.store === store && text(row.case).startsWith(`${kind} 10 KB`))
        ?.nodesCpuUs,
    );
  return `[Beside etcd](docs/benchmarks.md#compared-with-other-stores), at full load, kv's nodes need ${usOf('kv', 'put')} µs of CPU time for a write of 10 KB and ${usOf('kv', 'get')} µs for a read. etcd's need ${usOf('etcd', 'put')} and ${usOf('etcd', 'get')}.`;
}
