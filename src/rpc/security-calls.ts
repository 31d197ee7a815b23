import type { SecurityCalls } from '../core/security/security-views.js';
import { SecurityService } from '../generated/kv/v1/security.js';
import type { Connection } from './connection.js';

/** Implements SecurityCalls over kv.v1.Security. */
export function securityCalls(connection: Connection): SecurityCalls {
  return {
    setStage: (request, ms) => connection.mutate(SecurityService.setStage, request, ms),
    revokeNode: (name, ms, nowMs) =>
      connection.mutate(SecurityService.revokeNode, { name, nowMs }, ms),
    revokeRouter: (name, ms, nowMs) =>
      connection.mutate(SecurityService.revokeRouter, { name, nowMs }, ms),
  };
}
