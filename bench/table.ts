import { PLAIN_OPTIONS } from '../src/cli/output/render-options.js';
import { renderTable, rightColumn, type Column } from '../src/cli/output/table.js';
import { printReport } from './report.js';

/** The CPU time to draw a table like that of `kv node list`. The first run is cold, as in a command. */
const COLUMNS: readonly Column<number>[] = [
  { title: 'NODE', cell: (i) => `node-${i}` },
  { title: 'STATE', cell: () => 'up' },
  { title: 'ADDRESS', cell: (i) => `10.0.${i >> 8}.${i & 255}:7100` },
  { title: 'DC', cell: (i) => `dc${i % 3}` },
  { title: 'RACK', cell: (i) => `rack-${i % 40}` },
  rightColumn('OWNS', () => '0.25%'),
  rightColumn('KEYS', (i) => String(1e9 + i)),
  rightColumn('SIZE', () => '9.1 TiB'),
];

const results = [1200, 12_000].map((rows) => {
  const before = process.cpuUsage();
  renderTable(COLUMNS, [...Array(rows).keys()], PLAIN_OPTIONS);
  const { user, system } = process.cpuUsage(before);
  return { rows, cpuMs: Math.round((user + system) / 1000) };
});
printReport('a table of 8 columns', results, { json: process.argv.includes('--json') });
