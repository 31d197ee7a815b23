import { expect, it } from 'vitest';
import { UpkeepPacer } from '../../../src/pacing/upkeep-pacer.js';
import { checkBacklogs } from '../../../src/sim/run/backlog-rule.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { inMethod } from '../../support/sim/find-violation.js';

const PER_SECOND = 200;
const SECONDS = 100;

/** Puts values that expire after 2 s, on one node with a slow disk and a fifth of a core. */
async function expireUnderQuota() {
  const cluster = await BootedCluster.of(1, 1, withLittleUpkeep);
  const run = cluster.at('n1');
  await cluster.execute('n1', { kind: 'put', key: 'opens' });
  run.process.cpu = { eventMs: 0.2, bytesPerMs: 50_000, quotaMs: 20 };
  cluster.diskDelayMs = (_, step) => (step === 'sync' ? 40 : 0);
  const common = { namespace: 'default', level: 'quorum', trace: false, version: undefined };
  const put = { kind: 'put', value: utf8Encode('v'), ttlMs: 2_000, ...common } as const;
  const rules = new Set<string>();
  let [sent, written] = [0, 0];
  for (let half = 0; half < 2 * SECONDS; half++) {
    for (let i = 0; i < PER_SECOND / 2; i++)
      run.node.execute({ key: utf8Encode(`k${sent++}`), ...put }, 2_000, (result) => {
        if (!(result instanceof Error)) written += 1;
      });
    await cluster.scheduler.advance(500);
    checkBacklogs(run, { add: (rule) => rules.add(rule) });
  }
  const { alerts, health } = await cluster.run(run.node.admin.status());
  const named = alerts.filter(({ code }) => code === 'KV_BACKLOG_GROWING');
  const unsweptSeconds = (written - run.metrics.value('kv_store_swept_total')) / PER_SECOND;
  return { rules: [...rules], named, health, unsweptSeconds, writtenShare: written / sent };
}

it('the expiry sweep keeps up with the writers under a CPU quota', async () => {
  const { rules, named, unsweptSeconds, writtenShare } = await expireUnderQuota();
  expect({ rules, named }).toEqual({ rules: [], named: [] });
  // A value is due 17 s after its write.
  expect(unsweptSeconds).toBeLessThan(22);
  expect(writtenShare).toBeGreaterThan(0.99);
});

it('status and the simulator notice a sweep that overlooks its backlog', async () => {
  const undo = inMethod(UpkeepPacer.prototype, 'advance', () => () => undefined)();
  const { rules, named, health, unsweptSeconds } = await expireUnderQuota().finally(undo);
  expect(unsweptSeconds).toBeGreaterThan(30);
  expect(rules).toEqual(['backlog-grows']);
  expect(named).toMatchObject([{ node: 'n1' }]);
  expect(named[0]?.message).toContain('expired values');
  expect(health).toBe('HEALTHY');
});
