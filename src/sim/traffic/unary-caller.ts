import type { ReadResult, WriteResult } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClientRequest, ClientResult } from '../../core/operations.js';
import { assert } from '../../stdx/assert.js';
import type { SimCluster } from '../sim-cluster.js';
import { simConnection } from '../sim-connection.js';
import type { SimProcess } from '../sim-process.js';
import { LOAD_BALANCER } from '../sim-router.js';
import type { KeyOperations } from '../workload/sim-client.js';

/**
 * Calls the routers as a program without the library does: once for each operation, and without a
 * version, so that the router chooses it.
 */
export function unaryCaller(cluster: SimCluster, process: SimProcess): KeyOperations {
  const connection = simConnection({
    endpoint: LOAD_BALANCER,
    process,
    network: cluster.network,
    target: cluster.routers.dial(LOAD_BALANCER.host),
  });
  const send = (request: ClientRequest): Promise<ClientResult> =>
    new Promise((resolve, reject) => {
      connection.operate(request, LIMITS.requestMs, (result) => {
        if (result instanceof KvError) reject(result);
        else resolve(result);
      });
    });
  const read = async (request: ClientRequest): Promise<ReadResult> => {
    const result = await send(request);
    assert(result.kind === 'read', 'a read has the result of a read');
    return result;
  };
  const write = async (request: ClientRequest): Promise<WriteResult> => {
    const result = await send(request);
    assert(result.kind === 'written', 'a write has the result of a write');
    return result;
  };
  const common = { namespace: 'default', trace: false };
  const unversioned = { version: undefined, ...common };
  return {
    get: (key, options) => read({ kind: 'get', key, ...options, ...common }),
    exists: (key, options) => read({ kind: 'exists', key, ...options, ...common }),
    put: (key, value, options) => write({ kind: 'put', key, value, ...options, ...unversioned }),
    delete: (key, options) => write({ kind: 'delete', key, ...options, ...unversioned }),
  };
}
