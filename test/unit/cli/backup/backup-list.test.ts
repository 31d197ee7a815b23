import { expect, it } from 'vitest';
import { backupTable } from '../../../../src/cli/backup/backup-list.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';

type Row = Parameters<typeof backupTable>[0][number];

const BACKUP: Row = {
  id: 'b1',
  state: 'complete',
  cluster: 'prod',
  clusterId: '5f',
  upTo: undefined,
  scheduled: false,
  namespaces: ['default'],
  allNamespaces: true,
  nodes: ['n1', 'n2'],
  members: 3,
  bytes: 2048,
  addedBytes: 1024,
  problem: undefined,
};

const cellsOf = (rows: readonly Row[]): string[][] =>
  backupTable(rows, { ...PLAIN_OPTIONS, bounded: false }).map((line) => line.trim().split(/ {2,}/));

it('shows how many members a backup has, and its whole and added size', () => {
  const [header, row] = cellsOf([BACKUP]);
  expect(header).toEqual(['ID', 'STATE', 'UP TO', 'NODES', 'SIZE', 'ADDED']);
  expect(row?.slice(3)).toEqual(['2/3', '2.0 KiB', '1.0 KiB']);
});

it.each<readonly [string, Partial<Row>]>([
  ['KIND', { scheduled: true }],
  ['CLUSTER', { cluster: 'test' }],
  ['CLUSTER ID', { clusterId: 'a0' }],
  ['NAMESPACES', { allNamespaces: false }],
])('adds the column %s when a backup differs in it', (column, difference) => {
  const [header] = cellsOf([BACKUP, { ...BACKUP, ...difference }]);
  expect(header?.slice(6)).toEqual([column]);
});
