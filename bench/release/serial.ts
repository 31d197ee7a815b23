import {
  count,
  failures,
  number,
  paragraphs,
  rounded,
  source,
  sourceBesidePeers,
  table,
  text,
} from './markdown.js';
import { rowsWith, rowWith, type Results, type Row, type Run } from './results.js';

export const SERIAL_PEERS =
  'Below, kv is in `serial` mode. Each put has the condition that its key exists, and each get is linearizable.';

/** What reaches one node each second. */
type NodeLoad = Readonly<Record<'writes' | 'reads', number>>;

const cpuOf = (run: Run, name: string): number => number(rowWith(run, 'case', name).nodesCpuUs);

/** The load in serial mode that takes as much CPU time as this one does in `lww`. */
export function serialLoadOf({ modes }: Results, lww: Row): NodeLoad | undefined {
  if (modes?.isFinished !== true) return undefined;
  const [writes, reads] = [number(lww.writes), number(lww.reads)];
  // A write reaches three replicas, and a read two.
  const usOf = (mode: string): number =>
    (writes / 3) * cpuOf(modes, `${mode} put`) + (reads / 2) * cpuOf(modes, `${mode} get`);
  const scaled = (rate: number) => Number(((rate * usOf('lww')) / usOf('serial')).toPrecision(2));
  return { writes: scaled(writes), reads: scaled(reads) };
}

export function costOfModes({ modes }: Results): string | false {
  if (modes?.isFinished !== true) return false;
  const times = (kind: string) =>
    rounded(cpuOf(modes, `serial ${kind}`) / cpuOf(modes, `lww ${kind}`));
  return `In \`serial\` mode, a write takes ${times('put')} times the CPU time of one in \`lww\`, and a read ${times('get')} times.
${failures(rowsWith(modes, 'case').map(({ failed }) => failed))} ${source(modes)}`;
}

/** The rows of `bank`'s cases, with many transfers in flight and with few. */
function roundsOf({ bank }: Results): readonly (readonly Row[])[] {
  if (bank?.isFinished !== true) return [];
  return bank.reports
    .filter(({ title }) => text(title).startsWith('transfers:'))
    .map(({ rows }) => rows);
}

/** The CPU time of a transfer between two tags, divided by that of one within a tag. */
export function transferFactor(results: Results): number | undefined {
  const [many] = roundsOf(results);
  const usOf = (name: string) => number(many?.find((row) => row.case === name)?.nodesCpuUs);
  return many && usOf('two tags') / usOf('one tag');
}

export function transfers(results: Results): string | false {
  const [many, few] = roundsOf(results);
  if (many === undefined || few === undefined || results.bank === undefined) return false;
  const rows = many.map((row, at) => [
    text(row.case),
    `${count(row.perSecond)} (${count(row.nodesCpuUs)})`,
    rounded(few[at]?.p99Ms),
  ]);
  return paragraphs(
    'A transfer checks one of 10,000 balances, and moves money to another. etcd needs a read and a `txn` for that.',
    table('transfer | 64 in flight, ops/s (µs): | 2 in flight, p99 ms:', rows),
    `${failures([...many, ...few].map(({ failed }) => failed))} ${sourceBesidePeers(results.bank)}`,
  );
}
