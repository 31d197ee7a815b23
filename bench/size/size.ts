import { parseArgs } from 'node:util';
import { BadOption, numberOf } from '../support/flags.js';
import { measureBackup } from './backup.js';
import { measureIndexRewrites } from './index-rewrites.js';
import { measurePlan } from './plan.js';
import { measureRepair } from './repair.js';
import { measureRequests } from './requests.js';
import { measureRestore } from './restore.js';
import type { SizeRow } from './size-row.js';
import { measureStart } from './start.js';
import { measureStatus } from './status.js';

/**
 * Counts what operations cost at a tenth of the design size and at all of it: full slots, 37,000
 * segments, and 300 and 1,200 members. Values and segments are small, so that it fits one machine.
 *
 *     npm run bench -- size [--only requests,repair] [--scales 1,10] [--json]
 */
const PARTS: Readonly<Record<string, (scale: number) => Promise<SizeRow[]>>> = {
  requests: measureRequests,
  index: measureIndexRewrites,
  repair: measureRepair,
  start: measureStart,
  status: measureStatus,
  plan: measurePlan,
  backup: measureBackup,
  restore: measureRestore,
};

const { values: flags } = parseArgs({
  options: {
    only: { type: 'string', default: Object.keys(PARTS).join(',') },
    scales: { type: 'string', default: '1,10' },
    json: { type: 'boolean', default: false },
  },
});
const scales = flags.scales.split(',').map((text) => numberOf('--scales', text));
const parts = flags.only.split(',').map((name) => {
  const measure = PARTS[name];
  if (measure !== undefined) return { name, measure };
  throw new BadOption(`--only takes ${Object.keys(PARTS).join(', ')}, not "${name}"`);
});

/** Puts the sizes of each operation below each other. */
function print(name: string, rows: readonly SizeRow[]): void {
  const width = (column: 'operation' | 'size'): number =>
    Math.max(...rows.map((row) => row[column].length));
  process.stdout.write(`${name}\n`);
  for (const operation of new Set(rows.map((row) => row.operation)))
    for (const { size, costs } of rows.filter((row) => row.operation === operation)) {
      const amounts = Object.entries(costs).map(([unit, amount]) => {
        const maximumFractionDigits = amount < 10 ? 2 : 0;
        return `${unit} ${amount.toLocaleString('en', { maximumFractionDigits })}`;
      });
      const start = `${operation.padEnd(width('operation'))}  ${size.padStart(width('size'))}`;
      process.stdout.write(`  ${start}  ${amounts.join('; ')}\n`);
    }
}

for (const { name, measure } of parts) {
  const rows: SizeRow[] = [];
  for (const scale of scales) rows.push(...(await measure(scale)));
  if (flags.json) process.stdout.write(`${JSON.stringify({ title: name, rows })}\n`);
  else print(name, rows);
}
