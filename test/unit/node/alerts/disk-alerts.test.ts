import { expect, it } from 'vitest';
import { diskAlerts } from '../../../../src/node/alerts/disk-alerts.js';
import { assert } from '../../../../src/stdx/assert.js';
import { STATUS } from '../../../support/views/every-field.js';

const GIB = 1024 ** 3;

/** The alerts of a node with 40 GiB of live log and 20 GiB of room. */
function codesWith(tableBytes: number | undefined): readonly string[] {
  const report = STATUS.nodes[0]?.report;
  assert(report?.log !== undefined, 'the example has a log');
  const sizes = { bytes: 40 * GIB, neededBytes: 40 * GIB, tableBytes };
  return diskAlerts({
    ...report,
    ...{ writesRefused: '', pinned: [], scrubOverdueMs: undefined },
    ...{ diskFreeBytes: 21 * GIB, diskReserveBytes: GIB },
    log: { ...report.log, ...sizes, migration: undefined },
  }).map(({ code }) => code);
}

it('the index counts towards the three quarters at which a disk is low', () => {
  expect(codesWith(undefined)).toEqual([]);
  expect(codesWith(GIB)).toEqual([]);
  expect(codesWith(40 * GIB)).toEqual(['KV_DISK_LOW']);
});
