import { expect, it } from 'vitest';
import { historyCost } from '../../../../src/cli/backup/history-cost.js';
import { assert } from '../../../../src/stdx/assert.js';
import { STATUS } from '../../../support/views/every-field.js';

const HOUR_MS = 3_600_000;
const order = { dir: '/backups', namespaces: [], bytesPerSecond: 1 << 20 };
const schedule = { order, everyMs: HOUR_MS, offsetMs: 0, keep: 7, historyMs: 24 * HOUR_MS };

function nodeOf(name: string, bytesPerHour: number) {
  const report = STATUS.nodes.find((node) => node.report?.log !== undefined)?.report;
  assert(report?.log !== undefined, 'the example has a log');
  const log = { ...report.log, writtenBytes: 2 * bytesPerHour };
  const disk = { diskFreeBytes: 1_150, diskReserveBytes: 100, pinned: [] };
  return { name, report: { ...report, ...disk, log, uptimeMs: 2 * HOUR_MS } };
}

it('costs one interval on a disk, and all kept intervals in the backups', () => {
  const nodes = [nodeOf('n1', 400), nodeOf('n2', 600), { name: 'n3', report: undefined }];
  expect(historyCost(schedule, nodes)).toMatchObject({
    nodeBytes: 600,
    backups: 26,
    backupBytes: 26_000,
    shortOfRoom: ['n2'],
    unknown: ['n3'],
  });
  expect(historyCost({ ...schedule, historyMs: undefined }, nodes)).toBeUndefined();
});
