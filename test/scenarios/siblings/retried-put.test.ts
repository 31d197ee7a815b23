import { expect, it } from 'vitest';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { faultyLinks, type LinkFault } from '../../support/cluster/link-faults.js';

/** What happens to the request that asks an owner for a dot. */
interface Delay {
  /** As in a paused process, which subtracts this from the request's time. */
  readonly requestMs?: number;
  readonly replyMs?: number;
}

const LOST = { replyMs: 3_600_000 };
const NAMESPACE = {
  name: 'carts',
  mode: 'siblings',
  replication: undefined,
  defaultTtlMs: undefined,
  defaultLevel: 'quorum',
} as const;

it.each<readonly [what: string, delays: readonly Delay[]]>([
  ["the first owner's reply is lost", [LOST]],
  ['the first two replies are lost', [LOST, LOST]],
  [
    'the first owner replies before the second, which is as slow',
    [{ replyMs: 300 }, { replyMs: 300 }],
  ],
  [
    'the first owner wakes after the second has assigned a dot',
    [{ requestMs: 400 }, { replyMs: 200 }],
  ],
  [
    'only the first owner ever replies, after a pause',
    [{ requestMs: 400 }, { requestMs: LOST.replyMs }, { requestMs: LOST.replyMs }],
  ],
])('a put returns the version that reads find, if %s', async (_what, delays) => {
  const cluster = new ChangingCluster(new Scheduler(eachTurn), 1);
  let left: Delay[] = [];
  const delayAssigns: LinkFault = (link, { process }) => ({
    data: (request, remainingMs, done) => {
      const delay = request.kind === 'assign' ? left.shift() : undefined;
      if (delay === undefined) {
        link.data(request, remainingMs, done);
        return;
      }
      const { requestMs = 0, replyMs = 0 } = delay;
      process.after(requestMs, () =>
        link.data(request, remainingMs - requestMs, (reply) => {
          process.after(replyMs, () => done(reply));
        }),
      );
    },
  });
  faultyLinks(delayAssigns)(cluster);
  await cluster.boot(4);
  const change = { kind: 'create-namespace', namespace: NAMESPACE } as const;
  const exists = (): boolean => cluster.view('n1').metadata.namespaces.length > 1;
  await cluster.run(
    cluster.at('n1').node.metadata.change(() => (exists() ? undefined : change), 5_000),
  );
  await cluster.until(() => cluster.isSettled(4));
  const { client } = cluster.client('c1', {
    endpoints: [clientAddressOf('n1')],
    routing: 'any',
    namespace: 'carts',
    failFast: true,
  });
  let delayed = 0;
  // The coordinator asks over a link only for the keys that it does not own.
  for (let i = 0; delayed === 0; i++) {
    left = [...delays];
    const { version } = await cluster.run(client.put(`cart:${i}`, 'milk'));
    delayed = delays.length - left.length;
    await cluster.scheduler.advance(1_000);
    const { values } = await cluster.run(client.get(`cart:${i}`, { level: 'all' }));
    expect(values.map((value) => value.version)).toEqual([version]);
  }
});
