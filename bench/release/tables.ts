import { latencyPlot, RATES, type Point } from '../requests/peers/latency-plot.js';
import { largeNode } from './large-node.js';
import {
  count,
  failures,
  listOf,
  number,
  paragraphs,
  rounded,
  source,
  table,
  text,
} from './markdown.js';
import { finished, rowsWith, rowWith, type Results, type Run } from './results.js';
import { SERIAL_PEERS, transfers } from './serial.js';

/** The passages that each show one benchmark. */
export const TABLES = {
  compression,
  peers,
  paused,
  redis,
  feed,
  restore,
  life: largeNode,
  refill,
  members,
};

function compression(results: Results): string {
  const run = finished(results, 'compression');
  const sentences = run.reports.map(({ title, rows }) => {
    const [disk, backup] = ['disk bytes', 'backup bytes'].map((name) =>
      number(rows.find(({ figure }) => figure === name)?.ratio).toFixed(2),
    );
    return `For ${text(title).replace(/:.*/, '')}, the ratio was ${disk} on disk and ${backup} in backups.`;
  });
  return [...sentences, source(run)].join('\n');
}

function peers(results: Results): string {
  const serial = results['peers-serial'];
  return paragraphs(
    storesTable(finished(results, 'peers')),
    serial?.isFinished === true && paragraphs(SERIAL_PEERS, storesTable(serial)),
    transfers(results),
  );
}

function storesTable(run: Run): string {
  const all = rowsWith(run, 'case');
  const distinct = (field: string) => [...new Set(all.map((row) => text(row[field])))];
  const stores = distinct('store');
  const rows = distinct('case').map((name) => [
    name,
    ...stores.map((store) => {
      const row = all.find((one) => one.case === name && one.store === store);
      return `${count(row?.perSecond)} (${count(row?.nodesCpuUs)})`;
    }),
  ]);
  return paragraphs(
    table(['operation', ...stores.map((store) => `${store}, ops/s (µs):`)].join(' | '), rows),
    `${failures(all.map(({ failed }) => failed))} The versions were ${listOf(run.versions)}.\n${source(run)}`,
  );
}

export function peersPlot(results: Results): string {
  const curves = new Map<string, Point[]>();
  for (const row of rowsWith(finished(results, 'peers'), 'stealPercent')) {
    const point = { perSecond: number(row.perSecond), p99Ms: number(row.p99Ms) };
    curves.set(text(row.store), [...(curves.get(text(row.store)) ?? []), point]);
  }
  return latencyPlot(curves, RATES);
}

function paused(results: Results): string {
  const run = finished(results, 'paused');
  const all = rowsWith(run, 'pauseMs');
  const rows = all.map((row) => [
    count(row.pauseMs),
    text(row.operation),
    ...[row.healthyP99Ms, row.pausedP99Ms, row.pausedMaxMs].map(rounded),
  ]);
  // Both rows of a pause repeat its failures.
  const failed = all.filter(({ operation }) => operation === 'get').map((row) => row.failed);
  return paragraphs(
    table('pause, ms: | operation | healthy p99, ms: | paused p99, ms: | slowest, ms:', rows),
    `${failures(failed)} ${source(run)}`,
  );
}

function redis(results: Results): string {
  const run = finished(results, 'redis');
  const all = rowsWith(run, 'case');
  const cells = (server: string, operations: readonly string[]) =>
    operations.map((operation) => {
      const name = new RegExp(`^${server} .*\\b${operation}\\b`);
      return count(all.find((row) => name.test(text(row.case)))?.perSecond);
    });
  const rows = [
    ...['serial', 'lww'].map((mode) => [
      `\`${mode}\``,
      ...cells(mode, ['SET', 'GET', 'put', 'get']),
    ]),
    ['Valkey', ...cells('Valkey', ['SET', 'GET'])],
  ];
  return paragraphs(
    table('server | `SET`/s: | `GET`/s: | library puts/s: | library gets/s:', rows),
    `${failures(all.map(({ failed }) => failed))} ${source(run)}`,
  );
}

function feed(results: Results): string {
  const run = finished(results, 'feed');
  const delay = rowWith(run, 'delay p50 ms');
  const [first, , third, snapshot] = rowsWith(run, 'from').map((row) => row['changes/s']);
  const rows = [
    [
      '500 operations a second on 10 KB values, one in six a write',
      `a change arrives after ${count(delay['delay p50 ms'])} ms, and after ${count(delay['delay p99 ms'])} ms at p99`,
    ],
    [
      'the p99 of those operations',
      `${rounded(delay['load p99 alone ms'])} ms alone, and ${rounded(delay['with consumer ms'])} ms with one consumer`,
    ],
    [
      'catching up with 1 KB values',
      `${count(first)} changes a second, and ${count(third)} in the third pass`,
    ],
    ['a snapshot of mostly such values', `${count(snapshot)} keys a second`],
  ];
  return paragraphs(table('situation | result', rows), source(run));
}

function restore(results: Results): string {
  const run = finished(results, 'restore');
  const [byNode, merged] = [rowWith(run, 'way', 'by node'), rowWith(run, 'way', 'kv restore')];
  const overFloor = byNode['CPU ÷ floor'];
  const floor =
    overFloor === undefined
      ? ''
      : `\nThe whole is ${text(overFloor)} times the [floor](#moving-data), and ${number(overFloor) <= 1.5 ? 'meets' : '**misses**'} the target of 1.5.`;
  const rows = [byNode, merged].map((row) => [
    text(row.way),
    ...[row['keys/s'], row['all µs']].map(count),
    ...[row['node memory'], row['command memory'] ?? ''].map(text),
  ]);
  return paragraphs(
    table(
      'restore | keys a second: | CPU for a key, µs: | memory of a node: | memory of the command:',
      rows,
    ),
    `The nodes stored ${text(byNode['stored GB'])} GB. By node, that took ${text(byNode['CPU s/GB'])} CPU seconds a GB, including the start of the processes. Loading took ${text(byNode['load s/GB'])} of them, and ${text(byNode['main thread s/GB'])} on the main thread.${floor}\n${source(run)}`,
  );
}

function refill(results: Results): string {
  const run = finished(results, 'refill');
  const sentences = rowsWith(run, 'build')
    .filter(({ build }) => build === 'this')
    .map(
      (row) =>
        `Without clients, a ${text(row.what)} moved ${rounded(number(row.MB) / 1_000)} GB at ${rounded(row.mbPerSecond)} MB/s. It took ${rounded(row.cpuSecondsPerGB)} CPU seconds a GB, which is ${rounded(row.cpuOverFloor)} times the floor.`,
    );
  return [...sentences, source(run)].join('\n');
}

/** The fields of this benchmark's costs are already headings. */
function members(results: Results): string {
  const run = finished(results, 'members');
  const [costs, phases] = [rowsWith(run, 'members'), rowsWith(run, 'phase')];
  const fields = Object.keys(costs[0] ?? {});
  const missed = phases.filter(({ result }) => result !== 'ok').map(({ phase }) => text(phase));
  const verdict =
    missed.length === 0 ? 'Every phase passed.' : `**These phases failed: ${listOf(missed)}.**`;
  return paragraphs(
    table(
      fields.map((field) => `${field}:`).join(' | '),
      costs.map((row) => fields.map((field) => text(row[field]))),
    ),
    `${verdict} ${source(run)}`,
  );
}
