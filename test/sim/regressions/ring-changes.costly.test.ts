import { expect, it } from 'vitest';
import { Findings } from '../../../src/sim/run/findings.js';
import { HintWatch } from '../../../src/sim/run/hint-watch.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster, MOVE_MS } from '../../support/cluster/changing-cluster.js';
import { faultyLinks, type LinkFault } from '../../support/cluster/link-faults.js';
import { defined } from '../../support/defined.js';

/** Leaves `holder` with one paused hint for `target`, which is up again. */
async function storeHint(
  cluster: ChangingCluster,
  { holder, target, key }: Readonly<Record<'holder' | 'target' | 'key', string>>,
): Promise<void> {
  const { hints } = cluster.at(holder).node;
  const size = cluster.running().length;
  await cluster.lose(target);
  await cluster.put(holder, key, 'hinted');
  await cluster.until(() => hints.count === 1);
  hints.pause(undefined);
  await cluster.start(target);
  await cluster.until(() => cluster.isSettled(size));
}

// With the bug, the holder sent the hint to all old and new owners, and waited for the dead one.
it('a plan ends although a leaving node has a hint for another, and an old owner is dead', async () => {
  const cluster = await ChangingCluster.of(6, 1, withLittleUpkeep);
  const key = cluster.keyWhere('n1', (owners) => owners.includes('n5') && owners.includes('n6'));
  await storeHint(cluster, { holder: 'n4', target: 'n5', key });
  await cluster.lose('n6');
  await cluster.change('n1', { action: 'remove', node: 'n6' });
  for (const node of ['n4', 'n5']) await cluster.change('n1', { action: 'leave', node });
  await cluster.change('n1', { action: 'commit' });
  await cluster.stepped('n4', 'read-new');
  cluster.at('n4').node.hints.resume(undefined);
  await cluster.planEnds();
  expect(await cluster.get('n1', key, 'all')).toBe('hinted');
});

// With the bug, the checker reported `hint-forgotten`, although the move delivers the record.
it('a hint that reached all owners may be deleted while its target gains the range again', async () => {
  const findings = new Findings(() => 0);
  let heldReplies: (() => void)[] | undefined;
  /** Holds the replies to hints, and the copies of the move. */
  const hold: LinkFault = (link) => ({
    data: (request, remainingMs, done) => {
      const held = request.kind === 'write' && request.background ? heldReplies : undefined;
      link.data(request, remainingMs, held ? (reply) => held.push(() => done(reply)) : done);
    },
    repair: (request, remainingMs) =>
      heldReplies ? new Promise(() => undefined) : link.repair(request, remainingMs),
  });
  const cluster = await ChangingCluster.of(3, 1, (one: SimCluster) => {
    withLittleUpkeep(one);
    faultyLinks(hold)(one);
    const [links, watch] = [defined(one.observer), new HintWatch(one, findings)];
    one.observer = { ...links, launched: (run, env) => watch.watch(run, links.launched(run, env)) };
  });
  const replicate = (dc1: number): Promise<unknown> =>
    cluster.change(
      'n1',
      { action: 'replicate', namespace: 'default', replication: { dc1 } },
      { commit: true },
    );
  const key = cluster.keyWhere('n1', (owners) => owners[2] === 'n3');
  await storeHint(cluster, { holder: 'n1', target: 'n3', key });
  await replicate(2);
  await cluster.planEnds();
  await cluster.until(() => !cluster.keysOn('n3').includes(key), MOVE_MS);

  const replies: (() => void)[] = (heldReplies = []);
  const { hints } = cluster.at('n1').node;
  hints.resume(undefined);
  await cluster.until(() => replies.length > 0);
  await replicate(3);
  await cluster.stepped('n1', 'write-both');
  for (const reply of replies) reply();
  await cluster.until(() => hints.count === 0);
  expect(cluster.keysOn('n3')).not.toContain(key);
  expect(findings.all()).toEqual([]);
});
