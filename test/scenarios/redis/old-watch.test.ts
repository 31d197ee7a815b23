import { expect, it } from 'vitest';
import { NEW_CLUSTER_SETTINGS } from '../../../src/core/settings.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { addNamespace, DataStage } from '../../support/redis/data-stage.js';

const WINDOW_MS = 20_000;
const PURGED_MS = 2 * WINDOW_MS + 60_000;

function boot(): Promise<BootedCluster> {
  return BootedCluster.of(1, 1, (one) => {
    withLittleUpkeep(one);
    one.settings = { ...NEW_CLUSTER_SETTINGS, hintWindowMs: WINDOW_MS };
  });
}

it('EXEC fails if a watched key may have come and been purged, and its retry succeeds', async () => {
  const cluster = await boot();
  const stage = new DataStage(cluster);
  const [early, absent, present] = [stage.connect(), stage.connect(), stage.connect()];
  // The namespace does not exist yet.
  await early.call('WATCH {w}a');
  await addNamespace(cluster, { name: 'redis' });
  await present.pipeline('SET {w}b 1', 'WATCH {w}b');
  await absent.call('WATCH {w}a');
  await stage.connect().call('SET {w}a x PX 1000');
  await cluster.scheduler.advance(PURGED_MS);

  expect(await early.transaction('SET {w}c 1')).toBeNull();
  expect(await absent.transaction('SET {w}c 1')).toBeNull();
  expect(await present.transaction('SET {w}c 1')).toEqual(['OK']);
  await absent.call('WATCH {w}a');
  await cluster.scheduler.advance(WINDOW_MS);
  expect(await absent.transaction('SET {w}c 1')).toEqual(['OK']);
});

it('a new WATCH holds after the clock was set back below the watermark', async () => {
  const cluster = await boot();
  await addNamespace(cluster, { name: 'redis' });
  const client = new DataStage(cluster).connect();
  await client.call('SET {w}a x PX 1000');
  await cluster.scheduler.advance(PURGED_MS);
  cluster.machine('n1').clock.jump(-3_600_000);
  await cluster.scheduler.advance(PURGED_MS);
  await client.call('WATCH {w}a');
  expect(await client.transaction('SET {w}a y')).toEqual(['OK']);
});
