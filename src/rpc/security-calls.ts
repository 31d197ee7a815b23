import { explainMissingMethod } from '../core/features.js';
import type { SecurityCalls } from '../core/security/security-views.js';
import { SecurityService } from '../generated/kv/v1/security.js';
import { formatAddress } from '../stdx/address.js';
import type { Connection } from './connection.js';

/** Implements SecurityCalls over kv.v1.Security. */
export function securityCalls(connection: Connection): SecurityCalls {
  const explained = (error: unknown): never => {
    throw explainMissingMethod(error, formatAddress(connection.target), 'security');
  };
  return {
    setStage: (request, ms) =>
      connection.mutate(SecurityService.setStage, request, ms).catch(explained),
    revokeNode: (name, ms, nowMs) =>
      connection.mutate(SecurityService.revokeNode, { name, nowMs }, ms).catch(explained),
    revokeRouter: (name, ms, nowMs) =>
      connection
        .mutate(SecurityService.revokeRouter, { name, nowMs }, ms)
        .catch((error: unknown) => {
          throw explainMissingMethod(error, formatAddress(connection.target), 'routers');
        }),
  };
}
