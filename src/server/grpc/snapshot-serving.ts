import type { handleUnaryCall } from '@grpc/grpc-js';
import { LIMITS } from '../../core/limits.js';
import { DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import type { LeaseRequest, SnapshotLease } from '../../core/snapshot.js';
import type { SnapshotLeaseRequest } from '../../generated/kv/v1/kv.js';
import type { DataServiceEnv } from './data-service-env.js';
import { unary } from './unary-handler.js';

/** Serves `OpenSnapshot`, `RenewSnapshot` or `CloseSnapshot`. */
export function leaseHandler(
  env: DataServiceEnv,
  action: LeaseRequest['action'],
): handleUnaryCall<SnapshotLeaseRequest, SnapshotLease> {
  return unary(
    env,
    async (request, remainingMs, { caller }) => {
      const namespace = request.namespace || DEFAULT_NAMESPACE.name;
      return await env.facade.lease({ ...request, action, namespace }, remainingMs, caller);
    },
    LIMITS.clientTotalMs,
  );
}
