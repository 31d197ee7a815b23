import { beforeAll, expect, it } from 'vitest';
import type { ClientRequest } from '../../../src/core/operations.js';
import { Caller } from '../../../src/core/security/caller.js';
import type { SlowRequest } from '../../../src/core/views/slow-views.js';
import { SlowRequests } from '../../../src/node/io/slow-requests.js';
import type { DataServiceEnv } from '../../../src/server/grpc/data-service-env.js';
import { executeAuthorized } from '../../../src/server/grpc/execute-authorized.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { faultyLinks } from '../../support/cluster/link-faults.js';
import { get, put } from '../../support/coordinator/requests.js';
import { addNamespace } from '../../support/redis/data-stage.js';

let cluster: BootedCluster;
/** How long a request to a peer is held back. */
let delayMs = (): number => 0;

beforeAll(async () => {
  cluster = await BootedCluster.of(3, 1, (sim) => {
    withLittleUpkeep(sim);
    faultyLinks((link, run) => ({
      data: (...args) => void run.process.after(delayMs(), () => link.data(...args)),
    }))(sim);
  });
  for (const mode of ['lww', 'serial', 'siblings'] as const)
    await addNamespace(cluster, { name: mode, mode });
  await cluster.execute('n1', { kind: 'put', key: 'first' });
});

/** Sends requests through n1's port, 1 ms apart, and returns the record of the slowest. */
async function slowestOf(...requests: ClientRequest[]): Promise<SlowRequest | undefined> {
  const { node, process: clock, measures } = cluster.at('n1');
  const slow = new SlowRequests({ clock, ...measures }, () => node);
  const facade: Partial<DataServiceEnv['facade']> = {
    slow: slow.own,
    execute: (request, { remainingMs }, done) => node.execute(request, remainingMs, done),
  };
  const env = { facade, clock, ...measures } as unknown as DataServiceEnv;
  const caller = new Caller(
    { kind: 'none', tls: false },
    'app:1',
    () => cluster.view('n1').metadata,
  );
  const arrival = {
    context: { caller, remainingMs: 1_000 },
    protocol: 'stream',
    unreadMs: 0,
  } as const;
  await cluster.run(
    Promise.all(
      requests.map(
        (request, at) =>
          new Promise((done) =>
            clock.after(at, () => executeAuthorized(env, { request, ...arrival }, done)),
          ),
      ),
    ),
  );
  await cluster.scheduler.advance(3_000);
  return slow.view({}).requests[0];
}

function longestWait(request: SlowRequest | undefined): string {
  return `${request?.waits[0]?.kind} ${request?.waits[0]?.node}`;
}

it('names the replica that a hedged read gave up on', async () => {
  const delays = [900];
  delayMs = () => delays.pop() ?? 0;
  const slow = await slowestOf(get('hedged'));
  expect(slow?.tookMs).toBeLessThan(900);
  expect(longestWait(slow)).toMatch(/^no-reply n[23]$/);
});

it.each(['lww', 'serial', 'siblings'])(
  'names the slow peer, and the silent ones, in %s mode',
  async (namespace) => {
    for (const request of [put('k', 'v', { namespace, level: '' }), get('k', '', { namespace })]) {
      delayMs = () => 100;
      const slow = await slowestOf(request);
      expect(slow).toMatchObject({
        namespace,
        client: 'app:1',
        outcome: 'ok',
        level: namespace === 'serial' ? 'serial' : 'quorum',
      });
      expect(longestWait(slow)).toMatch(/^(read|write) n[23]$/);
      delayMs = () => 1_500;
      const failed = await slowestOf(request);
      expect(failed?.outcome).toMatch(/TIMEOUT/);
      expect(longestWait(failed)).toMatch(/^no-reply n[23]/);
    }
  },
);

it('shows the wait for earlier ballots as contention', async () => {
  // Only in virtual time can two replies arrive at the same instant.
  let sent = 0;
  delayMs = () => 30 + sent++ / 10;
  const write = put('contended', 'v', { namespace: 'serial', level: '' });
  expect(longestWait(await slowestOf(write, write))).toBe('contention ');
});
