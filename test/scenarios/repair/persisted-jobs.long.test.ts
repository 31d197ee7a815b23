import { beforeEach, describe, expect, it } from 'vitest';
import { REPAIR_LIMITS } from '../../../src/core/repair/repair-limits.js';
import type { RepairJobView } from '../../../src/core/repair/repair-views.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../../src/store/format.js';
import { REPAIR_JOBS } from '../../../src/store/system-keys.js';
import { loseSegment } from '../../support/store/lost-segment.js';
import { HeldRepairs, KEPT_MS } from './held-repairs.js';

let held: HeldRepairs;

beforeEach(async () => {
  held = await HeldRepairs.open();
});

describe('a persisted repair job', () => {
  it('is listed after a restart if it is among the most recent', async () => {
    held.isHeld = false;
    const ids: string[] = [];
    for (let i = 0; i < REPAIR_LIMITS.jobsKept + 3; i++) {
      ids.push((await held.begin({ key: Uint8Array.of(i) })).id);
      await held.cluster.scheduler.advance(1_000);
    }
    const before = await held.jobs();
    expect(before.map(({ id }) => id)).toEqual(ids.slice(3));
    const { disk } = held.cluster.machine('n1');
    expect(disk.keys(SHARD_FOLDER, REPAIR_JOBS)).toHaveLength(REPAIR_LIMITS.jobsKept);
    await held.killed();
    const shown = (job: RepairJobView): RepairJobView => ({
      ...job,
      tookMs: Math.floor(job.tookMs),
      startedAtMs: Math.floor(job.startedAtMs),
    });
    expect(await held.jobs()).toEqual(before.map(shown));
  });

  it('is dropped if damaged, without affecting other jobs', async () => {
    held.isHeld = false;
    const first = await held.begin({ key: Uint8Array.of(1) });
    await held.cluster.scheduler.advance(1_000);
    const second = await held.begin({ key: Uint8Array.of(2) });
    await held.cluster.scheduler.advance(1_000);
    // After a crash, the start would restore the job from the record log.
    await held.cluster.run(held.cluster.drain('n1'));
    const { disk } = held.cluster.machine('n1');
    const [key] = disk.keys(SHARD_FOLDER, REPAIR_JOBS);
    disk.damage(SHARD_FOLDER, key ?? Uint8Array.of(), (value) => value.with(3, value[3]! ^ 1));
    await held.cluster.start('n1');
    expect((await held.jobs()).map(({ id }) => id)).toEqual([second.id]);
    expect(first.id).not.toBe(second.id);
  });
});

describe('a repair job that cannot be persisted', () => {
  /** Fails the driver's writes until it restarts. */
  const failDisk = (): void => {
    held.cluster.machine('n1').disk.failWrites(LOG_FOLDER, 'write');
  };

  it('does not start', async () => {
    failDisk();
    const start = held.cluster.at('n1').node.admin.repair({ action: 'start', scope: {} });
    expect(await held.cluster.failure(start)).toMatchObject({ code: 'KV_STORE_FAILED' });
    expect(await held.jobs()).toEqual([]);
    expect(held.waiting).toEqual([]);
  });

  it('keeps running, and resumes from its last checkpoint after a crash', async () => {
    await held.cutOff(1);
    failDisk();
    await held.goOver(2);
    expect((await held.only()).done).toBeGreaterThan(0);
    held.ended = [];
    await held.killed();
    expect(await held.toItsEnd()).toMatchObject({ state: 'done', failed: 0, restarts: 1 });
    expect(held.ended).toHaveLength(3);
  });

  it('reports that a cancellation is not durable, until a retry succeeds', async () => {
    const { id } = await held.begin();
    failDisk();
    const cancel = (): Promise<unknown> =>
      held.cluster.at('n1').node.admin.repair({ action: 'cancel', job: id });
    const first = cancel();
    held.letGo();
    // The retry must not report success either, although the job has stopped.
    for (const error of [await held.cluster.failure(first), await held.cluster.failure(cancel())]) {
      expect(error.code).toBe('KV_STORE_FAILED');
      expect(error.message).toMatch(new RegExp(`${id} .*will resume after a restart`));
    }
    await held.killed();
    expect(await held.only()).toMatchObject({ id, state: 'running' });
    await held.cluster.run(cancel());
    await held.killed();
    expect(await held.only()).toMatchObject({ id, state: 'cancelled' });
  });

  it('is dropped when data loss is accepted', async () => {
    await held.cutOff(2);
    held.kill();
    const { disk } = held.cluster.machine('n1');
    loseSegment(disk);
    expect(disk.keys(SHARD_FOLDER, REPAIR_JOBS)).toHaveLength(1);
    held.cluster.startOptions = { acceptLoss: true };
    await held.cluster.start('n1');
    expect(await held.jobs()).toEqual([]);
    await held.cluster.scheduler.advance(KEPT_MS);
    expect(held.waiting).toEqual([]);
  });
});
