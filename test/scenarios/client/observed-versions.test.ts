import { expect, it } from 'vitest';
import { compareVersions } from '../../../src/core/version/version.js';
import { collect, ScanCluster } from '../../support/scan/scan-cluster.js';

it.each(['get', 'exists', 'scan'] as const)(
  'a write has a higher version than those that %s returned',
  async (how) => {
    const cluster = await ScanCluster.of(1);
    const fast = cluster.client('fast');
    fast.process.jumpClock(400);
    const seen = await cluster.run(fast.client.put('seen', 'v'));
    const kv = cluster.via('n1');
    await cluster.run<unknown>(how === 'scan' ? collect(kv.scan()) : kv[how]('seen'));
    // No replica can supersede a write to another key, so only the client orders the two.
    const { version } = await cluster.run(kv.put('other', 'v'));
    expect(compareVersions(version, seen.version)).toBeGreaterThan(0);
  },
);
