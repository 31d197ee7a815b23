import { latencyPlot, RATES, type Point } from '../requests/peers/latency-plot.js';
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
import { finished, rowsWith, rowWith, type Results, type Run } from './results.js';
import { SERIAL_PEERS, transfers } from './serial.js';

/** The passages that each show one benchmark. */
export const TABLES = { peers, redis, restore, refill };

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
    `${failures(all.map(({ failed }) => failed))} ${sourceBesidePeers(run)}`,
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
