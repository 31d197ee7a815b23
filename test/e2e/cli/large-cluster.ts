import { AsyncLocalStorage } from 'node:async_hooks';
import type { StatusCluster } from '../../../bench/size/status-cluster.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { KvError } from '../../../src/core/errors.js';
import type { Member } from '../../../src/core/metadata/cluster-metadata.js';
import { createMeasures } from '../../../src/measures/thread-sampler.js';
import { adminFacade } from '../../../src/node/io/admin-facade.js';
import { GrpcClientServer } from '../../../src/node/io/grpc/grpc-client-server.js';
import { SlowRequests } from '../../../src/node/io/slow-requests.js';
import type { KvNode } from '../../../src/node/node.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { assert } from '../../../src/stdx/assert.js';
import { auditPageOf, typicalCalls } from './typical-calls.js';

export interface ServedCluster {
  readonly port: number;
  /** The forwarded calls so far, and the most that ran at the same time. */
  readonly forwarded: { calls: number; maxAtOnce: number };
  readonly close: () => void;
}

/** Serves a cluster's admin API on loopback. The node answers forwarded calls in its peers' place. */
export async function serve(cluster: StatusCluster): Promise<ServedCluster> {
  const { clock } = systemEnv();
  const starting = (): KvError => new KvError('KV_NOT_READY', 'this server has no store');
  const { members, clusterId } = cluster.view.metadata;
  const target = new AsyncLocalStorage<Member>();
  const called = (): Member => target.getStore() ?? members[0]!;
  const audit = {
    audit: () => Promise.resolve(auditPageOf(called())),
    changeAudit: () => Promise.resolve({ data: 'off', keys: 'hashed' }),
  };
  const node = Object.assign(cluster, { syncWithVoters: () => Promise.resolve() });
  const diagnostics = async () => ({ settings: [], metrics: 'kv_up 1\n'.repeat(10_000) });
  const env = { clock, ...createMeasures(clock) };
  const facade = adminFacade({
    node: () => node as unknown as KvNode,
    starting,
    clock,
    audit,
    diagnostics,
    slow: new SlowRequests(env, () => undefined),
  });
  const forwarded = { calls: 0, maxAtOnce: 0 };
  let running = 0;
  const server: GrpcClientServer = new GrpcClientServer({
    ...env,
    log: new LogRecorder().logger('node'),
    metrics: new MetricsRecorder(),
    metadata: () => cluster.view.metadata,
    facade: {
      ...facade,
      admin: { ...facade.admin, ...typicalCalls(cluster, called) },
      execute: (_request, _context, done) => {
        done(starting());
      },
      clusterId: () => clusterId,
      forward: async (id, call, ms) => {
        const member = members.find(({ nodeId, name }) => nodeId === id || name === id);
        assert(member !== undefined, 'only members are called');
        forwarded.calls += 1;
        forwarded.maxAtOnce = Math.max(forwarded.maxAtOnce, ++running);
        try {
          // A peer never answers within the same turn.
          await new Promise(setImmediate);
          const response = await target.run(member, () => server.handleAdmin(call, ms));
          return { kind: 'response', response };
        } finally {
          running -= 1;
        }
      },
    },
  });
  const port = await server.listen({ host: '127.0.0.1', port: 0 });
  cluster.advertise(port);
  return {
    port,
    forwarded,
    close: () => {
      server.close();
    },
  };
}
