import { describe, expect, it } from 'vitest';
import { TaskGroup } from '../../../../src/env/task-group.js';
import {
  decodeRepairJob,
  encodeRepairJob,
  type RepairJobRecord,
} from '../../../../src/node/repair/repair-job-record.js';
import { RepairJobStore } from '../../../../src/node/repair/repair-job-store.js';
import { RepairJobs, type RepairJobsParts } from '../../../../src/node/repair/repair-jobs.js';
import { utf8Decode, utf8Encode } from '../../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../../src/store/format.js';
import { REPAIR_JOBS, repairJobKey } from '../../../../src/store/system-keys.js';
import { StoreUnderTest } from '../../../support/store/store-harness.js';

const JOB: RepairJobRecord = {
  id: 'r-7c1e',
  scope: {
    node: 'n4',
    range: { start: 0xffff_f000, end: 0 },
    key: Uint8Array.of(0, 255),
    namespace: 'default',
  },
  state: 'running',
  startedAtMs: 1_767_225_600_000,
  tookMs: 1500,
  ranges: 384,
  counts: { done: 24, repaired: 2, partial: 12, failed: 1 },
  moves: { differing: 3, sent: 1000, sentBytes: 2 ** 40, dropped: 1 },
  problem: 'n2 does not answer',
  away: ['n2'],
  restarts: 3,
  resumedAtMs: 1_767_225_700_000,
  idleRestarts: 1,
  cursor: { plan: '00c0ffee00c0ffee', next: 7, again: [1, 5] },
};

describe('a stored repair job', () => {
  it('round-trips through its encoding', () => {
    expect(decodeRepairJob(encodeRepairJob(JOB))).toEqual(JOB);
    const plain: RepairJobRecord = { ...JOB, scope: {}, resumedAtMs: undefined, state: 'done' };
    expect(decodeRepairJob(encodeRepairJob(plain))).toEqual(plain);
  });

  it('truncates fractional milliseconds and long problem texts, but not keys', () => {
    const key = new Uint8Array(60_000).fill(7);
    const long = { ...JOB, tookMs: 1.5, problem: 'x'.repeat(5000), scope: { key } };
    const read = decodeRepairJob(encodeRepairJob(long));
    expect(read).toMatchObject({ tookMs: 1, scope: { key } });
    expect(read.problem).toHaveLength(1000);
  });

  it('resets its cursor when too many groups have failed', () => {
    const cursor = { ...JOB.cursor, next: 9000, again: Array.from({ length: 5000 }, (_, i) => i) };
    expect(decodeRepairJob(encodeRepairJob({ ...JOB, cursor })).cursor).toEqual({
      ...{ plan: JOB.cursor.plan, next: 0, again: [] },
    });
  });

  it.each([
    ['another format', (text: string) => text.replace('"format":1', '"format":2')],
    ['an unknown field', (text: string) => text.replace('"id"', '"new":1,"id"')],
    ['an unknown state', (text: string) => text.replace('"running"', '"asleep"')],
  ])('is rejected if it has %s', (_, change) => {
    const bytes = utf8Encode(change(utf8Decode(encodeRepairJob(JOB))));
    expect(() => decodeRepairJob(bytes)).toThrow(
      expect.objectContaining({ code: 'KV_FORMAT_UNKNOWN' }) as Error,
    );
  });
});

it('a corrupt repair job is deleted when the jobs are read', async () => {
  const { store, clock, log, disk } = await StoreUnderTest.open();
  const jobs = new RepairJobStore({ store, clock, log: log.logger('repair') });
  for (const number of [1, 2]) await jobs.put({ number, record: JOB });
  disk.damage(SHARD_FOLDER, repairJobKey(1), (value) => value.subarray(1));
  expect(await jobs.read()).toEqual([{ number: 2, record: JOB }]);
  expect(disk.keys(SHARD_FOLDER, REPAIR_JOBS)).toEqual([repairJobKey(2)]);
});

it('a node that stops while it reads its repair jobs does not take them to be none', async () => {
  const { store, clock, log } = await StoreUnderTest.open();
  const parts = { store, clock, log: log.logger('repair'), tasks: new TaskGroup(clock) };
  const kept = new RepairJobStore(parts);
  await kept.put({ number: 1, record: JOB });
  const jobs = new RepairJobs({ ...parts, kept } as unknown as RepairJobsParts);
  const calls = [jobs.cancel(JOB.id), jobs.list(undefined), jobs.start({})];
  parts.tasks.abort();
  const refused = { status: 'rejected', reason: { code: 'KV_NOT_READY' } };
  expect(await Promise.allSettled(calls)).toMatchObject([refused, refused, refused]);
  expect(await kept.read()).toEqual([{ number: 1, record: JOB }]);
});
