import type { StatusCluster } from '../../bench/size/status-cluster.js';
import { systemEnv } from '../../src/client/grpc/system-env.js';
import { KvError } from '../../src/core/errors.js';
import { adminFacade } from '../../src/node/io/admin-calls.js';
import { GrpcClientServer } from '../../src/node/io/grpc/grpc-client-server.js';
import type { KvNode } from '../../src/node/node.js';
import { LogRecorder, MetricsRecorder } from '../../src/sim/recorders.js';

export interface ServedCluster {
  readonly port: number;
  readonly close: () => void;
}

/** Serves a cluster's admin API on loopback. The node answers forwarded calls in its peers' place. */
export async function serve({ admin, events, view }: StatusCluster): Promise<ServedCluster> {
  const { clock } = systemEnv();
  const starting = (): KvError => new KvError('KV_NOT_READY', 'this server has no store');
  const node = { admin, events } as unknown as KvNode;
  const server: GrpcClientServer = new GrpcClientServer({
    clock,
    log: new LogRecorder().logger('node'),
    metrics: new MetricsRecorder(),
    facade: {
      ...adminFacade({ node: () => node, starting, clock }),
      execute: (_request, _context, done) => {
        done(starting());
      },
      clusterId: () => view.metadata.clusterId,
      forward: async (_name, call, ms) => {
        const response = await server.answerAdmin(call, ms);
        return { kind: 'response', response };
      },
    },
  });
  const port = await server.listen({ host: '127.0.0.1', port: 0 });
  return {
    port,
    close: () => {
      server.close();
    },
  };
}
