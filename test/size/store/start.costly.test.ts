import { beforeAll, expect, it } from 'vitest';
import type { SizeRow } from '../../../bench/size/size-row.js';
import { measureStart } from '../../../bench/size/start.js';

const RECORDS = 740 * 16;
let small: readonly SizeRow[];
let large: readonly SizeRow[];

beforeAll(async () => {
  small = await measureStart(0.02);
  large = await measureStart(0.2);
}, 120_000);

function cost(rows: readonly SizeRow[], operation: string, unit: string): number {
  return rows.find((row) => row.operation === operation)?.costs[unit] ?? NaN;
}

it.each(['start', 'start after a kill'])('a %s opens no old segment or key file', (operation) => {
  expect(cost(large, operation, 'opens')).toBeLessThan(40);
  expect(cost(large, operation, 'entries written')).toBe(cost(small, operation, 'entries written'));
});

it('a rebuild writes each entry once, and reads in proportion to the log', () => {
  expect(cost(large, 'index rebuild', 'entries written')).toBeLessThan(1.05 * RECORDS);
  const bytes = (rows: readonly SizeRow[]): number => cost(rows, 'index rebuild', 'bytes read');
  expect(bytes(large)).toBeLessThan(11 * bytes(small));
});

it('a rebuild that was killed halfway does only the rest', () => {
  const operation = 'rest of a rebuild killed halfway';
  expect(cost(large, operation, 'entries written')).toBeLessThan(0.6 * RECORDS);
  expect(cost(large, operation, 'opens')).toBeLessThan(100);
});

it('a damaged block costs only the entries around it', () => {
  expect(cost(large, 'start with a damaged table', 'entries written')).toBeLessThan(RECORDS / 10);
});
